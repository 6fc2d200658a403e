package core

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/quoratedb/quorate/node/core/internal/strongdriver"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

func newExpiryWorld(t *testing.T, partitions int) *strongWorld {
	w := newStrongWorld(t, "abc", partitions)
	w.active()
	return w
}

// ask sends a request for the key k of bucket s through node c.
func (w *strongWorld) askKey(r step.Request) *step.Reply {
	r.Bucket, r.Key = "s", []byte("k")
	return w.do(w.node("c"), &r)
}

// left returns the key's remaining ttl, rounded to seconds, or why there is none.
func (w *strongWorld) left() string {
	r := w.askKey(step.Request{Request: protocol.Request{Op: protocol.OpGet}})
	if r.Code != protocol.OK {
		return r.Code.String()
	}
	return r.Strong.TTL.Round(time.Second).String()
}

func TestWhichWritesChangeTheExpiry(t *testing.T) {
	w := newExpiryWorld(t, 1)
	for i, step := range []struct {
		r    step.Request
		want string
	}{
		{step.Request{Request: protocol.Request{Op: protocol.OpExpire, TTL: time.Minute}}, "key_not_found not_applied key_not_found"},
		{step.Request{
			Request: protocol.Request{Op: protocol.OpExpire, TTL: time.Minute},
			If:      strong.Condition{IfPresent: true},
		}, "precondition_failed not_applied key_not_found"},
		{step.Request{Request: protocol.Request{Op: protocol.OpPut, TTL: step.KeepTTL}}, "ok applied 0s"},
		{step.Request{Request: protocol.Request{Op: protocol.OpPut, TTL: time.Minute}}, "ok applied 1m0s"},
		{step.Request{Request: protocol.Request{Op: protocol.OpPut, TTL: step.KeepTTL}}, "ok applied 1m0s"},
		{step.Request{Request: protocol.Request{Op: protocol.OpExpire, TTL: time.Hour}}, "ok applied 1h0m0s"},
		{step.Request{Request: protocol.Request{Op: protocol.OpExpire, TTL: step.Forever}}, "ok applied 0s"},
		{step.Request{Request: protocol.Request{Op: protocol.OpExpire, TTL: time.Hour}}, "ok applied 1h0m0s"},
		{step.Request{Request: protocol.Request{Op: protocol.OpPut}}, "ok applied 0s"},
		{step.Request{Request: protocol.Request{Op: protocol.OpDelete}}, "ok applied key_not_found"},
		{step.Request{Request: protocol.Request{Op: protocol.OpIncrement, Delta: 1, TTL: time.Minute}}, "ok applied 1m0s"},
		{step.Request{Request: protocol.Request{Op: protocol.OpIncrement, Delta: 1, TTL: time.Hour}}, "ok applied 1m0s"},
		{step.Request{Request: protocol.Request{Op: protocol.OpIncrement, Delta: 1}}, "ok applied 1m0s"},
		{step.Request{Request: protocol.Request{Op: protocol.OpIncrement, Stripes: 4}}, "conflict not_applied 1m0s"},
		{step.Request{Request: protocol.Request{Op: protocol.OpExpire, TTL: step.Forever}}, "ok applied 0s"},
		{step.Request{Request: protocol.Request{Op: protocol.OpIncrement, Stripes: 4}}, "ok applied 0s"},
		{step.Request{Request: protocol.Request{Op: protocol.OpExpire, TTL: time.Hour}}, "conflict not_applied 0s"},
	} {
		r := w.askKey(step.r)
		w.expect(fmt.Sprint("step ", i), fmt.Sprint(r.Code, r.Outcome, " ", w.left()), step.want)
	}
}

// Each read comes after the expiry and before the next sweep, which a key that expired earlier has delayed.
func TestNoLinearizableReadReturnsAnOverdueValue(t *testing.T) {
	for _, level := range []protocol.Level{protocol.LevelLeader, protocol.LevelLease, protocol.LevelQuorum,
		protocol.LevelReplica, protocol.LevelStale} {
		w := newExpiryWorld(t, 1)
		w.do(w.node("a"), &step.Request{Request: protocol.Request{Op: protocol.OpPut, Bucket: "s", Key: []byte("first"), TTL: time.Second}})
		w.askKey(step.Request{Request: protocol.Request{Op: protocol.OpPut, TTL: 1100 * time.Millisecond}})
		w.run(1200 * time.Millisecond)
		want := protocol.KeyNotFound
		if level == protocol.LevelStale {
			want = protocol.OK
		}
		if r := w.askKey(step.Request{Request: protocol.Request{Op: protocol.OpGet}, Level: level}); r.Code != want {
			t.Errorf("level %d: %v, want %v", level, r.Code, want)
		}
	}
}

// liveOnDisk counts the values in all stores.
func (w *strongWorld) liveOnDisk() (n int) {
	for _, node := range w.nodes {
		for _, partition := range node.disk.strong {
			for _, row := range partition.gen(partition.hard.Generation).values {
				if row.Value.Live() {
					n++
				}
			}
		}
	}
	return n
}

func TestUntouchedKeysExpireAfterARestartOfAllStores(t *testing.T) {
	const keys = 1500 // several slices in each partition
	w := newExpiryWorld(t, 2)
	for i := range keys {
		w.do(w.node("a"), &step.Request{Request: protocol.Request{
			Op:     protocol.OpPut,
			Bucket: "s",
			Key:    fmt.Append(nil, i),
			TTL:    time.Minute,
		}})
	}
	w.askKey(step.Request{Request: protocol.Request{Op: protocol.OpPut, TTL: time.Hour}})
	w.run(3 * time.Second)
	for _, n := range w.nodes {
		w.crash(n, false)
	}
	w.expect("before", fmt.Sprint(w.liveOnDisk()), fmt.Sprint(3*(keys+1)))
	w.run(time.Minute)
	for _, n := range w.nodes {
		w.start(n, true)
	}
	w.run(strongdriver.MaxDeferTime + time.Second)
	w.expect("after", fmt.Sprint(w.liveOnDisk()), "3")
}

// The acks of an idle partition wait for the next heartbeat, but the clocks in them must not.
func TestAKeyInAnIdlePartitionExpiresOnTime(t *testing.T) {
	w := newExpiryWorld(t, 1)
	w.askKey(step.Request{Request: protocol.Request{Op: protocol.OpPut, TTL: 5 * time.Second}})
	w.run(4900 * time.Millisecond)
	w.expect("just before", w.left(), "0s")
	w.run(150 * time.Millisecond)
	w.expect("just after", w.left(), "key_not_found")
}

// expireTogether writes keys to each partition that all become overdue at the same moment, and runs until just
// before it.
func (w *strongWorld) expireTogether(keys int) {
	at := w.now + 10*time.Second
	for tag, done := 0, map[uint32]bool{}; len(done) < len(w.ring.Partitions); tag++ {
		p := w.partition("s", fmt.Sprint(tag))
		for first := 0; !done[p] && first < keys; first += strong.MaxSteps {
			steps := make([]step.Request, min(strong.MaxSteps, keys-first))
			for i := range steps {
				steps[i] = step.Request{Request: protocol.Request{
					Op:  protocol.OpPut,
					Key: fmt.Appendf(nil, "{%d}%d", tag, first+i),
					TTL: at - w.now,
				}}
			}
			w.atomic(steps...)
		}
		done[p] = true
	}
	w.run(at - w.now - time.Millisecond)
}

// Clients wait behind the expiries that are on their way to the members, and behind the step that drops their
// tombstones. Neither may grow with the number of partitions.
func TestKeysThatExpireTogetherLeaveRoomForClients(t *testing.T) {
	const partitions, keys = 48, 256
	w := newTaggedWorld(t, partitions)
	w.expireTogether(keys)
	for _, n := range w.nodes {
		n.hearsFor = 10 * time.Millisecond
	}
	before := w.node("a").commits()
	uncommitted, dropped := 0, 0
	w.onStep = func(n *wnode, r *step.Ready) {
		open, drops := int(n.core.Stats().Strong.Expired), 0
		for p, commit := range n.commits() {
			if w.primary(p) == n {
				open -= int(commit - before[p])
			}
		}
		for i := 0; r.Batch != nil && i < len(r.Batch.Strong); i++ {
			if r.Batch.Strong[i].Kind == strong.DropValue {
				drops++
			}
		}
		uncommitted, dropped = max(uncommitted, open), max(dropped, drops)
	}
	w.run(8 * time.Second)
	if uncommitted > 256 || dropped > strongdriver.MaxDropped+keys {
		t.Errorf("a shard had %d expiries uncommitted, and dropped %d tombstones in one step", uncommitted, dropped)
	}
	w.expect("values left", fmt.Sprint(w.liveOnDisk()), "0")
	for _, n := range w.nodes {
		for p, partition := range n.disk.strong {
			if left := len(partition.gen(partition.hard.Generation).values); left >= 256 {
				t.Errorf("%s keeps %d tombstones in partition %d", n.name, left, p)
			}
		}
	}
}

func TestPartitionsThatCannotCommitDoNotStopOtherSweeps(t *testing.T) {
	const keys = 200 // several slices
	w := newTaggedWorld(t, 3*(strongdriver.MaxSweeps+2))
	w.expireTogether(keys)
	w.fate = func(_, _ *wnode, m step.Message) fate { // only partition 0 gets entries through
		held := func(s *strong.Message) bool { return s.Partition != 0 && len(s.Entries) > 0 }
		if parcel, ok := m.(*step.StrongParcel); ok {
			parcel.Messages = slices.DeleteFunc(slices.Clone(parcel.Messages), held)
		}
		return deliver
	}
	before := w.node("a").commits()[0]
	w.run(3 * strongdriver.SweepTurn)
	w.expect("expiries committed", fmt.Sprint(w.node("a").commits()[0]-before), fmt.Sprint(keys))
}

// A primary without other members sends no heartbeats, so nothing else would step it again.
func TestALonePrimaryMakesUpForAPostponedCut(t *testing.T) {
	const partitions, keys = 16, 16 * 400
	w := newStrongWorld(t, "a", partitions)
	a := w.node("a")
	for _, op := range []protocol.Op{protocol.OpPut, protocol.OpDelete} {
		w.run(time.Second)
		for i := range keys { // one sync commits them all
			w.ask(a, w.request(op, "s", fmt.Sprint(i), "", nil))
		}
	}
	w.run(5 * time.Second)
	for p, partition := range a.disk.strong {
		if left := len(partition.gen(partition.hard.Generation).values); left >= 256 {
			t.Errorf("partition %d keeps %d tombstones", p, left)
		}
	}
}
