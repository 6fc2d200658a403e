package core

import (
	"slices"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/strong"
)

// strongWorld is a world with strong buckets "s" and "t", and an authority that stands
// for the Raft group: it follows the reports of the stores, as the failover controller would.
type strongWorld struct {
	*world
	silent map[uint32]map[hashring.SID]strong.Report // by partition, of its present epoch
	frozen bool                                      // it decides nothing
	said   []strong.Report
}

func newStrongWorld(t testing.TB, names string, partitions int) *strongWorld {
	return newLeaseWorld(t, names, partitions, 0)
}

// newLeaseWorld is a strong world whose primaries get leases of the given length (S11).
func newLeaseWorld(t testing.TB, names string, partitions int, lease time.Duration) *strongWorld {
	w := &strongWorld{world: emptyWorld(t, names, 1), silent: map[uint32]map[hashring.SID]strong.Report{}}
	w.strong.Lease = lease
	s := ringState(names, partitions, 3)
	w.beginConverging()
	s.Buckets["s"] = hashring.Bucket{ID: 5, Name: "s", Mode: hashring.Strong, N: 3}
	s.Buckets["t"] = hashring.Bucket{ID: 6, Name: "t", Mode: hashring.Strong, N: 3}
	for p := range s.Partitions {
		partition := &s.Partitions[p]
		partition.Placed = partition.Epoch
		partition.Epoch++
		partition.Primary = partition.Replicas[0]
		partition.Strong = &hashring.StrongConfig{
			Epoch:       partition.Epoch,
			Incarnation: 1,
			Sets:        [][]hashring.SID{slices.Clone(partition.Replicas)},
		}
	}
	w.ring = hashring.NewRing(s)
	w.onReport = w.take
	for _, n := range w.nodes {
		w.start(n, true)
	}
	return w
}

// change commits a new configuration of a partition and tells everybody of it.
func (w *strongWorld) change(p uint32, do func(partition *hashring.Partition, conf *hashring.StrongConfig)) {
	s := *w.ring.State
	s.Version++
	s.Partitions = slices.Clone(s.Partitions)
	partition := &s.Partitions[p]
	conf := *partition.Strong
	do(partition, &conf)
	partition.Strong = &conf
	w.ring = hashring.NewRing(&s)
	delete(w.silent, p)
	w.push()
}

func (w *strongWorld) push() {
	ring := w.ring
	for _, n := range w.nodes {
		if !w.deafTo[n] {
			w.at(w.now+w.delay(), func() { w.step(n, step.RingChanged{Ring: ring}) })
		}
	}
}

// move is T1.
func (w *strongWorld) move(p uint32, to hashring.SID) {
	w.change(p, func(partition *hashring.Partition, conf *hashring.StrongConfig) {
		partition.Epoch++
		partition.Primary = to
		conf.Epoch = partition.Epoch
		conf.Activated = false
	})
}

func (w *strongWorld) take(n *wnode, report strong.Report) {
	w.said = append(w.said, report)
	partition := &w.ring.Partitions[report.Partition]
	if w.frozen || report.Epoch != partition.Strong.Epoch || report.From != n.sid {
		return
	}
	members := partition.Strong.Sets[0]
	switch report.Kind {
	case strong.Activate:
		w.change(report.Partition, func(_ *hashring.Partition, conf *hashring.StrongConfig) { conf.Activated = true })
	case strong.AskOut:
		to := report.Prefer
		if i := slices.Index(members, partition.Primary); to.IsZero() {
			to = members[(i+1)%len(members)]
		}
		w.move(report.Partition, to)
	case strong.Silent:
		if w.silent[report.Partition] == nil {
			w.silent[report.Partition] = map[hashring.SID]strong.Report{}
		}
		heard := w.silent[report.Partition]
		heard[n.sid] = report
		if 2*len(heard) <= len(members) {
			return
		}
		best := report
		for _, s := range members {
			if h, ok := heard[s]; ok && h.LogIntact && h.Last.Compare(best.Last) > 0 {
				best = h
			}
		}
		w.move(report.Partition, best.From)
	}
}

func (w *strongWorld) primary(p uint32) *wnode { return w.bySID(w.ring.Partitions[p].Primary) }

// active waits until every partition has an active primary.
func (w *strongWorld) active() {
	w.t.Helper()
	w.until("an active primary everywhere", func() bool {
		return !slices.ContainsFunc(w.ring.Partitions, func(p hashring.Partition) bool { return !p.Strong.Activated })
	})
}

// Every partition gets its primary; a step for a thousand of them touches only those
// that something has happened to.
func TestStrongActivates(t *testing.T) {
	w := newStrongWorld(t, "abc", 200)
	steps, touched := 0, 0
	w.active()
	w.run(1e9)
	w.onStep = func(n *wnode, r *step.Ready) {
		steps++
		for _, o := range r.Now {
			if o.Message != nil && o.Message.Kind() == step.MsgStrong {
				touched++
			}
		}
	}
	a := w.node("a")
	m := &step.StrongParcel{
		Header:   step.Header{From: sidOf("b"), Partition: 7},
		Messages: []*strong.Message{{Kind: strong.MsgPeek, Epoch: 6, ID: 1, Bucket: 5, Key: []byte("k")}},
	}
	w.step(a, m)
	if steps != 1 || touched > 1 {
		t.Errorf("one question made %d messages in %d steps", touched, steps)
	}
}

// A killed primary is followed by another store; the killed one comes back and follows.
func TestStrongFailover(t *testing.T) {
	w := newStrongWorld(t, "abc", 4)
	w.active()
	w.crash(w.node("a"), false)
	was := w.now
	w.until("another primary", func() bool {
		return w.ring.Partitions[0].Primary != sidOf("a") && w.ring.Partitions[0].Strong.Activated
	})
	if took := w.now - was; took > 4e9 {
		t.Errorf("the failover took %v, want at most 4 s", took)
	}
	w.start(w.node("a"), true)
	w.run(5e9)
	w.active()
	w.checkStrong()
}

// checkStrong holds what the members have on disk against each other, at rest.
func (w *strongWorld) checkStrong() {
	w.t.Helper()
	for id := range w.ring.Partitions {
		members := w.ring.Partitions[id].Strong.Sets[0]
		first := w.bySID(members[0]).disk.strongPart(uint32(id))
		for _, s := range members[1:] {
			o := w.bySID(s).disk.strongPart(uint32(id))
			if o.hard.Applied != first.hard.Applied {
				w.t.Errorf("partition %d: applied %d and %d", id, first.hard.Applied, o.hard.Applied)
			}
			for k, row := range first.gen(first.hard.Generation).values {
				if other := o.gen(o.hard.Generation).values[k].Value; row.Value.Live() &&
					(other == nil || other.Version != row.Value.Version) {
					w.t.Errorf("partition %d: %s is %v and %v", id, k, row.Value, other)
				}
			}
		}
	}
}
