package membership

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
func (l *Lifecycle) silenceAfter() time.Duration {
	if l.cfg.ReplaceAfter > 0 {
		return min(l.cfg.Times.Silence, l.cfg.ReplaceAfter/4)
	}
	return l.cfg.Times.Silence
}

// noteSilence updates the stores' silence times in the ring. It runs on the Raft leader.
func (l *Lifecycle) noteSilence(ctx context.Context, t *term, st *hashring.State) (err error) {
	if st.Feature < hashring.FeatureMoves {
		return nil
	}
	view, now := l.parts.Load().gossip.View(), l.cfg.ClusterMS()
	for i := range st.Stores {
		s := &st.Stores[i]
		if since := silentSince(s.SilentMS, t.silent(view, s.SID), l.silenceAfter(), now); since != s.SilentMS && s.State != hashring.StoreRetired {
			err = errors.Join(err, l.ensure(ctx, hashring.Command{Kind: hashring.KindSilence, Silence: &hashring.Silence{SID: s.SID, Boot: s.Boot, SinceMS: since}}))
		}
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
func (l *Lifecycle) gone(t *term, v *gossip.View, st *hashring.State, sid hashring.SID) bool {
	s, ok := st.Store(sid)
	return ok && l.cfg.ReplaceAfter > 0 && s.SilentMS != 0 && t.silent(v, sid) >= l.silenceAfter() && l.cfg.ClusterMS()-s.SilentMS >= l.cfg.ReplaceAfter.Milliseconds()
}
