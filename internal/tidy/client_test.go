package tidy

import (
	"go/ast"
	"path"
	"slices"
	"strings"
	"testing"
)

// clientLeaves are the packages of this project that an application compiles along with the Go client.
var clientLeaves = []string{"protocol", "internal/distance", "internal/framing", "internal/httpsent", "internal/trust"}

// clientLeavesLinesMax limits their production lines together, comments included.
const clientLeavesLinesMax = 5000

func TestTheClientCompilesNothingOfTheServer(t *testing.T) {
	root, err := moduleRoot()
	if err != nil {
		t.Fatal(err)
	}
	files, err := readModule(root)
	if err != nil {
		t.Fatal(err)
	}
	lines := 0
	for _, f := range files {
		isLeaf := slices.Contains(clientLeaves, f.dir)
		if f.isTest || !isLeaf && f.dir != "client" {
			continue
		}
		if isLeaf {
			lines += len(f.lines) - 1
		}
		for _, imp := range f.ast.Imports {
			dir, ours := strings.CutPrefix(importPath(imp), module+"/")
			if ours && !slices.Contains(clientLeaves, dir) {
				t.Error(f.at(imp.Pos(), "the client would compile %s: move what clients need of it into protocol", dir))
			}
		}
		if !strings.HasPrefix(f.dir, "internal/") {
			for _, found := range internalTypesInAPI(f) {
				t.Error(found)
			}
		}
	}
	if lines == 0 || lines >= clientLeavesLinesMax {
		t.Errorf("%v have %d lines, want fewer than %d: move out what only a node needs", clientLeaves, lines, clientLeavesLinesMax)
	}
}

// internalTypesInAPI finds exported functions, types and fields that name an internal package, which an application
// cannot import.
func internalTypesInAPI(f *source) (out []finding) {
	var visit func(ast.Node) bool
	visit = func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			if n.Name.IsExported() && (n.Recv == nil || exportedType(n.Recv)) {
				ast.Inspect(n.Type, visit)
			}
			return false
		case *ast.ValueSpec:
			return false
		case *ast.TypeSpec:
			return n.Name.IsExported()
		case *ast.StructType:
			for _, field := range n.Fields.List {
				if len(field.Names) == 0 || slices.ContainsFunc(field.Names, (*ast.Ident).IsExported) {
					ast.Inspect(field.Type, visit)
				}
			}
			return false
		case *ast.SelectorExpr:
			pkg, ok := n.X.(*ast.Ident)
			if ok && slices.Contains(clientLeaves, path.Join("internal", pkg.Name)) {
				out = append(out, f.at(n.Pos(), "the public API names %s.%s, which is internal", pkg.Name, n.Sel.Name))
			}
		}
		return true
	}
	ast.Inspect(f.ast, visit)
	return out
}
