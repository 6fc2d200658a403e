package tidy

import (
	"go/token"
	"path"
	"slices"
	"strings"
	"testing"
)

const coreDir = "node/core"

// coreGroups assigns the files of node/core to groups (see its doc.go) by the first word of their
// names. All other files belong to the kernel.
var coreGroups = map[string][]string{
	"Core": {"core", "route", "status", "reclaim"},
	"requests": {"client", "plan", "replan", "put", "retry", "increment", "mint", "skew", "get", "hedge", "forward",
		"late", "list", "scan", "restore", "inspect", "replica", "hints", "changes"},
	"convergence": {"repair", "exchange", "handoff", "purge", "fill", "leave", "behind"},
	"strong":      {"strong"},
	"watchers":    {"watch"},
}

func coreGroupOf(file string) string {
	first, _, _ := strings.Cut(strings.TrimSuffix(path.Base(file), ".go"), "_")
	for group, names := range coreGroups {
		if slices.Contains(names, first) {
			return group
		}
	}
	return "kernel"
}

// checkComponents finds references between the groups of node/core. Core may use every group. The
// others may use only the kernel and each other's exported names, which are plain data.
func checkComponents(files []*source) (out []finding) {
	for id, obj := range newPackages(files).check(coreDir).Uses {
		use, decl := files[0].fset.Position(id.Pos()), files[0].fset.Position(obj.Pos())
		if path.Dir(decl.Filename) != coreDir {
			continue
		}
		from, to := coreGroupOf(use.Filename), coreGroupOf(decl.Filename)
		if from == to || from == "Core" || to == "kernel" || to != "Core" && obj.Exported() {
			continue
		}
		out = append(out, finding{use.Filename, use.Line,
			from + " uses " + id.Name + " of " + to + ": move it to the kernel, pass a function in New, or list a new file in coreGroups"})
	}
	return out
}

func TestCoreComponentsStayApart(t *testing.T) {
	for _, c := range []struct {
		user, owner, name string
		findings          int
	}{
		{"put", "strong_op", "x", 1},
		{"strong", "purge_walk", "x", 1},
		{"batch", "put", "x", 1},
		{"fill", "core", "X", 1},
		{"stats", "strong_stats", "X", 0},
		{"put", "batch", "x", 0},
		{"fill", "repair", "x", 0},
		{"route", "put", "x", 0},
	} {
		fset := token.NewFileSet()
		var files []*source
		for file, text := range map[string]string{c.owner: "type " + c.name + " int", c.user: "var _ " + c.name} {
			f, err := parse(fset, coreDir+"/"+file+".go", []byte("package core\n"+text))
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, f)
		}
		if found := checkComponents(files); len(found) != c.findings {
			t.Errorf("%+v: found %v", c, found)
		}
	}
}
