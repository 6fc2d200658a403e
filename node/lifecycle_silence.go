package node

import (
	"context"
	"errors"
	"time"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
)

// How long stores are silent. The ring knows since when, so that it does not matter how often
// the Raft group gets another leader meanwhile, nor which nodes start anew.

// silent is how long this node has not heard a store; 0: it lives. Gossip has that from before
// this term too.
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

// silenceAfter is the silence that the ring is told of: more than most restarts take, and a
// part of what a store has until it is replaced.
func (l *lifecycle) silenceAfter() time.Duration {
	if l.cfg.ReplaceAfter > 0 {
		return min(l.cfg.Times.Silence, l.cfg.ReplaceAfter/4)
	}
	return l.cfg.Times.Silence
}

// noteSilence is a duty of the Raft leader.
func (l *lifecycle) noteSilence(ctx context.Context, t *term, st *hashring.State) (err error) {
	if st.Feature < hashring.FeatureMoves {
		return nil
	}
	view, now := l.parts.Load().gossip.View(), l.cfg.ClusterMS()
	for i := range st.Stores {
		s := &st.Stores[i]
		if since := silentSince(s.SilentMS, t.silent(view, s.SID), l.silenceAfter(), now); since != s.SilentMS && s.State != hashring.StoreRetired {
			err = errors.Join(err, l.decree(ctx, hashring.Command{Kind: hashring.KindSilence, Silence: &hashring.Silence{SID: s.SID, Boot: s.Boot, SinceMS: since}}))
		}
	}
	return err
}

// silentSince is what the ring is to say of a store, given what it says and how long this node
// has not heard it. What lies ahead of now came from a wrong clock.
func silentSince(said int64, silent, after time.Duration, now int64) int64 {
	switch {
	case silent == 0:
		return 0
	case silent >= after && (said == 0 || said > now):
		return now - silent.Milliseconds()
	}
	return said
}

// gone tells whether a store has been silent for so long that others take its places. The ring
// says so, and this node has not heard it for a while either: it may have been back meanwhile.
func (l *lifecycle) gone(t *term, v *gossip.View, st *hashring.State, sid hashring.SID) bool {
	s, ok := st.Store(sid)
	return ok && l.cfg.ReplaceAfter > 0 && s.SilentMS != 0 && t.silent(v, sid) >= l.silenceAfter() && l.cfg.ClusterMS()-s.SilentMS >= l.cfg.ReplaceAfter.Milliseconds()
}
