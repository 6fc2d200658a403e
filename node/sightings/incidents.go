package sightings

import (
	"log/slog"
	"maps"
	"time"

	"github.com/quoratedb/quorate/gossip"
)

// forgetAfter is how long the log remembers a node that went away, to report its return.
const forgetAfter = 30 * 24 * time.Hour

// IncidentLog logs when other nodes go and come back, as this node sees it. It goes by node names, because a
// node may return with a new store. The zero value is ready. It is not safe for concurrent use.
type IncidentLog struct {
	seen map[string]gossip.Member
}

// Observe logs one line for each node whose state differs from the previous view.
func (l *IncidentLog) Observe(log *slog.Logger, v *gossip.View, now time.Time) {
	if l.seen == nil {
		l.seen = map[string]gossip.Member{}
	}
	self, _ := v.Member(v.Self)
	for _, m := range newestByName(v) {
		if m.Node == self.Node {
			continue
		}
		was, known := l.seen[m.Node]
		if known && was.State != gossip.Alive && m.State != gossip.Alive {
			continue
		}
		l.seen[m.Node] = m
		restarted := m.SID != was.SID || m.Boot != was.Boot
		if known && m.State == was.State && !restarted {
			continue
		}
		// Raft's own lines name a node only by its store id or its peer address.
		log := log.With("other", m.Node, "store", m.SID.Short(), "addr", m.Peer, "nodes_alive", v.Others()+1)
		switch {
		case m.State == gossip.Dead:
			log.Warn("a node is down")
		case m.State == gossip.Left:
			log.Info("a node has stopped")
		case !known:
			log.Info("a node is up", "version", m.Version)
		case was.State == gossip.Alive:
			log.Info("a node has restarted", "version", m.Version, "new_store", m.SID != was.SID)
		default:
			log.Info("a node is back", "away", now.Sub(was.Since).Round(100*time.Millisecond), "restarted", restarted,
				"version", m.Version, "new_store", m.SID != was.SID)
		}
	}
	maps.DeleteFunc(l.seen, func(_ string, m gossip.Member) bool {
		_, listed := v.Member(m.SID)
		awaited := m.State != gossip.Alive && now.Sub(m.Since) <= forgetAfter && len(l.seen) <= absencesMax
		return !listed && !awaited
	})
}

// newestByName returns one member for each node name: a live one, or else the one that went last.
func newestByName(v *gossip.View) []gossip.Member {
	var out []gossip.Member
	at := map[string]int{}
	for _, m := range v.Members {
		switch i, ok := at[m.Node]; {
		case !ok:
			at[m.Node] = len(out)
			out = append(out, m)
		case out[i].State != gossip.Alive && (m.State == gossip.Alive || m.Since.After(out[i].Since)):
			out[i] = m
		}
	}
	return out
}
