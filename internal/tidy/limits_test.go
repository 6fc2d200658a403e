package tidy

import (
	"fmt"
	"go/ast"
	"go/token"
	"maps"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

// The limits keep the server readable: a package or a type above them does more than one job. They apply to
// production code only.
const (
	packageLinesMax = 5000 // of node and each package below it, comments included
	methodsMax      = 80   // of a type in those packages

	columnsMax          = 140
	tabColumns          = 4
	longLinesPerMille   = 2 // of the whole module; struct tags and the like cannot be wrapped
	longLineFilesListed = 5
)

// importers lists the only packages that may import a package from outside its folder. A name that ends in /...
// includes the packages below it.
var importers = map[string][]string{
	"node/core":    {"node", "sim/..."},
	"node/httpapi": {"node", "cmd/..."},
}

// brokenLimits describes every limit that the files exceed.
func brokenLimits(files []*source) (broken []string) {
	packages := map[string][]*source{}
	var production []*source
	for _, f := range files {
		if !f.isTest {
			production = append(production, f)
			packages[f.dir] = append(packages[f.dir], f)
		}
	}
	for _, dir := range slices.Sorted(maps.Keys(packages)) {
		broken = append(broken, forbiddenImports(packages[dir])...)
		if within(dir, "node") {
			broken = append(broken, tooManyLines(dir, packages[dir])...)
			broken = append(broken, tooManyMethods(dir, packages[dir])...)
		}
	}
	return append(broken, tooManyLongLines(production)...)
}

// within reports whether dir is root or lies below it.
func within(dir, root string) bool { return dir == root || strings.HasPrefix(dir, root+"/") }

// lineCount does not count the empty rest after the last line break.
func lineCount(f *source) int { return len(f.lines) - 1 }

func forbiddenImports(files []*source) (broken []string) {
	for _, f := range files {
		for _, imp := range f.ast.Imports {
			dir := strings.TrimPrefix(importPath(imp), module+"/")
			allowed, restricted := importers[dir]
			if restricted && !within(f.dir, dir) && !matchesAny(f.dir, allowed) {
				finding := f.at(imp.Pos(), "imports %s, which only %s may: shared types belong in protocol or node/step",
					dir, strings.Join(allowed, " and "))
				broken = append(broken, finding.String())
			}
		}
	}
	return broken
}

func matchesAny(dir string, patterns []string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		root, isTree := strings.CutSuffix(pattern, "/...")
		return dir == pattern || isTree && within(dir, root)
	})
}

func tooManyLines(dir string, files []*source) []string {
	lines := 0
	for _, f := range files {
		lines += lineCount(f)
	}
	if lines <= packageLinesMax {
		return nil
	}
	return []string{fmt.Sprintf("%s has %d lines, the limit is %d: move a whole responsibility into a package of its own",
		dir, lines, packageLinesMax)}
}

// tooManyMethods also counts the methods that a type gets by embedding others of its package, so that cutting a type
// into embedded halves does not help.
func tooManyMethods(dir string, files []*source) (broken []string) {
	declared := map[string][]string{} // method names by type
	embeds := map[string][]string{}
	for _, f := range files {
		ast.Inspect(f.ast, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				if n.Recv != nil {
					receiver := localTypeName(n.Recv.List[0].Type)
					declared[receiver] = append(declared[receiver], n.Name.Name)
				}
				return false
			case *ast.TypeSpec:
				embeds[n.Name.Name] = embeddedIn(n)
			}
			return true
		})
	}
	for _, name := range slices.Sorted(maps.Keys(embeds)) {
		methods := map[string]bool{}
		for _, part := range withEmbedded(name, embeds) {
			for _, method := range declared[part] {
				methods[method] = true
			}
		}
		if len(methods) > methodsMax {
			broken = append(broken, fmt.Sprintf("%s.%s has %d methods, the limit is %d: cut it into types that own their state",
				dir, name, len(methods), methodsMax))
		}
	}
	return broken
}

// localTypeName returns T for T, *T and T[A], and "" for a type of another package.
func localTypeName(expr ast.Expr) string {
	switch expr := expr.(type) {
	case *ast.Ident:
		return expr.Name
	case *ast.StarExpr:
		return localTypeName(expr.X)
	case *ast.IndexExpr:
		return localTypeName(expr.X)
	case *ast.IndexListExpr:
		return localTypeName(expr.X)
	}
	return ""
}

func embeddedIn(spec *ast.TypeSpec) (names []string) {
	structure, ok := spec.Type.(*ast.StructType)
	if !ok {
		return nil
	}
	for _, field := range structure.Fields.List {
		if len(field.Names) == 0 {
			names = append(names, localTypeName(field.Type))
		}
	}
	return names
}

// withEmbedded returns a type and all that it embeds, directly or not.
func withEmbedded(name string, embeds map[string][]string) []string {
	all := []string{name}
	for i := 0; i < len(all); i++ {
		for _, embedded := range embeds[all[i]] {
			if !slices.Contains(all, embedded) {
				all = append(all, embedded)
			}
		}
	}
	return all
}

func tooManyLongLines(files []*source) []string {
	lines, long := 0, 0
	longByFile := map[string]int{}
	for _, f := range files {
		lines += lineCount(f)
		for _, line := range f.lines {
			if columns(line) > columnsMax {
				long++
				longByFile[f.name]++
			}
		}
	}
	if long*1000 <= lines*longLinesPerMille {
		return nil
	}
	names := slices.Sorted(maps.Keys(longByFile))
	slices.SortStableFunc(names, func(a, b string) int { return longByFile[b] - longByFile[a] })
	var worst []string
	for _, name := range names[:min(len(names), longLineFilesListed)] {
		worst = append(worst, fmt.Sprintf("%s (%d)", name, longByFile[name]))
	}
	return []string{fmt.Sprintf("%d of %d lines are above %d columns, the limit is %d in 1,000: write one step a line in %s",
		long, lines, columnsMax, longLinesPerMille, strings.Join(worst, ", "))}
}

func columns(line string) int {
	return utf8.RuneCountInString(line) + (tabColumns-1)*strings.Count(line, "\t")
}

func TestModuleKeepsItsLimits(t *testing.T) {
	root, err := moduleRoot()
	if err != nil {
		t.Fatal(err)
	}
	files, err := readModule(root)
	if err != nil {
		t.Fatal(err)
	}
	for _, broken := range brokenLimits(files) {
		t.Error(broken)
	}
}

// sourceOfLines returns a file of exactly the given number of lines that begins with the given ones.
func sourceOfLines(count int, first ...string) string {
	text := "package p\n" + strings.Join(append(first, ""), "\n")
	return text + strings.Repeat("\n", count-1-len(first))
}

// sourceOfType returns a file that declares a type and methods whose names begin with prefix.
func sourceOfType(declaration, receiver, prefix string, methods int) string {
	text := "package p\n" + declaration + "\n"
	for i := range methods {
		text += fmt.Sprintf("func (%s) %s%d() {}\n", receiver, prefix, i)
	}
	return text
}

func sourceThatImports(dir string) string {
	return "package p\nimport _ \"" + module + "/" + dir + "\"\n"
}

func TestEachLimitCanFail(t *testing.T) {
	type files = map[string]string
	const plain = "type a struct{}"
	fits := "\t//" + strings.Repeat("é", columnsMax-tabColumns-2)
	long := fits + "x"
	for name, c := range map[string]struct {
		files files
		want  string // part of the only complaint; "": there must be none
	}{
		"lines at the limit":    {files{"node/a.go": sourceOfLines(2500), "node/b.go": sourceOfLines(2500)}, ""},
		"one line more":         {files{"node/a.go": sourceOfLines(2500), "node/b.go": sourceOfLines(2501)}, "node has 5001 lines"},
		"lines below node":      {files{"node/x/y/a.go": sourceOfLines(5001)}, "node/x/y has 5001 lines"},
		"lines of two packages": {files{"node/a.go": sourceOfLines(4000), "node/x/a.go": sourceOfLines(4000)}, ""},
		"lines of tests":        {files{"node/a_test.go": sourceOfLines(5001)}, ""},
		"lines elsewhere":       {files{"nodes/a.go": sourceOfLines(5001)}, ""},

		"methods at the limit": {files{"node/a.go": sourceOfType(plain, "a", "m", 80)}, ""},
		"methods in two files": {
			files{"node/x/a.go": sourceOfType(plain, "a", "m", 40), "node/x/b.go": sourceOfType("", "*a", "n", 41)},
			"node/x.a has 81 methods",
		},
		"methods of a generic type": {files{"node/a.go": sourceOfType("type a[T any] []T", "*a[T]", "m", 81)}, "has 81 methods"},
		"methods of embedded halves": {
			files{"node/a.go": sourceOfType(plain, "a", "m", 40), "node/b.go": sourceOfType("type b struct{ *a }", "b", "n", 41)},
			"node.b has 81 methods",
		},
		"methods of a named field": {
			files{"node/a.go": sourceOfType(plain, "a", "m", 40), "node/b.go": sourceOfType("type b struct{ a *a }", "b", "n", 41)},
			"",
		},

		"node imports the core":    {files{"node/a.go": sourceThatImports("node/core")}, ""},
		"sim imports the core":     {files{"sim/a.go": sourceThatImports("node/core")}, ""},
		"a test imports the core":  {files{"node/wire/a_test.go": sourceThatImports("node/core")}, ""},
		"a port imports the core":  {files{"node/resp/a.go": sourceThatImports("node/core")}, "imports node/core, which only"},
		"cmd imports the core":     {files{"cmd/quorate/a.go": sourceThatImports("node/core")}, "imports node/core, which only"},
		"cmd imports the HTTP API": {files{"cmd/quorate/a.go": sourceThatImports("node/httpapi")}, ""},
		"sim imports the HTTP API": {files{"sim/a.go": sourceThatImports("node/httpapi")}, "imports node/httpapi, which only"},

		"two long lines":      {files{"a.go": sourceOfLines(1000, long, long, fits)}, ""},
		"three long lines":    {files{"a.go": sourceOfLines(1000, long, long, long)}, "3 of 1000 lines are above 140 columns"},
		"long lines of tests": {files{"a.go": sourceOfLines(1000), "a_test.go": sourceOfLines(9, long, long, long)}, ""},
	} {
		var parsed []*source
		for file, text := range c.files {
			f, err := parse(token.NewFileSet(), file, []byte(text))
			if err != nil {
				t.Fatalf("%s: the test's source does not parse: %v", name, err)
			}
			parsed = append(parsed, f)
		}
		got := brokenLimits(parsed)
		switch {
		case c.want == "" && len(got) > 0:
			t.Errorf("%s: got %q, want no complaint", name, got)
		case c.want != "" && (len(got) != 1 || !strings.Contains(got[0], c.want)):
			t.Errorf("%s: got %q, want one complaint with %q", name, got, c.want)
		}
	}
}
