package sim

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/strong"
)

// strongTruth is the ground truth for strong partitions. It observes what every store stages and
// reconstructs the committed log.
type strongTruth struct {
	w      *World
	bucket hashring.BucketID // 0: there is no strong bucket
	parts  map[uint32]*strongPart
	tries  map[string]*strongTry // writes by the name of their value
	byID   map[strong.RequestID]*strongTry
	names  map[versionOf]string // names of the values that clients have seen
	// drifted lists the injected drifts in order.
	drifted []*drift
}

// versionOf qualifies a version with its key, since versions repeat across partitions.
type versionOf struct {
	key string
	strong.Version
}

// strongPart is the ground truth for one partition.
type strongPart struct {
	created  map[strong.Position]*strong.Entry
	log      []*strong.Entry            // committed, from index 1
	effects  map[string][]*strong.Entry // committed effects, by key
	writers  map[string]*strongTry      // the write behind each key's newest effect, if a client made it
	requests map[strong.RequestID]uint64
	refused  map[strong.RequestID]bool // batches that a client was told are not applied
	views    map[*node]*strongView
	configs  map[uint64]*strongConfig // by epoch
	epoch    uint64                   // the latest epoch
	alone    bool                     // some set has had only one store
	lost     map[hashring.SID]uint64  // last durable index of each store that was lost or has left
}

// strongConfig is a configuration that was committed.
type strongConfig struct {
	*hashring.StrongConfig
	primary hashring.SID
}

// strongView is a running process's log, including staged entries.
type strongView struct {
	entries map[uint64]*strong.Entry
	hard    strong.Hard
	seen    uint64 // highest committed index checked so far
}

func (t *strongTruth) init(w *World) {
	t.w = w
	t.parts = map[uint32]*strongPart{}
	t.tries = map[string]*strongTry{}
	t.byID = map[strong.RequestID]*strongTry{}
	t.names = map[versionOf]string{}
}

func (t *strongTruth) part(p uint32) *strongPart {
	s := t.parts[p]
	if s == nil {
		s = &strongPart{
			created:  map[strong.Position]*strong.Entry{},
			effects:  map[string][]*strong.Entry{},
			requests: map[strong.RequestID]uint64{},
			refused:  map[strong.RequestID]bool{},
			writers:  map[string]*strongTry{},
			views:    map[*node]*strongView{},
			configs:  map[uint64]*strongConfig{},
			lost:     map[hashring.SID]uint64{},
		}
		t.parts[p] = s
	}
	return s
}

// published records and checks each new configuration (S1).
func (t *strongTruth) published(s *hashring.State) {
	for p := range s.Partitions {
		c := s.Partitions[p].Strong
		if c == nil {
			continue
		}
		sp := t.part(uint32(p))
		old := sp.configs[c.Epoch]
		switch {
		case old != nil && old.StrongConfig == c:
		case c.Epoch < sp.epoch:
			t.wrong(uint32(p), "S1", "the ring went back to epoch %d from %d", c.Epoch, sp.epoch)
		case old == nil:
			sp.epoch = c.Epoch
			sp.alone = sp.alone || slices.ContainsFunc(c.Sets, func(set []hashring.SID) bool { return len(set) == 1 })
			sp.configs[c.Epoch] = &strongConfig{c, s.Partitions[p].Primary}
		case old.primary != s.Partitions[p].Primary || !slices.EqualFunc(old.Sets, c.Sets, slices.Equal):
			t.wrong(uint32(p), "S1", "epoch %d has two configurations: the first had primary %s, the second is %s",
				c.Epoch, t.w.name(old.primary), t.w.auth.formatConfig(uint32(p)))
		default:
			old.StrongConfig = c
		}
	}
}

func (t *strongTruth) wrong(p uint32, rule, format string, args ...any) {
	t.w.violate(Violation{Check: "strong", Kind: rule, Detail: fmt.Sprintf("p%d: ", p) + fmt.Sprintf(format, args...)})
}

// view returns n's view of partition p, initializing it from disk.
func (t *strongTruth) view(n *node, p uint32) *strongView {
	sp := t.part(p)
	v := sp.views[n]
	if v == nil {
		v = &strongView{entries: map[uint64]*strong.Entry{}}
		if r := n.eng.parts[p].strong; r != nil {
			v.entries, v.hard = maps.Clone(r.entries), r.hard
		}
		v.seen = v.hard.Base.Index
		sp.views[n] = v
	}
	return v
}

// died forgets what a process had staged.
func (t *strongTruth) died(n *node) {
	for _, sp := range t.parts { // order-free: entries are independent
		delete(sp.views, n)
	}
}

// lostStore records the log length of a lost store, whose earlier acks remain valid.
func (t *strongTruth) lostStore(n *node, e *engine) {
	for p := range e.parts {
		if r := e.parts[p].strong; r != nil {
			sp := t.part(uint32(p))
			sp.lost[n.sid] = max(sp.lost[n.sid], r.lastIndex())
		}
	}
}

func (r *strongRows) lastIndex() uint64 {
	i := r.hard.Base.Index
	for r.entries[i+1] != nil {
		i++
	}
	return i
}

// stepped checks what a step staged for strong partitions. It must run before the batch reaches the
// engine, so that new views start from the previous state.
func (t *strongTruth) stepped(n *node, c *core.Core, b *step.Batch) {
	if b == nil {
		b = &step.Batch{}
	}
	for from := 0; from < len(b.Strong); {
		p, to := b.Strong[from].Partition, from+1
		for to < len(b.Strong) && b.Strong[to].Partition == p {
			to++
		}
		t.staged(n, p, b.Strong[from:to])
		from = to
	}
	c.StrongCommits(func(p uint32, commit uint64) {
		if v := t.view(n, p); commit > v.hard.Commit { // the commit index may be written lazily
			v.hard.Commit = commit
			t.committed(n, p, v)
		}
	})
}

func (t *strongTruth) staged(n *node, p uint32, list []step.StrongWrite) {
	v := t.view(n, p)
	generation := v.hard.Generation
	hard, had := false, uint64(0)
	for i := range list {
		switch w := &list[i].Write; w.Kind {
		case strong.PutEntry:
			t.create(n, p, w.Entry)
			c := t.part(p).configs[w.Entry.Epoch]
			leads := c != nil && c.primary == n.sid && v.hard.Promised == w.Entry.Epoch
			newBarrier := w.Entry.Kind == strong.Barrier && v.entries[w.Entry.Index] == nil
			if leads && newBarrier && v.hard.Diverged {
				t.wrong(p, "D5", "%s leads epoch %d although its values have diverged", n.name, w.Entry.Epoch)
			}
			v.entries[w.Entry.Index] = w.Entry
		case strong.CutTail:
			if w.Index <= v.hard.Commit && w.Index > v.hard.Base.Index && v.entries[w.Index] != nil {
				t.installs(n, p, w.Index, v, list)
			}
			for i := range v.entries { // order-free: the greatest
				had = max(had, i)
			}
			maps.DeleteFunc(v.entries, func(i uint64, _ *strong.Entry) bool { return i >= w.Index }) // order-free: entries are independent
		case strong.PutHard:
			if w.Hard.Promised < v.hard.Promised {
				t.wrong(p, "S2", "%s promises %d after %d", n.name, w.Hard.Promised, v.hard.Promised)
			}
			if w.Hard.Diverged && !v.hard.Diverged {
				t.driftDetected(n, p)
				if !t.damageInjected() {
					t.wrong(p, "D5", "%s reports diverged values, but no damage was injected", n.name)
				}
			}
			if w.Hard.Generation != v.hard.Generation {
				t.w.probe.hit(pSnapshot)
				v.seen = w.Hard.Base.Index // the snapshot replaces its log
			}
			// the store leaves and drops its log
			dropsLog := w.Hard.Applied < v.hard.Applied || w.Hard.Applied == 0 && cutsTail(list)
			if r := n.eng.parts[p].strong; r != nil && dropsLog {
				sp := t.part(p)
				sp.lost[n.sid] = max(sp.lost[n.sid], r.lastIndex(), had) // include entries that are still being synced
			}
			v.hard, hard = w.Hard, true
		}
	}
	if hard {
		t.committed(n, p, v)
	}
	if v.hard.Generation == generation {
		t.checkNoValueAhead(n, p, &v.hard, list)
	}
	for i := range list { // last, because this step may have committed the entries it removes
		if w := &list[i].Write; w.Kind == strong.CutHead {
			maps.DeleteFunc(v.entries, func(i uint64, _ *strong.Entry) bool { return i <= w.Index }) // order-free: entries are independent
			t.w.probe.hit(pLogCut)
		}
	}
}

// checkNoValueAhead checks that values are written together with their applied index. Otherwise a read at that index could
// return a later value after a crash.
func (t *strongTruth) checkNoValueAhead(n *node, p uint32, hard *strong.Hard, list []step.StrongWrite) {
	for i := range list {
		w := &list[i].Write
		isCurrentValue := w.Kind == strong.PutValue && w.Generation == hard.Generation
		if isCurrentValue && w.Row.Value.Version.Index > hard.Applied {
			t.wrong(p, "S12", "%s writes the value of entry %d with the applied index %d", n.name, w.Row.Value.Version.Index, hard.Applied)
		}
	}
}

func (t *strongTruth) damageInjected() bool {
	return t.w.probe.n[pValueRot]+t.w.probe.n[pStrongDamage]+t.w.probe.n[pDrifted] > 0
}

// sent checks a store's messages. A snapshot with a wrong sum is merely sent again, which would hide a bug in the copying.
func (t *strongTruth) sent(n *node, m step.Message) {
	for _, sm := range step.StrongOf(m) {
		if sm.Kind == strong.MsgSnapshotAck && sm.Differs && !t.damageInjected() {
			t.wrong(m.Head().Partition, "D5", "%s has received a snapshot with a wrong sum, but no damage was injected", n.name)
		}
	}
}

func cutsTail(list []step.StrongWrite) bool {
	return slices.ContainsFunc(list, func(w step.StrongWrite) bool { return w.Kind == strong.CutTail })
}

// installs checks a truncation of committed entries. Only a store that installs a snapshot or leaves the
// partition may do that (S8).
func (t *strongTruth) installs(n *node, p uint32, index uint64, v *strongView, list []step.StrongWrite) {
	for i := range list {
		w := &list[i].Write
		if w.Kind != strong.PutHard {
			continue
		}
		dropsLog := w.Hard.Commit < index && w.Hard.Base.Index == 0
		if w.Hard.Generation != v.hard.Generation || w.Hard.Base.Index >= index || dropsLog {
			return
		}
	}
	t.wrong(p, "S8", "%s truncates from index %d, but its commit index is %d", n.name, index, v.hard.Commit)
}

// create checks that no two different entries share a position (S3).
func (t *strongTruth) create(n *node, p uint32, e *strong.Entry) {
	sp := t.part(p)
	old := sp.created[e.At()]
	switch {
	case old == nil:
		sp.created[e.At()] = e
	case old != e && !sameEntry(old, e):
		t.wrong(p, "S3", "%s has %v, but %v was already created at that position", n.name, e, old)
	}
}

func sameEntry(a, b *strong.Entry) bool {
	sameKey := a.Bucket == b.Bucket && bytes.Equal(a.Key, b.Key)
	sameParts := (a.Value == nil) == (b.Value == nil) && (a.Done == nil) == (b.Done == nil)
	if a.At() != b.At() || a.Kind != b.Kind || !sameKey || !sameParts {
		return false
	}
	if a.Done != nil && *a.Done != *b.Done || !slices.EqualFunc(a.More, b.More, sameChange) {
		return false
	}
	return a.Value == nil || sameValue(a.Value, b.Value)
}

func sameChange(a, b strong.Change) bool {
	return bytes.Equal(a.Key, b.Key) && sameValue(a.Value, b.Value)
}

func sameValue(a, b *strong.Value) bool {
	if !a.Live() || !b.Live() {
		return a.Live() == b.Live()
	}
	return a.Version == b.Version && a.Counter == b.Counter && a.ExpiryMS == b.ExpiryMS && bytes.Equal(a.Data, b.Data)
}

// committed checks a store's committed entries against the committed log.
func (t *strongTruth) committed(n *node, p uint32, v *strongView) {
	sp := t.part(p)
	for ; v.seen < v.hard.Commit; v.seen++ {
		i := v.seen + 1
		e := v.entries[i]
		switch {
		case e == nil && i <= v.hard.Base.Index: // compacted before this process started
			v.seen = v.hard.Base.Index - 1
		case e == nil:
			t.wrong(p, "S9", "%s considers entry %d committed but does not have it", n.name, i)
			v.seen = v.hard.Commit
			return
		case int(i) <= len(sp.log):
			if old := sp.log[i-1]; old != e && !sameEntry(old, e) {
				t.wrong(p, "S5", "%s committed %v, but %v was already committed there", n.name, e, old)
			}
		case int(i) == len(sp.log)+1:
			t.commit(n, p, sp, v, e)
		default:
			t.wrong(p, "S5", "%s committed %v, but no store has committed entry %d", n.name, e, len(sp.log)+1)
			return
		}
	}
}

func (t *strongTruth) commit(n *node, p uint32, sp *strongPart, v *strongView, e *strong.Entry) {
	t.logTime(p, sp, e)
	sp.log = append(sp.log, e)
	if e.Kind == strong.Barrier {
		t.w.probe.hitIf(len(sp.log) > 1, pFailover)
	}
	if t.w.logging() {
		t.w.note("%s: p%d commits %v", n.name, p, e)
	}
	if !t.onMajority(p, e.At()) {
		t.wrong(p, "S5", "%s considers %v committed, but no configuration has it on a majority of the disks of each set", n.name, e)
	}
	if e.Kind != strong.Effect {
		return
	}
	t.w.probe.hitIf(e.Epoch < v.hard.Promised && e.Epoch < sp.epoch, pOldEntry)
	sp.effects[string(e.Key)] = append(sp.effects[string(e.Key)], e)
	for _, c := range e.More {
		part := *e
		part.Key, part.Value = c.Key, c.Value
		sp.effects[string(c.Key)] = append(sp.effects[string(c.Key)], &part)
	}
	t.checkBank(p, sp, e)
	try := t.tries[valueName(e.Value.Data)]
	if e.Done != nil {
		id := t.clientID(e.Done)
		if old := sp.requests[id]; old != 0 {
			t.wrong(p, "S12", "request %v took effect at %d and %d", id, old, e.Index)
		}
		sp.requests[id] = e.Index
		try = t.byID[id]
	}
	t.expiry(p, sp, e, try)
	if try != nil && !e.Value.Counter && try.at != (strong.Position{}) && try.at != e.At() {
		t.wrong(p, "S12", "%s took effect at %v and %v", try.name, try.at, e.At())
	}
	if try != nil {
		try.at = e.At()
		if try.refusedAll() {
			t.w.violate(t.about(try, "S14", "it returned %v but took effect at %v", try.code, e.At()))
		}
	}
}

// onMajority reports whether some configuration of the entry's epoch or later has the entry on a majority
// of the disks of each set.
func (t *strongTruth) onMajority(p uint32, at strong.Position) bool {
	sp := t.part(p)
	for epoch, c := range sp.configs { // order-free: any of them
		if epoch >= at.Epoch && t.durableIn(p, c.StrongConfig, at) {
			return true
		}
	}
	return false
}

func (t *strongTruth) durableIn(p uint32, c *hashring.StrongConfig, at strong.Position) bool {
	for _, set := range c.Sets {
		n := 0
		for _, sid := range set {
			if t.onDisk(p, sid, at) {
				n++
			}
		}
		if n < hashring.Majority(len(set)) {
			return false
		}
	}
	return true
}

// onDisk reports whether a store has an entry or its effect on disk, or had it when it was lost.
func (t *strongTruth) onDisk(p uint32, sid hashring.SID, at strong.Position) bool {
	n := t.w.holder(sid)
	if n == nil || t.part(p).lost[sid] >= at.Index {
		return t.part(p).lost[sid] >= at.Index
	}
	r := n.ownDisk().parts[p].strong
	if r == nil {
		return false
	}
	e := r.entries[at.Index]
	inLog := e != nil && e.Epoch == at.Epoch
	appliedAndCut := r.hard.Applied >= at.Index && r.hard.Base.Index >= at.Index
	return inLog || appliedAndCut
}

// valueAt returns the key's value after the log is applied up to index.
func (sp *strongPart) valueAt(key string, index uint64) *strong.Value {
	list := sp.effects[key]
	for i := len(list) - 1; i >= 0; i-- {
		if list[i].Index <= index {
			return list[i].Value
		}
	}
	return nil
}

// clientID returns the request id of a completion record as the client sent it.
func (t *strongTruth) clientID(c *strong.Completion) strong.RequestID { return c.ID.In(t.bucket) }
