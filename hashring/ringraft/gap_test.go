package ringraft

import (
	"errors"
	"testing"

	"github.com/syndtr/goleveldb/leveldb"
)

// After a follower installs a snapshot, its log continues at a much higher index. It must be able to
// restart with that log.
func TestAFollowerRestartsAfterASnapshotFilledAGap(t *testing.T) {
	g := newGroup(t, 3, func(c *Config) { c.SnapshotEvery = 64 })
	g.bootstrap()
	g.reconcile(1, 2, 3)
	away := g.nodes[2]
	if g.leader() == away {
		away = g.nodes[1]
	}
	away.stop()
	for i := range 200 {
		g.propose(bucket("b" + string(rune('a'+i/20)) + string(rune('a'+i%20))))
	}
	away.open()
	s := g.propose(bucket("last"))
	eventually(t, "it caught up", func() bool { return away.State().Version >= s.Version })
	away.stop()
	away.open()
	eventually(t, "it follows again", func() bool { return away.State().Version >= s.Version })
}

func TestAGapOnDiskIsDamage(t *testing.T) {
	d := testDisk(t)
	if err := d.StoreLogs(entries(1, 7)); err != nil {
		t.Fatal(err)
	}
	var b leveldb.Batch
	for _, l := range entries(200, 203) {
		b.Put(logKey(l.Index), appendEntry(nil, l))
	}
	if err := d.write(&b); err != nil {
		t.Fatal(err)
	}
	if _, err := openDisk(d.db, d.bound, d.fatal); !errors.Is(err, ErrCorrupt) {
		t.Errorf("got %v, want damage", err)
	}
}
