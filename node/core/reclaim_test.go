package core

import (
	"fmt"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/converge"
	"github.com/quoratedb/quorate/node/core/internal/reclaim"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/strong"
)

const doomedKeys = 3 * reclaim.SliceRows

// rowsOf counts the rows of all kinds that the disks have of a bucket.
func (w *world) rowsOf(b hashring.BucketID) int {
	rows := map[hashring.BucketID]int{}
	for _, n := range w.nodes {
		for k := range n.disk.records {
			rows[k.bucket]++
		}
		for k := range n.disk.leaves {
			rows[k.bucket]++
		}
		for k := range n.disk.hints {
			rows[k.bucket]++
		}
		for _, s := range n.disk.strong {
			for _, e := range s.entries {
				rows[e.Bucket]++
			}
			for _, g := range s.gens {
				for _, row := range g.values {
					rows[row.Bucket]++
				}
			}
		}
	}
	return rows[b]
}

func (w *fillWorld) deleteBucket(name string) {
	w.mustApply(hashring.Command{Kind: hashring.KindDeleteBucket, DeleteBucket: &hashring.DeleteBucket{Name: name}})
}

// D10: each scenario deletes bucket "lww". Nothing of it stays, and all of the others does.
func TestDeletedBucketsLoseTheirRows(t *testing.T) {
	const id = 4
	for name, tell := range map[string]func(w *fillWorld){
		"at once": func(w *fillWorld) { w.deleteBucket("lww") },
		"a store was away": func(w *fillWorld) {
			w.crash(w.node("b"), false)
			w.deleteBucket("lww")
			w.start(w.node("b"), true)
		},
		"a store is killed half-way": func(w *fillWorld) {
			w.deleteBucket("lww")
			w.until("b has begun", func() bool { return len(w.node("b").disk.records) < doomedKeys })
			w.again("b")
		},
		"a record is damaged": func(w *fillWorld) {
			w.node("b").disk.corrupt[rowKey{bucket: id, key: "k7"}] = true
			w.deleteBucket("lww")
		},
		"the tallies omit the records": func(w *fillWorld) {
			delete(w.node("b").disk.tallies, rowKey{bucket: id})
			w.scrubEvery = 4 * time.Second
			w.onStep = nil // the scrub drops them, in slices of its own size
			w.deleteBucket("lww")
			w.again("b")
		},
		"a store leaves the partition first": func(w *fillWorld) {
			w.failsLoad = func(n *wnode, l *step.Load) bool { return n.name == "a" && l.MaxRows == reclaim.SliceRows }
			w.deleteBucket("lww")
			w.place(hashring.PlaceCopy, "a", "d")
			w.until("a has left", w.settled)
		},
		"rows are written after the walk": func(w *fillWorld) {
			w.deleteBucket("lww")
			w.run(5 * time.Second)
			w.view("", "abde")
			a, d := w.node("a").core, w.node("d").core
			a.kernel.Records.Stage(a.kernel.Partition(0), id, []byte("late"), 77, nil, valueOf(7, 1, "v"))
			d.kernel.Hints.Merge(0, &hashring.Bucket{ID: id}, []byte("late"), sidOf("c"), valueOf(7, 1, "v"), nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newMoveWorld(t)
			for i := range doomedKeys {
				w.put("a", "lww", fmt.Sprint("k", i), "", sized(4000), wOf(3))
			}
			w.del("a", "lww", "k0", wOf(3))
			w.put("a", "strict", "k1", "v", wOf(3))
			w.put("a", "single", "k1", "v")
			w.onStep = func(n *wnode, r *step.Ready) {
				if r.Batch != nil && len(r.Batch.Records) > converge.LeaveRows {
					t.Errorf("%s drops %d records at once", n.name, len(r.Batch.Records))
				}
			}
			tell(w)
			w.run(10 * time.Second)
			w.expect("rows", fmt.Sprint(w.rowsOf(id), w.rowsOf(3), w.rowsOf(5)), "0 6 2")
			for _, n := range w.nodes {
				n.disk.checkCounters(t, n.name)
				inTrees := 0
				for _, tree := range n.core.kernel.Partition(0).Trees() {
					inTrees += int(tree.Root().Keys)
				}
				if inTrees != len(n.disk.records) {
					t.Errorf("%s: the trees have %d keys, the disk has %d", n.name, inTrees, len(n.disk.records))
				}
			}
		})
	}
}

func TestHintsOfADeletedBucketDoNotWaitForTheirTarget(t *testing.T) {
	for _, restart := range []bool{false, true} {
		w := newMoveWorld(t)
		w.crash(w.node("c"), false)
		w.view("", "abd")
		for i := range doomedKeys {
			w.put("a", "lww", fmt.Sprint("k", i), "gone", wOf(3))
			w.put("a", "sloppy", fmt.Sprint("k", i), "v", wOf(3))
		}
		w.deleteBucket("lww")
		if restart {
			w.again("d")
			w.run(reclaim.FirstSearch)
		}
		w.run(5 * time.Second)
		w.expect("rows", fmt.Sprint(w.rowsOf(4), len(w.node("d").disk.hints)), fmt.Sprint(0, doomedKeys))
		w.node("d").disk.checkCounters(t, "d")
	}
}

// A store starts with a ring that lacks a bucket which nobody has deleted.
func TestUnknownBucketsKeepTheirRows(t *testing.T) {
	for _, recovered := range []bool{false, true} {
		w := newMoveWorld(t)
		w.put("a", "lww", "k", "v", wOf(3))
		w.deleteBucket("lww")
		s := *w.ring.State
		w.mustApply(hashring.Command{Kind: hashring.KindCreateBucket, CreateBucket: &hashring.Bucket{Name: "new"}})
		id := w.ring.Buckets["new"].ID
		w.put("a", "new", "k", "v", wOf(3))
		if recovered {
			s.RecoveredFrom = s.Version
			s.Version = 1000
			s.Group = 1000
		}
		w.ring = hashring.NewRing(&s)
		for _, n := range w.nodes {
			w.again(n.name)
		}
		w.run(2 * reclaim.FirstSearch)
		w.expect("rows", fmt.Sprint(w.rowsOf(4), w.rowsOf(id)), "0 6")
	}
}

// D10: each scenario deletes the strong bucket "t", which follows "s" in the order of rows.
func TestDeletedStrongBucketsLoseTheirRows(t *testing.T) {
	for name, tell := range map[string]func(w *strongWorld){
		"at once": func(w *strongWorld) { w.remake("t", hashring.Strong) },
		"the primary is killed half-way": func(w *strongWorld) {
			a := w.node("a")
			w.remake("t", hashring.Strong)
			from := a.commits()[0]
			w.until("a has begun", func() bool { return a.commits()[0] > from+1 })
			w.crash(a, false)
			w.run(10 * time.Second)
			w.start(a, true)
		},
		"all were away": func(w *strongWorld) {
			w.remake("t", hashring.Strong)
			for _, n := range w.nodes {
				w.crash(n, false)
				w.start(n, true)
			}
			w.run(reclaim.FirstSearch)
		},
		"a write is applied behind the walk": func(w *strongWorld) {
			w.frozen, w.fate = true, cut(hold, "a", "bc", step.MsgStrong)
			w.startPut("a", "t", "a", "v")
			w.remake("t", hashring.Strong)
			w.run(1100 * time.Millisecond)
			w.letGo()
		},
		"there is no majority at first": func(w *strongWorld) {
			w.frozen, w.fate = true, cut(drop, "a", "bc", step.MsgStrong)
			w.remake("t", hashring.Strong)
			w.run(5 * time.Second)
			w.frozen, w.fate = false, nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newStrongWorld(t, "abc", 1)
			w.active()
			for i := range doomedKeys {
				w.put("a", "s", fmt.Sprint("k", i), "v")
				w.put("a", "t", fmt.Sprint("k", i), "v")
			}
			w.run(2 * reclaim.FirstSearch) // past the search after a start
			tell(w)
			w.run(30 * time.Second)
			w.expect("rows", fmt.Sprint(w.rowsOf(6), w.rowsOf(5)), fmt.Sprint(0, 3*doomedKeys))
			w.checkStrong()
			for _, n := range w.nodes {
				d, sum := n.disk.strongPart(0), uint64(0)
				for _, row := range d.gen(d.hard.Generation).values {
					sum += strong.SumOf(row.Bucket, row.Key, row.Value)
				}
				if s := n.core.Stats().Strong; sum != d.hard.Sum || s.Conflicts > 0 {
					t.Errorf("%s: sum %x, its values add up to %x; %+v", n.name, d.hard.Sum, sum, s)
				}
			}
		})
	}
}

func TestALeftStrongPartitionLosesItsRows(t *testing.T) {
	w := newStrongWorld(t, "abc", 1)
	w.active()
	w.put("a", "s", "k", "v")
	w.run(5 * time.Second)
	w.expect("a value and an entry each", fmt.Sprint(w.rowsOf(5)), "6")
	w.change(0, func(partition *hashring.Partition, conf *hashring.StrongConfig) {
		partition.Epoch++
		conf.Epoch = partition.Epoch
		conf.Activated = false
		conf.Sets = [][]hashring.SID{conf.Sets[0][:2]}
	})
	w.run(5 * time.Second)
	w.expect("without c", fmt.Sprint(w.rowsOf(5)), "4")
}

func TestExpiredValuesLoseTheirRows(t *testing.T) {
	w := newMoveWorld(t)
	w.purges = true
	w.put("a", "strict", "k", "v", wOf(3), func(r *step.Request) { r.TTL = time.Second })
	w.expect("a record and a leaf row each", fmt.Sprint(w.rowsOf(3)), "6")
	w.until("all are gone", func() bool { return w.rowsOf(3) == 0 })
}
