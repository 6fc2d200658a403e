package sim

import (
	"bytes"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// Silent divergence (D5): one store's applied value of a strong key differs from the log, although all
// checksums match. Reads may return the wrong value until the store or its peers detect it. After that no
// read may return it, and it must eventually be repaired.

// drift is one silently diverged value.
type drift struct {
	n     *node
	eng   *engine // the affected store; its replacement is unaffected
	p     uint32
	key   recordKey
	wrong *strong.Value // the stored value; nil: missing
	sums  bool          // the store's running sum matches the wrong value
	began time.Duration
	found time.Duration // when the store marked itself as diverged; 0: not yet
}

// driftRest is how long a key must be unused before it may drift, so that workloads never act on the wrong
// value.
const driftRest = 20 * time.Second

// driftWatch is the longest interval between reads of a drifted key.
const driftWatch = 3 * time.Second

// driftEvery is the minimum interval between drifts. While one is live, no store may be lost or otherwise
// damaged, so that its peers can repair it.
const driftEvery = 3 * time.Minute

// longLog is a log length at which no member needs a snapshot during a drift. A store whose sum matches
// its wrong values must not be the source of a snapshot, or the wrong values would outvote the right ones
// (docs/design/2026-11-22-strong-log.md).
const longLog = 1000

// live reports whether the wrong value is still stored.
func (d *drift) live() bool {
	if d == nil || d.n.ownDisk() != d.eng {
		return false
	}
	now, there := d.eng.parts[d.p].strong.values()[d.key]
	if there != (d.wrong != nil) {
		return false
	}
	return !there || now == d.wrong
}

// drifts changes one value at n that is correct at all members. Several wrong copies could outvote the
// correct ones.
func (t *strongTruth) drifts(n *node, r *rand.Rand) {
	w := t.w
	tooSoon := len(t.drifted) > 0 && w.now < t.drifted[len(t.drifted)-1].began+driftEvery
	if !n.running() || !w.canLose(n) || tooSoon {
		return
	}
	p := uint32(r.IntN(w.draw.Partitions))
	rows, key := n.eng.parts[p].strong, t.coldKey(p, r)
	if rows == nil || key == "" || !t.agreed(p, n, key) {
		return
	}
	d := &drift{n: n, eng: n.eng, p: p, key: recordKey{t.bucket, key}, began: w.now}
	d.wrong = t.otherValue(p, key, r)
	if sameValue(d.wrong, t.part(p).valueAt(key, rows.hard.Applied)) {
		return
	}
	d.sums = r.IntN(3) == 0 && w.draw.Strong.LogEntries > longLog
	if d.sums { // as after a lost disk write
		n.kill(true)
		w.do(between(r, 10*time.Millisecond, time.Second), n.start)
	}
	w.note("%s: %q of strong p%d silently becomes %s", n.name, key, p, formatValue(d.wrong))
	w.probe.hit(pDrifted)
	values := rows.values()
	if d.sums {
		rows.hard.Sum += strong.SumOf(t.bucket, []byte(key), d.wrong) - strong.SumOf(t.bucket, []byte(key), values[d.key])
	}
	delete(values, d.key)
	if d.wrong != nil {
		values[d.key] = d.wrong
	}
	t.drifted, n.eng.drift = append(t.drifted, d), d
	t.watch(d, r)
}

// coldKey returns a random key that the workloads no longer use, or "" if there is none.
func (t *strongTruth) coldKey(p uint32, r *rand.Rand) string {
	var keys []string
	for key, list := range t.part(p).effects { // order-free: sorted below
		if len(key) > 1 && list[len(list)-1].Value.Live() {
			at, _, _ := strings.Cut(key[1:], ".")
			if n, err := strconv.Atoi(at); err == nil && time.Duration(n+1)*era+driftRest < t.w.now {
				keys = append(keys, key)
			}
		}
	}
	if len(keys) == 0 {
		return ""
	}
	slices.Sort(keys)
	return keys[r.IntN(len(keys))]
}

// agreed reports whether n is one of at least three members, all of which are healthy and have the key's
// committed value on disk.
func (t *strongTruth) agreed(p uint32, n *node, key string) bool {
	c := t.w.auth.state.Partitions[p].Strong
	if c == nil || len(c.Sets) != 1 || len(c.Sets[0]) < 3 || len(c.Learners) > 0 || !c.IsMember(n.sid) {
		return false
	}
	sp := t.part(p)
	for _, sid := range c.Sets[0] {
		m := t.w.holder(sid)
		if m == nil || m.eng.parts[p].strong == nil {
			return false
		}
		rows := m.eng.parts[p].strong
		if rows.hard.Diverged || !sameValue(rows.values()[recordKey{t.bucket, key}], sp.valueAt(key, uint64(len(sp.log)))) {
			return false
		}
	}
	return true
}

// otherValue returns a wrong value for the key: an earlier one, nil, or the current one with a flipped bit
// and a matching checksum.
func (t *strongTruth) otherValue(p uint32, key string, r *rand.Rand) *strong.Value {
	list := t.part(p).effects[key]
	switch k := r.IntN(4); {
	case k == 0:
		return nil
	case k < 3 && len(list) > 1:
		old := *list[r.IntN(len(list)-1)].Value
		return &old
	}
	v := *list[len(list)-1].Value
	v.Data = bytes.Clone(v.Data)
	if len(v.Data) > 0 {
		v.Data[r.IntN(len(v.Data))] ^= 1
	}
	v.Sum = crc32.Checksum(v.Data, castagnoli)
	return &v
}

// watch reads the key periodically, at random nodes and levels, until it is repaired.
func (t *strongTruth) watch(d *drift, r *rand.Rand) {
	w := t.w
	w.do(between(r, driftWatch/8, driftWatch), func() {
		if !d.live() || w.load.stopped {
			return
		}
		n := d.n
		if r.IntN(2) == 0 {
			n = w.nodes[r.IntN(len(w.nodes))]
		}
		levels := []protocol.Level{protocol.LevelLeader, protocol.LevelQuorum, protocol.LevelReplica, protocol.LevelStale}
		w.load.ask(w, n, &client{id: len(w.load.clients) + 1, tokens: map[*keyTruth]*token{}},
			&step.Request{
				Request: protocol.Request{
					Op:      protocol.OpGet,
					Bucket:  strongBucket,
					Key:     []byte(d.key.key),
					Timeout: between(r, 200*time.Millisecond, 4*time.Second),
				},
				Level: levels[r.IntN(len(levels))],
			}, nil)
		t.watch(d, r)
	})
}

// excused reports whether a read may return v: v is a drifted value, the drift was undetected when the
// read began, and the affected store may have served the read.
func (t *strongTruth) excused(c *call, v *strong.Value) bool {
	s := c.strong
	for _, d := range t.drifted {
		foundBefore := d.found > 0 && d.found < c.began
		if s.partition != d.p || s.key != d.key.key || foundBefore || !sameValue(v, d.wrong) {
			continue
		}
		led := t.part(d.p).configs[s.epoch] // a leader read within one epoch is served by that epoch's primary
		if s.level != protocol.LevelLeader || led == nil || led.primary == d.n.sid || s.epoch != t.part(d.p).epoch {
			return true
		}
	}
	return false
}

// hiddenDrift reports whether a store has wrong values and a sum that matches them.
func (t *strongTruth) hiddenDrift(p uint32) bool {
	return slices.ContainsFunc(t.drifted, func(d *drift) bool { return d.p == p && d.sums && d.live() })
}

// driftDetected records that n has marked its values as diverged.
func (t *strongTruth) driftDetected(n *node, p uint32) {
	for _, d := range t.drifted {
		if d.n == n && d.p == p && d.found == 0 && d.live() {
			d.found = t.w.now
			t.w.probe.hit(pDriftFound)
		}
	}
}
