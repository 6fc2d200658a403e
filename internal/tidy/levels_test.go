package tidy

import (
	"fmt"
	"slices"
	"strings"
)

const module = "github.com/quoratedb/quorate"

// unit is one row of the table of levels: a package, or a tree of packages.
type unit struct {
	dir   string
	level int
	class class
	tree  bool     // packages below it belong to it and may import each other
	only  []string // if set, nobody else may import it
}

// class says what a package may touch.
type class int

const (
	pure    class = iota // no clock, disk, network, goroutine, lock or global random source
	adapter              // a thin layer that does I/O
	plain                // neither protocol logic nor I/O
	forTest              // only tests may import it
)

// table defines the import order: a package imports only from lower levels. Add a new package here and to
// docs/ARCHITECTURE.md.
var table = []unit{
	{dir: "internal/assert", level: 0, class: pure},
	{dir: "internal/access", level: 7, class: pure},
	{dir: "internal/plant", level: 0, class: pure},
	{dir: "internal/buildinfo", level: 0, class: plain},
	{dir: "internal/capacity", level: 0, class: pure},
	{dir: "internal/process", level: 0, class: adapter},
	{dir: "internal/socket", level: 0, class: adapter},
	{dir: "internal/atomicfile", level: 0, class: adapter},
	{dir: "internal/clustertime", level: 10, class: pure},
	{dir: "internal/distance", level: 0, class: pure},
	{dir: "internal/topk", level: 0, class: pure},
	{dir: "internal/trust", level: 10, class: adapter},
	{dir: "internal/trust/authority", level: 15, class: adapter},
	{dir: "internal/workload", level: 0, class: adapter},
	{dir: "internal/testing/freeport", level: 0, class: forTest},
	{dir: "internal/httpsent", level: 0, class: adapter},
	{dir: "internal/testing/leaktest", level: 0, class: forTest},
	{dir: "internal/limitlog", level: 0, class: adapter},
	{dir: "internal/intake", level: 0, class: adapter},
	{dir: "internal/tidy", level: 0, class: forTest},
	{dir: "internal/thirdparty", level: 0, class: forTest},
	{dir: "internal/testing/golden", level: 0, class: forTest},
	{dir: "internal/pictures", level: 0, class: forTest},
	{dir: "internal/testing/trusttest", level: 20, class: forTest},
	{dir: "internal/framing", level: 10, class: adapter, only: []string{"node/peer", "node/frames", "client"}},
	{dir: "protocol", level: 5, class: pure},
	{dir: "hashring", level: 10, class: pure},
	{dir: "quorum/version", level: 10, class: pure},
	{dir: "hashring/planner", level: 20, class: pure},
	{dir: "hashring/bootstrap", level: 20, class: pure},
	{dir: "quorum", level: 20, class: pure},
	{dir: "quorum/strong", level: 20, class: pure},
	{dir: "antientropy", level: 20, class: pure},
	{dir: "quorum/failover", level: 30, class: pure},
	{dir: "node/step", level: 25, class: pure},
	{dir: "node/core/internal/fifo", level: 0, class: pure},
	{dir: "node/core/internal/overlay", level: 10, class: pure},
	{dir: "node/core/internal/kernel", level: 26, class: pure},
	{dir: "node/core/internal/kerneltest", level: 27, class: forTest},
	{dir: "node/core/internal/eventual", level: 28, class: pure},
	{dir: "node/core/internal/strongdriver", level: 28, class: pure},
	{dir: "node/core/internal/converge", level: 28, class: pure},
	{dir: "node/core/internal/listing", level: 28, class: pure},
	{dir: "node/core/internal/watch", level: 28, class: pure},
	{dir: "node/core/internal/sharing", level: 28, class: pure},
	{dir: "node/core/internal/reclaim", level: 28, class: pure},
	{dir: "node/core", level: 30, class: pure, only: []string{"node", "sim"}},
	{dir: "node/wire", level: 40, class: pure},
	{dir: "node/render", level: 40, class: pure},
	{dir: "node/stripes", level: 40, class: adapter},
	{
		dir:   "internal/leveldisk",
		level: 30,
		class: adapter,
		only:  []string{"node/store", "hashring/ringraft", "node/store/internal/logdb", "internal/testing/crashfs"},
	},
	{dir: "node/store/internal/logdb", level: 40, class: adapter, only: []string{"node/store"}},
	{dir: "internal/testing/crashfs", level: 40, class: forTest},
	{dir: "node/gate/validate", level: 41, class: pure},
	{dir: "node/gate", level: 42, class: adapter},
	{dir: "node/admin", level: 42, class: adapter},
	{dir: "node/httpapi/h1", level: 43, class: adapter, only: []string{"node/httpapi", "node/httpapi/internal/web"}},
	{dir: "node/batch", level: 43, class: adapter},
	{dir: "node/listing", level: 43, class: adapter},
	{dir: "node/watcher", level: 43, class: adapter},
	{dir: "node/httpapi/internal/web", level: 45, class: adapter},
	{dir: "node/httpapi/internal/adminapi", level: 46, class: adapter},
	{dir: "node/console", level: 40, class: adapter},
	{dir: "node/snapshot", level: 40, class: adapter},
	{dir: "node/store", level: 50, class: adapter},
	{dir: "node/peer", level: 50, class: adapter},
	{dir: "node/httpapi", level: 50, class: adapter, only: []string{"node", "cmd/quorate"}},
	{dir: "node/resp", level: 50, class: adapter},
	{dir: "internal/testing/resptest", level: 0, class: forTest},
	{dir: "node/frames", level: 50, class: adapter},
	{dir: "gossip", level: 50, class: adapter},
	{dir: "hashring/ringraft", level: 50, class: adapter},
	{dir: "node/testswitch", level: 0, class: adapter, only: []string{"node"}},
	{dir: "node/proposals", level: 55, class: adapter},
	{dir: "node/sightings", level: 55, class: adapter},
	{dir: "node/status", level: 58, class: adapter},
	{dir: "node/metrics", level: 60, class: adapter},
	{dir: "node/membership/leader", level: 55, class: adapter, only: []string{"node/membership"}},
	{dir: "node/membership", level: 60, class: adapter, only: []string{"node", "cmd/quorate"}},
	{dir: "node", level: 70, class: adapter},
	{dir: "client", level: 70, class: adapter},
	{dir: "sim/check", level: 70, class: pure},
	{dir: "internal/testing/testcluster", level: 80, class: forTest},
	{dir: "examples", level: 80, class: adapter, tree: true},
	{dir: "sim/report", level: 80, class: pure},
	{dir: "sim", level: 80, class: adapter, tree: true},
	{dir: "cmd/quorate", level: 90, class: adapter, tree: true},
}

// Up to level documented, exported names need a doc comment. Up to level calm, only internal/assert may
// panic.
const (
	documented = 30
	calm       = 60
)

// unitOf finds the row of a folder.
func unitOf(dir string) (unit, bool) {
	for _, u := range table {
		if u.dir == dir || u.tree && strings.HasPrefix(dir, u.dir+"/") {
			return u, true
		}
	}
	return unit{}, false
}

// checkImports checks production code against the table. Tests may import anything; for example, the
// core's tests use the real codec.
func checkImports(f *source) (out []finding) {
	if f.isTest {
		return nil
	}
	from, known := unitOf(f.dir)
	if !known {
		return []finding{f.at(f.ast.Package, "package %s is in no row of the table of levels: give it one in internal/tidy/levels_test.go "+
			"and in the architecture's table, or put the code where it belongs", f.dir)}
	}
	for _, imp := range f.ast.Imports {
		path := importPath(imp)
		dir, ours := strings.CutPrefix(path, module+"/")
		if !ours {
			continue
		}
		if wrong := wrongImport(from, dir); wrong != "" {
			out = append(out, f.at(imp.Pos(), "%s", wrong))
		}
	}
	return out
}

// wrongImport says why a unit may not import a folder, and what to do instead.
func wrongImport(from unit, dir string) string {
	to, known := unitOf(dir)
	switch {
	case !known:
		return fmt.Sprintf("imports %s, which is in no row of the table of levels", dir)
	case to.dir == from.dir:
		return ""
	case to.class == forTest && from.class != forTest:
		return fmt.Sprintf("imports %s, which is for tests only", dir)
	case to.only != nil && !slices.Contains(to.only, from.dir):
		return fmt.Sprintf("imports %s, which belongs to %s alone: ask one of them for what you need", dir, strings.Join(to.only, " and "))
	case to.level > from.level:
		return fmt.Sprintf("level %d imports %s of level %d: declare an interface here and let the higher level implement it",
			from.level, dir, to.level)
	case to.level == from.level:
		return fmt.Sprintf("imports %s of its own level %d: packages of one level must be independent; connect them in a higher level",
			dir, to.level)
	}
	return ""
}
