package leader

import (
	"testing"
	"time"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
)

// A new leader uses the recorded silence once it has itself missed the store for a while.
func TestSilenceOutlivesALeader(t *testing.T) {
	const minute, hour = time.Minute, time.Hour
	sid, now := hashring.SID{1}, time.Now()
	cfg := &Config{
		ReplaceAfter: 15 * minute,
		Times:        Times{Silence: minute},
		ClusterMS:    func() int64 { return 1000 * minute.Milliseconds() },
	}
	ago := func(d time.Duration) int64 { return cfg.ClusterMS() - d.Milliseconds() }
	for name, c := range map[string]struct {
		term, dead time.Duration // ages of the term and of what gossip found; 0: it lives
		said, says int64         // by the ring, before and after
		gone       bool
	}{
		"lives":                          {hour, 0, 0, 0, false},
		"is back":                        {hour, 0, ago(20 * minute), 0, false},
		"just fallen silent":             {hour, minute / 2, 0, 0, false},
		"silent for a while":             {hour, 2 * minute, 0, ago(2 * minute), false},
		"silent for long":                {hour, 20 * minute, ago(20 * minute), ago(20 * minute), true},
		"silent for long, a new leader":  {minute / 2, 20 * minute, ago(20 * minute), ago(20 * minute), true},
		"a new leader that did not note": {minute / 2, 20 * minute, 0, ago(20 * minute), false}, // it will be once the ring says so
		"a new leader that just began":   {minute / 2, minute / 2, ago(20 * minute), ago(20 * minute), false},
		"noted by a clock far ahead":     {hour, 2 * minute, ago(-hour), ago(2 * minute), false},
	} {
		m := gossip.Member{Meta: gossip.Meta{SID: sid}, State: gossip.Dead, Since: now.Add(-c.dead)}
		if c.dead == 0 {
			m.State = gossip.Alive
		}
		view := gossip.NewView(hashring.SID{9}, []gossip.Member{m})
		term := &term{cfg: cfg, began: now.Add(-c.term), alive: map[hashring.SID]time.Time{}}
		if c.term > c.dead {
			term.alive[sid] = now.Add(-c.dead)
		}
		st := &hashring.State{Stores: []hashring.Store{{SID: sid, State: hashring.StoreUp, SilentMS: c.said}}}
		if got := silentSince(c.said, term.silent(view, sid), term.silenceAfter(), cfg.ClusterMS()); (got-c.says)/1000 != 0 {
			t.Errorf("%s: the ring is to say %d s ago", name, (ago(0)-got)/1000)
		}
		if got := term.gone(view, st, sid); got != c.gone {
			t.Errorf("%s: gone returned %v, want %v", name, got, c.gone)
		}
	}
}
