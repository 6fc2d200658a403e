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
	{dir: "internal/atomicfile", level: 0, class: adapter},
	{dir: "internal/buildinfo", level: 0, class: plain},
	{dir: "internal/bulk", level: 0, class: pure},
	{dir: "internal/capacity", level: 0, class: pure},
	{dir: "internal/distance", level: 0, class: pure},
	{dir: "internal/httpsent", level: 0, class: adapter},
	{dir: "internal/intake", level: 0, class: adapter},
	{dir: "internal/limitlog", level: 0, class: adapter},
	{dir: "internal/memory", level: 0, class: adapter},
	{dir: "internal/plant", level: 0, class: pure},
	{dir: "internal/process", level: 0, class: adapter},
	{dir: "internal/socket", level: 0, class: adapter},
	{dir: "internal/topk", level: 0, class: pure},
	{dir: "internal/workload", level: 0, class: adapter},
	{dir: "node/core/internal/fifo", level: 0, class: pure},
	{dir: "node/testswitch", level: 1, class: adapter, only: []string{"node"}},
	{dir: "node/loop", level: 1, class: adapter},
	{dir: "protocol", level: 1, class: pure},
	{dir: "internal/access", level: 2, class: pure},
	{dir: "hashring", level: 3, class: pure},
	{dir: "internal/clustertime", level: 3, class: pure},
	{dir: "internal/framing", level: 3, class: adapter, only: []string{"node/peer", "node/frames", "client"}},
	{dir: "internal/trust", level: 3, class: adapter},
	{dir: "node/core/internal/overlay", level: 3, class: pure},
	{dir: "quorum/version", level: 3, class: pure},
	{dir: "antientropy", level: 4, class: pure},
	{dir: "client", level: 4, class: adapter},
	{dir: "hashring/bootstrap", level: 4, class: pure},
	{dir: "hashring/planner", level: 4, class: pure},
	{dir: "internal/trust/authority", level: 4, class: adapter},
	{dir: "node/progress", level: 4, class: pure},
	{dir: "quorum", level: 4, class: pure},
	{dir: "quorum/strong", level: 4, class: pure},
	{dir: "node/step", level: 5, class: pure},
	{dir: "node/memhistory", level: 6, class: pure, only: []string{"sim"}},
	{dir: "node/core/internal/kernel", level: 6, class: pure},
	{dir: "node/core/internal/converge", level: 7, class: pure},
	{dir: "node/core/internal/eventual", level: 7, class: pure},
	{dir: "node/core/internal/listing", level: 7, class: pure},
	{dir: "node/core/internal/purge", level: 7, class: pure},
	{dir: "node/core/internal/reclaim", level: 7, class: pure},
	{dir: "node/core/internal/scrub", level: 7, class: pure},
	{dir: "node/core/internal/replay", level: 7, class: pure},
	{dir: "node/core/internal/restore", level: 7, class: pure},
	{dir: "node/core/internal/sharing", level: 7, class: pure},
	{dir: "node/core/internal/strongdriver", level: 7, class: pure},
	{dir: "node/core/internal/transfer", level: 7, class: pure},
	{dir: "node/core/internal/watch", level: 7, class: pure},
	{
		dir:   "internal/leveldisk",
		level: 7,
		class: adapter,
		only: []string{
			"node/store", "hashring/ringraft", "node/store/internal/logdb", "internal/testing/crashfs",
			"node/store/internal/history", "node/store/internal/indexed",
		},
	},
	{dir: "node/store/internal/compression", level: 8, class: adapter},
	{dir: "node/store/internal/fields", level: 8, class: adapter},
	{dir: "node/store/internal/gaps", level: 8, class: adapter},
	{dir: "node/core", level: 8, class: pure, only: []string{"node", "sim"}},
	{dir: "node/store/internal/indexed", level: 8, class: adapter},
	{dir: "quorum/failover", level: 8, class: pure},
	{dir: "node/console", level: 9, class: adapter},
	{dir: "node/render", level: 9, class: pure},
	{dir: "node/snapshot", level: 9, class: adapter},
	{dir: "node/store/internal/logdb", level: 9, class: adapter},
	{dir: "node/stripes", level: 9, class: adapter},
	{dir: "node/wire", level: 9, class: pure},
	{dir: "node/store/internal/history", level: 10, class: adapter},
	{dir: "node/gate/validate", level: 10, class: pure},
	{dir: "node/store/internal/layout", level: 11, class: adapter},
	{dir: "node/store/internal/tally", level: 12, class: adapter},
	{dir: "node/store/internal/query", level: 14, class: adapter},
	{dir: "node/admin", level: 11, class: adapter},
	{dir: "node/gate", level: 11, class: adapter},
	{dir: "node/batch", level: 12, class: adapter},
	{dir: "node/httpapi/h1", level: 12, class: adapter, only: []string{"node/httpapi", "node/httpapi/internal/web"}},
	{dir: "node/listing", level: 12, class: adapter},
	{dir: "node/watcher", level: 12, class: adapter},
	{dir: "node/httpapi/internal/web", level: 13, class: adapter},
	{dir: "node/httpapi/internal/adminapi", level: 14, class: adapter},
	{dir: "gossip", level: 15, class: adapter},
	{dir: "hashring/ringraft", level: 15, class: adapter},
	{dir: "node/frames", level: 15, class: adapter},
	{dir: "node/httpapi", level: 15, class: adapter, only: []string{"node", "cmd/quorate"}},
	{dir: "node/peer", level: 15, class: adapter},
	{dir: "node/resp", level: 15, class: adapter},
	{dir: "node/store", level: 15, class: adapter},
	{dir: "node/membership/leader", level: 16, class: adapter, only: []string{"node/membership"}},
	{dir: "node/proposals", level: 16, class: adapter},
	{dir: "node/sightings", level: 16, class: adapter},
	{dir: "node/status", level: 17, class: adapter},
	{dir: "node/membership", level: 18, class: adapter, only: []string{"node", "cmd/quorate"}},
	{dir: "node/metrics", level: 18, class: adapter},
	{dir: "node", level: 19, class: adapter},
	{dir: "sim/check", level: 19, class: pure},
	{dir: "examples", level: 20, class: adapter, tree: true},
	{dir: "sim", level: 20, class: adapter, tree: true},
	{dir: "sim/report", level: 20, class: pure},
	{dir: "cmd/quorate", level: 21, class: adapter, tree: true},

	{dir: "internal/pictures", level: 0, class: forTest},
	{dir: "internal/testing/freeport", level: 0, class: forTest},
	{dir: "internal/testing/golden", level: 0, class: forTest},
	{dir: "internal/testing/leaktest", level: 0, class: forTest},
	{dir: "internal/testing/looptest", level: 2, class: forTest},
	{dir: "internal/testing/resptest", level: 0, class: forTest},
	{dir: "internal/thirdparty", level: 0, class: forTest},
	{dir: "internal/tidy", level: 0, class: forTest},
	{dir: "internal/testing/trusttest", level: 5, class: forTest},
	{dir: "node/core/internal/kerneltest", level: 7, class: forTest},
	{dir: "internal/testing/crashfs", level: 9, class: forTest},
	{dir: "internal/testing/testcluster", level: 20, class: forTest},
}

// Up to level documented, exported names need a doc comment. Up to level calm, only internal/assert may
// panic.
const (
	documented = 8
	calm       = 18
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
