package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// truth is the causal ground truth of a run: every write, the versions its writer had seen, and the disks
// that hold it. It observes every step instead of trusting the contexts of requests.
type truth struct {
	w     *World
	keys  map[truthKey]*keyTruth
	order []*keyTruth
	byID  map[version.RequestID]*attempt
	vol   []map[hintKey]*version.Object // staged rows that are not on disk yet, by node
	stale map[staleKey]bool             // whether every copy of a request had an older epoch than its receiver
	older map[staleKey]bool             // the previous generation of stale
	last  *version.Object               // the last object examined
	acked [][]version.HLC               // by node and shard: greatest acked stamp (E9)
}

type truthKey struct {
	bucket hashring.BucketID
	key    string
}

// keyTruth is the ground truth for one key.
type keyTruth struct {
	truthKey
	name       string // bucket name
	conflict   hashring.Conflict
	partition  uint32
	attempts   []*attempt
	mints      map[version.Dot]*mint
	open       []*mint        // versions whose replication is still tracked
	degraded   []*mint        // versions that a machine has lost and not regained
	fixed      map[*mint]bool // versions below the purge clock that were already checked
	expires    bool
	strict     bool // all reads and writes so far were strict
	ackedSeen  version.Vector
	readSeen   version.Vector
	ackedStamp version.HLC             // the greatest
	hintHeld   map[*node]time.Duration // when each fallback last held a hint for the key
}

// attempt is one client write, including its retries.
type attempt struct {
	key      *keyTruth
	id       version.RequestID
	op       int // index in the history
	value    string
	deletes  bool
	has      bool    // it has a context
	knows    []*mint // the versions that its context covers
	mints    []*mint
	need, pw int
	owners   int  // of the key, in the ring of the node that was asked
	toAll    bool // it asked for w=all
	sloppy   bool
	waiting  int // copies that await a reply
	answered bool
	outcome  protocol.Outcome
	nothing  bool   // acked as having nothing to delete
	late     bool   // a version was minted after the reply
	forfeit  bool   // no longer guaranteed: W stores that held it were lost
	epoch    uint64 // the epoch that all nodes knew when it was sent; 0: they disagreed
	unheard  bool   // some copy got no reply
	asked    time.Duration
	ttl      time.Duration // 0: no expiry
	unsure   bool          // an earlier copy may have been applied
	seen     version.Vector
	clock    []version.HLC // truth.acked when it was sent, flattened
	after    version.HLC   // its key's ackedStamp when it was sent
}

// mint is one version (dot) minted for an attempt.
type mint struct {
	id        int
	dot       version.Dot
	hlc       version.HLC
	by        *attempt
	at        *node
	store     int     // the store that minted it
	covers    []*mint // versions that it may replace
	coveredBy []*mint // versions that may replace it
	owners    uint64  // mask of stores that have synced it, or a successor, in a record
	fallbacks uint64  // the same for hints
	lost      uint64  // mask of machines that lost their copy
	expiry    int64   // unix ms; 0: never
	born      time.Duration
	ahead     bool // stamped far ahead of the cluster time, which does not advance the store's clock (E9)
	acked     bool
	copied    bool // minted by a clone; see clone.go
	mark      int  // id of the last search that visited it
	good      int  // id of the last search that explained it
}

type staleKey struct {
	at, from int
	part     uint32
	id       uint64
	reply    step.Kind
	target   hashring.SID
}

func (t *truth) init(w *World) {
	t.w = w
	t.keys = map[truthKey]*keyTruth{}
	t.byID = map[version.RequestID]*attempt{}
	t.stale = map[staleKey]bool{}
	t.vol = make([]map[hintKey]*version.Object, w.draw.Nodes)
	t.acked = make([][]version.HLC, w.draw.Nodes)
	for i := range t.vol {
		t.vol[i] = map[hintKey]*version.Object{}
		t.acked[i] = make([]version.HLC, w.draw.Shards)
	}
}

func (t *truth) key(b *hashring.Bucket, key []byte, partition uint32) *keyTruth {
	k := truthKey{b.ID, string(key)}
	kt := t.keys[k]
	if kt == nil {
		kt = &keyTruth{truthKey: k, name: b.Name, conflict: b.Conflict, partition: partition, mints: map[version.Dot]*mint{}, strict: true}
		t.keys[k] = kt
		t.order = append(t.order, kt)
	}
	return kt
}

func (t *truth) started(n *node) { clear(t.vol[n.idx]) }

func (t *truth) died(n *node) {
	t.w.strong.died(n)
	for k, o := range t.vol[n.idx] { // order-free: a count
		if !k.target.IsZero() {
			t.w.probe.hitIf(o == nil, pHandOffCut)
			t.keys[truthKey{k.bucket, k.key}].noteHintHeld(n, t.w.now)
		}
	}
	clear(t.vol[n.idx])
}

// handedOff checks that a store may drop a hint (E3). Either the target has synced it, or all other full
// owners have and the target is marked; the latter counts as losing one copy.
func (t *truth) handedOff(s *shard, kt *keyTruth, target hashring.SID) {
	n := s.n
	t.w.probe.handedOff(n, kt.partition)
	kt.noteHintHeld(n, t.w.now)
	ring := t.w.auth.ringAt(t.w.auth.state.Version)
	successor, _ := ring.Successor(target)
	to, hint := t.w.holder(successor), t.row(n, kt, target)
	if to == nil || to.rolledBack || hint == nil {
		return // the target is lost and not yet replaced
	}
	record := t.row(to, kt, hashring.SID{})
	t.w.probe.hitIf(record != nil && isTombstone(hint) && !isTombstone(record), pHintAfterRecreate)
	onDisk := to.ownDisk().parts[kt.partition].records[recordKey{kt.bucket, kt.key}]
	_, building := ring.Building(kt.partition, successor) // it may have become an owner while the hint was in flight to the owners
	switch {
	case t.w.auth.has(kt.partition, onDisk, hint):
		t.w.probe.hitIf(onDisk == nil || !onDisk.Context.Dominates(hint.Context), pHintAfterPurge)
	case s.marks(kt.partition, target) && t.keptByOthers(n, kt, successor, hint):
		t.w.probe.hit(pHintDropped)
		t.lostRow(n, kt, hint)
	case successor != target && t.lostWith(kt, to, hint): // the target had it before it was lost
	case (successor != target || building || !t.owns(ring, kt, successor)) && t.ownersHave(kt, ring, hint),
		!t.owns(n.ring, kt, successor) && t.ownersHave(kt, n.ring, hint): // the holder does not know that the target is an owner again
		t.w.probe.hit(pOrphanMerged)
	default:
		t.w.violate(t.wrong(kt, "hints", "E3", "%s drops its hint %v for %s, which has %v on disk", n.name, hint.Context, to.name, onDisk))
	}
}

// owns reports whether a store has a place for the key. The destination of a move does not.
func (t *truth) owns(ring *hashring.Ring, kt *keyTruth, sid hashring.SID) bool {
	b, ok := ring.BucketByID(kt.bucket)
	return ok && slices.Contains(ring.Partitions[kt.partition].Replicas[:ring.Counted(b, kt.partition)], sid)
}

// keptByOthers reports whether every full owner in n's ring, except but, has the hint on disk.
func (t *truth) keptByOthers(n *node, kt *keyTruth, but hashring.SID, hint *version.Object) bool {
	bucket, ok := n.ring.BucketByID(kt.bucket)
	if !ok {
		return true
	}
	others := 0
	for _, s := range n.ring.Filled(kt.partition, n.ring.Counted(bucket, kt.partition)) {
		if o := t.w.holder(s); s != but && o != nil && !o.rolledBack {
			others++
			if !t.w.auth.has(kt.partition, o.ownDisk().parts[kt.partition].records[recordKey{kt.bucket, kt.key}], hint) {
				return false
			}
		}
	}
	return others > 0
}

// noteHintHeld records when n last held a hint for the key.
func (kt *keyTruth) noteHintHeld(n *node, now time.Duration) {
	if kt.hintHeld == nil {
		kt.hintHeld = map[*node]time.Duration{}
	}
	kt.hintHeld[n] = now
}

// stepped checks what a step staged and sent. Any unknown dot was minted in this step.
func (t *truth) stepped(s *shard, r *step.Ready) {
	vol := t.vol[s.n.idx]
	if b := r.Batch; b != nil {
		for i := range b.Counters {
			c := &b.Counters[i]
			s.lines[c.Partition] = c.Counters.Hints
			t.w.probe.hitIf(slices.ContainsFunc(c.Counters.Hints, func(l antientropy.HintLine) bool { return l.Dirty != 0 }), pMarked)
		}
		for i := range b.Records {
			w := &b.Records[i]
			if ct := t.w.counters.keys[truthKey{w.Bucket, string(w.Key)}]; ct != nil {
				ct.staged(t.w, s.n, w.Object)
			}
			if kt := t.keys[truthKey{w.Bucket, string(w.Key)}]; kt != nil {
				if t.w.logging() {
					t.w.note("%s stages %s/%s: %v", s.n.name, kt.name, kt.key, w.Object)
				}
				t.look(s, kt, w.Object, true)
				t.checkResurrection(s.n, kt, w.Object)
				t.dropped(s.n, kt, w.Object)
				vol[hintKey{bucket: w.Bucket, key: kt.key}] = w.Object
			}
		}
		for i := range b.Hints {
			w := &b.Hints[i]
			if kt := t.keys[truthKey{w.Bucket, string(w.Key)}]; kt != nil {
				t.look(s, kt, w.Object, false)
				if w.Object == nil {
					t.lookUnkept(s, r, kt, b.Hints[i+1:])
					t.handedOff(s, kt, w.Target)
				} else if old := t.row(s.n, kt, w.Target); old != nil && !w.Object.Context.Dominates(old.Context) {
					t.w.violate(t.wrong(kt, "hints", "2.3", "%s replaces the hint %v with %v, which does not cover it",
						s.n.name, old, w.Object))
				}
				vol[hintKey{w.Bucket, w.Target, kt.key}] = w.Object
			}
		}
	}
	t.lookMessages(s, r, func(*keyTruth, *version.Object) bool { return true })
}

// lookUnkept precedes the drop of a hint, from which a fallback without room for its own hint may have minted. It leaves out
// what the step's later hints keep: one of those may replace another, which only their order shows.
func (t *truth) lookUnkept(s *shard, r *step.Ready, of *keyTruth, later []step.HintWrite) {
	t.lookMessages(s, r, func(kt *keyTruth, sent *version.Object) bool {
		return kt == of && !slices.ContainsFunc(later, func(w step.HintWrite) bool {
			sameKey := w.Bucket == kt.bucket && string(w.Key) == kt.key
			return sameKey && w.Object != nil && w.Object.Context.Dominates(sent.Context)
		})
	})
}

// lookMessages looks at the objects that a step sent, if they are wanted.
func (t *truth) lookMessages(s *shard, r *step.Ready, wanted func(*keyTruth, *version.Object) bool) {
	for i := range r.Now {
		t.lookMessage(s, r.Now[i].Message, wanted)
	}
	for i := range r.AfterSync {
		t.lookMessage(s, r.AfterSync[i].Out.Message, wanted)
	}
}

func (t *truth) lookMessage(s *shard, m step.Message, wanted func(*keyTruth, *version.Object) bool) {
	var key []byte
	switch m := m.(type) {
	case *step.Write:
		key = m.Key
	case *step.Hint:
		key = m.Key
	default:
		return
	}
	o := step.ObjectOf(m)
	if o == nil || o == t.last {
		return
	}
	if kt := t.keys[truthKey{step.BucketOf(m), string(key)}]; kt != nil && wanted(kt, o) {
		t.look(s, kt, o, m.Kind() == step.MsgWrite)
	}
}

func (t *truth) look(s *shard, kt *keyTruth, o *version.Object, owner bool) {
	t.last = o
	if o == nil {
		return
	}
	for i := range o.Siblings {
		if sib := &o.Siblings[i]; kt.mints[sib.Dot] == nil {
			t.minted(s, kt, o, sib, owner)
		}
	}
}

func (t *truth) minted(s *shard, kt *keyTruth, o *version.Object, sib *version.Sibling, owner bool) {
	w, n := t.w, s.n
	a := t.byID[sib.Request]
	if a == nil || a.key != kt {
		w.violate(Violation{
			Check:  "truth",
			Kind:   "PHANTOM",
			Bucket: kt.name,
			Key:    kt.key,
			Detail: fmt.Sprintf("%s holds %v, which no client wrote", n.name, sib.Dot),
		})
		a = &attempt{key: kt, op: -1}
	}
	m := &mint{
		id:     w.load.ids(),
		born:   w.now,
		ahead:  sib.HLC.MS()-n.clusterTime().LatestMS > step.MaxSkew.Milliseconds(),
		expiry: sib.ExpiryMS,
		dot:    sib.Dot,
		hlc:    sib.HLC,
		by:     a,
		at:     n,
		store:  n.store,
		copied: n.original != nil,
		covers: a.knows,
	}
	// Exclude versions that arrived later in the same step: the object does not cover them.
	held := slices.DeleteFunc(t.holding(n, kt, owner), func(old *mint) bool { return !o.Context.Covers(old.dot) })
	if kt.conflict == hashring.LWW && owner {
		t.skewed(n, kt, held, a)
	}
	switch {
	case a.has:
	case !a.deletes:
		m.covers = held
	default: // a delete without a context reads first, so it may replace versions from any store
		read := t.anywhere(kt)
		for _, earlier := range a.mints { // an earlier copy of this delete has removed what it read from one store
			read = append(read, earlier.covers...)
		}
		for _, c := range read {
			if o.Context.Covers(c.dot) && !holds(o, c.dot) && !slices.Contains(m.covers, c) {
				m.covers = append(m.covers, c)
			}
		}
	}
	for _, c := range m.covers {
		c.coveredBy = append(c.coveredBy, m)
	}
	kt.mints[sib.Dot] = m
	kt.open = append(kt.open, m)
	a.mints = append(a.mints, m)
	w.probe.minted(w, a, m, o, owner)
	if len(a.mints) > 1 && slices.ContainsFunc(held, func(old *mint) bool { return old.by == a }) {
		w.violate(t.wrong(kt, "requests", "E16", "%s mints %s again as %v, although it already holds that write",
			n.name, a.value, m.dot).by(a.op))
	}
	if len(a.clock) > 0 && !m.copied && !n.rolledBack && n.eng.since <= a.asked { // a rolled back image has an old clock bound
		if was := a.clock[n.idx*w.draw.Shards+s.idx]; sib.HLC <= was {
			w.violate(t.wrong(kt, "clock", "HLC_BACK", "%s stamps a write with %d, but had acked one with %d before this one was sent",
				n.name, sib.HLC, was).by(a.op))
		}
	}
	t.stampedInOrder(n, kt, m)
	if sib.ExpiryMS != 0 && w.logging() {
		w.note("%s: %v expires at %d", n.name, sib.Dot, sib.ExpiryMS)
	}
	if a.answered && a.outcome == protocol.NotApplied {
		w.violate(t.wrong(kt, "outcome", "NOT_APPLIED_YET_DONE", "%s returned not_applied but was then minted as %v",
			a.value, m.dot).by(a.op))
	}
	if a.answered && a.outcome == protocol.Applied {
		t.mintedLate(n, kt, a, m)
	}
}

// mintedLate checks a version minted after its write was acked (E16). That is legal only if the client
// sent another copy that is unanswered, or the machine was suspended: a forward does not age while the
// clock is stopped.
func (t *truth) mintedLate(n *node, kt *keyTruth, a *attempt, m *mint) {
	t.w.probe.hit(pMintedAfterAck)
	a.late = true
	if a.waiting == 0 && !a.unheard && n.clock.resumedAt < a.asked {
		t.w.violate(t.wrong(kt, "requests", "E16", "%s mints %s as %v after its client was answered", n.name, a.value, m.dot).by(a.op))
	}
}

func holds(o *version.Object, d version.Dot) bool {
	for i := range o.Siblings {
		if o.Siblings[i].Dot == d {
			return true
		}
	}
	return false
}
