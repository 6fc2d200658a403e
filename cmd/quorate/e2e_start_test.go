package main

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/store"
)

var (
	startCount = flag.Int("starts", 0, "how many starts TestE2EManyStarts makes")
	startSeed  = flag.Uint64("start", 0, "seed of one start of TestE2EManyStarts")
)

// manyStart describes the simultaneous first start of many nodes.
type manyStart struct {
	nodes, k, listed int
	leaveOut         bool // each node leaves its own address out of the list
	kills            int  // nodes killed and restarted during bootstrap
}

func drawStart(r *rand.Rand, most int) manyStart {
	s := manyStart{nodes: 6 + r.IntN(most-5), listed: 2 + r.IntN(4), leaveOut: r.IntN(2) == 0, kills: r.IntN(4)}
	s.k = 2 + r.IntN(s.nodes/2-1) // at most half, so there are enough promises for two clusters
	return s
}

// Any number of nodes started with the same --join list form one cluster (B7). The long run performs 200
// starts of 6 to 40 nodes. -starts changes that number, and -start replays one.
func TestE2EManyStarts(t *testing.T) {
	starts, most := 3, 8
	if long() {
		starts, most = 200, 40
	}
	if *startCount > 0 {
		starts = *startCount
	}
	seed := rand.Uint64N(1 << 32)
	if *startSeed > 0 {
		seed, starts = *startSeed, 1
	}
	port := freePorts(t, 3*most)
	for i := range starts {
		r := rand.New(rand.NewPCG(seed+uint64(i), 0))
		s := drawStart(r, most)
		began := time.Now()
		name := fmt.Sprintf("seed %d: %+v", seed+uint64(i), s)
		if !t.Run(strconv.FormatUint(seed+uint64(i), 10), func(t *testing.T) { s.run(t, r, port) }) {
			t.Fatalf("stopping at the first start that failed, %s", name)
		}
		t.Logf("%s: one cluster after %v", name, time.Since(began).Round(time.Millisecond))
	}
}

func (s manyStart) run(t *testing.T, r *rand.Rand, port int) {
	dir := t.TempDir()
	addr := func(i, which int) string { return "127.0.0.1:" + strconv.Itoa(port+3*i+which) }
	var all []*tnode
	for i := range s.nodes {
		var join []string
		for at := range s.listed {
			if at != i || !s.leaveOut {
				join = append(join, addr(at, 1))
			}
		}
		all = append(all, &tnode{
			t:      t,
			name:   "n" + strconv.Itoa(i+1),
			dir:    filepath.Join(dir, strconv.Itoa(i)),
			api:    addr(i, 0),
			gossip: addr(i, 1),
			peer:   addr(i, 2),
			extra:  []string{"--join", strings.Join(join, ","), "--bootstrap-expect", strconv.Itoa(s.k)},
		})
	}
	for _, i := range r.Perm(s.nodes) {
		all[i].start()
	}
	for range s.kills {
		n := all[r.IntN(s.nodes)]
		<-time.After(time.Duration(r.Int64N(int64(time.Second)))) // some moment of the start
		n.kill()
		n.start()
	}
	var ids []hashring.ClusterID
	waitFor(t, "every node is in a cluster", 2*time.Minute, func() error {
		ids = ids[:0]
		for _, n := range all {
			b, err := os.ReadFile(filepath.Join(n.dir, "identity"))
			if err != nil {
				return err
			}
			id, err := store.DecodeIdentity(b)
			if err != nil {
				return err
			}
			if id.Cluster.IsZero() {
				return fmt.Errorf("%s is in none", n.name)
			}
			ids = append(ids, id.Cluster)
		}
		return nil
	})
	slices.SortFunc(ids, hashring.ClusterID.Compare)
	ids = slices.Compact(ids)
	if len(ids) != 1 {
		t.Errorf("one start made several clusters: %v", ids)
	}
	for _, n := range all {
		n.kill()
	}
}
