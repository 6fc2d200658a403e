package leader

import (
	"context"
	"errors"
	"time"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
)

// The ring records since when each store has been silent, so that the time survives leader changes and
// restarts.

// silent returns how long this node has not heard from a store, or 0 if it is alive. Gossip supplies the
// time before this term.
func (t *term) silent(v *gossip.View, sid hashring.SID) time.Duration {
	since, ok := t.alive[sid]
	if !ok {
		since = t.began
	}
	switch m, known := v.Member(sid); {
	case known && m.State == gossip.Alive:
		return 0
	case known && !ok && m.Since.Before(since):
		since = m.Since
	}
	return max(time.Since(since), 1)
}

// silenceAfter returns how long a store must be silent before the ring records it: longer than most
// restarts, but only a fraction of ReplaceAfter.
func (t *term) silenceAfter() time.Duration {
	if t.cfg.ReplaceAfter > 0 {
		return min(t.cfg.Times.Silence, t.cfg.ReplaceAfter/4)
	}
	return t.cfg.Times.Silence
}

// recordSilences updates the stores' silence times in the ring.
func (t *term) recordSilences(ctx context.Context, st *hashring.State) (err error) {
	view := t.cfg.View()
	nowMS := t.cfg.ClusterMS()
	for i := range st.Stores {
		s := &st.Stores[i]
		sinceMS := silentSince(s.SilentMS, t.silent(view, s.SID), t.silenceAfter(), nowMS)
		if sinceMS == s.SilentMS || s.State == hashring.StoreRetired {
			continue
		}
		silence := &hashring.Silence{SID: s.SID, Boot: s.Boot, SinceMS: sinceMS}
		err = errors.Join(err, t.cfg.Ensure(ctx, hashring.Command{Kind: hashring.KindSilence, Silence: silence}))
	}
	return err
}

// silentSince returns a store's new SilentMS, given the recorded one and how long this node has not heard
// from the store. A time in the future came from a wrong clock and is replaced.
func silentSince(recorded int64, silent, after time.Duration, now int64) int64 {
	switch {
	case silent == 0:
		return 0
	case silent >= after && (recorded == 0 || recorded > now):
		return now - silent.Milliseconds()
	}
	return recorded
}

// gone reports whether a store has been silent long enough to lose its places. This node's own observation
// must agree with the ring, because the store may have been back in between.
func (t *term) gone(v *gossip.View, st *hashring.State, sid hashring.SID) bool {
	s, ok := st.Store(sid)
	if !ok || t.cfg.ReplaceAfter <= 0 || s.SilentMS == 0 {
		return false
	}
	silentHere := t.silent(v, sid) >= t.silenceAfter()
	silentInRing := t.cfg.ClusterMS()-s.SilentMS >= t.cfg.ReplaceAfter.Milliseconds()
	return silentHere && silentInRing
}
