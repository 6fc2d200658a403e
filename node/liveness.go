package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/buildinfo"
	"github.com/quoratedb/quorate/node/httpapi"
	"github.com/quoratedb/quorate/node/peer"
)

// Store status for operators. Gossip shows only that a process is running, not that it serves. So each
// node is also probed on the peer port, which carries the data: a node that is refused there cannot serve,
// whatever gossip says.

// absence describes a store that gossip sees as down.
type absence struct {
	SID     hashring.SID `json:"sid"`
	Since   time.Time    `json:"-"`
	AgoMS   int64        `json:"ago_ms"`            // Since as an age, because other nodes' clocks differ
	Stopped bool         `json:"stopped,omitempty"` // it announced its shutdown
}

// absencesMax bounds the list. The oldest entries are dropped first.
const absencesMax = 1024

// absences records when stores went down, because gossip forgets dead members after an hour.
type absences struct {
	mu   sync.Mutex
	list []absence // by Since
}

func (a *absences) observe(v *gossip.View) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for i := range v.Members {
		m := &v.Members[i]
		at := slices.IndexFunc(a.list, func(x absence) bool { return x.SID == m.SID })
		if at >= 0 && m.State != gossip.Alive && a.list[at].Since.Equal(m.Since) {
			continue
		}
		if at >= 0 {
			a.list = slices.Delete(a.list, at, at+1)
		}
		if m.State != gossip.Alive {
			a.list = append(a.list, absence{SID: m.SID, Since: m.Since, Stopped: m.State == gossip.Left})
		}
	}
	slices.SortStableFunc(a.list, func(x, y absence) int { return x.Since.Compare(y.Since) })
	a.list = a.list[max(0, len(a.list)-absencesMax):]
}

func (a *absences) all() []absence {
	a.mu.Lock()
	defer a.mu.Unlock()
	out := slices.Clone(a.list)
	for i := range out {
		out[i].AgoMS = time.Since(out[i].Since).Milliseconds()
	}
	return out
}

// probeResult is the result of probing one store.
type probeResult struct {
	liveness httpapi.Liveness
	report   *nodeReport // nil if the node did not answer
}

// probeAll concurrently probes all stores that are not retired, within statusTimeout.
func (n *Node) probeAll(ctx context.Context, ring *hashring.State) map[hashring.SID]*probeResult {
	ctx, cancel := context.WithTimeout(ctx, n.statusTimeout())
	defer cancel()
	view := n.view.Load()
	out := map[hashring.SID]*probeResult{}
	var all sync.WaitGroup
	for i := range ring.Stores {
		st := &ring.Stores[i]
		if st.State == hashring.StoreRetired {
			continue
		}
		s := &probeResult{}
		out[st.SID] = s
		if st.SID == n.self {
			r := n.report(ctx)
			s.liveness, s.report = httpapi.Liveness{Alive: true, Refused: n.refused(ring), Starting: r.Starting}, &r
			continue
		}
		m, alive := view.Member(st.SID)
		if alive = alive && m.State == gossip.Alive; alive {
			s.liveness.Alive = true
			all.Go(func() { n.probe(ctx, s, st.SID, n.membership.PeerAddr(st.SID)) })
		} else if other, ok := underName(view, ring, st.Node); ok {
			all.Go(func() { n.probeOther(ctx, s, &other) })
		} else if connected, _ := n.peers.Reach(st.SID); connected {
			all.Go(func() { // gossip may merely have a wrong address
				var r probeResult
				n.probe(ctx, &r, st.SID, n.membership.PeerAddr(st.SID))
				s.liveness.OneWay = r.liveness.OneWay
			})
		}
	}
	all.Wait()
	addAbsences(out, time.Now())
	return out
}

// addAbsences sets the time at which each dead store went down, using the latest that any node reports.
func addAbsences(out map[hashring.SID]*probeResult, now time.Time) {
	for _, by := range out {
		if by.report == nil {
			continue
		}
		for _, a := range by.report.Away {
			since := now.Add(-time.Duration(a.AgoMS) * time.Millisecond)
			if s := out[a.SID]; s != nil && !s.liveness.Alive && since.After(s.liveness.Since) {
				s.liveness.Since, s.liveness.Stopped = since, a.Stopped
			}
		}
	}
}

// probe requests the status of a store's node.
func (n *Node) probe(ctx context.Context, s *probeResult, sid hashring.SID, addr string) {
	r, err := n.askStatus(ctx, addr)
	var no *peer.RefusedError
	var unreached *peer.UnreachedError
	switch connected, _ := n.peers.Reach(sid); {
	case err == nil:
		s.report, s.liveness.Starting, s.liveness.Unfit = r, r.Starting, r.Unfit
	case errors.As(err, &no) && no.Code != peer.RefusedBusy:
		s.liveness.Refused = no.Reason
	case !connected: // a connected node is merely slow
		s.liveness.Silent = err.Error()
	case errors.As(err, &unreached):
		s.liveness.OneWay = addr
	}
	s.liveness.Unanswered = err != nil
}

// underName finds a live node that has the given name but a store id not in service: either a replacement
// store, or an unfit store under its alias.
func underName(v *gossip.View, ring *hashring.State, name string) (gossip.Member, bool) {
	if v == nil {
		return gossip.Member{}, false
	}
	for _, m := range v.Members {
		if m.Node != name || m.State != gossip.Alive {
			continue
		}
		if st, known := ring.Store(m.SID); !known || st.State == hashring.StoreRetired {
			return m, true
		}
	}
	return gossip.Member{}, false
}

// probeOther requests the status of a node that underName found.
func (n *Node) probeOther(ctx context.Context, s *probeResult, m *gossip.Member) {
	r, err := n.askStatus(ctx, m.Peer)
	var no *peer.RefusedError
	switch {
	case err == nil && r.Unfit != "":
		s.liveness.Unfit = r.Unfit
	case err == nil:
		s.liveness.Starting = "its node is running with a new store that will replace this one"
	case errors.As(err, &no) && no.Code != peer.RefusedBusy:
		s.liveness.Refused = no.Reason
	}
}

func (n *Node) askStatus(ctx context.Context, addr string) (*nodeReport, error) {
	b, err := n.peers.Call(ctx, addr, methodStatus, nil)
	if err != nil {
		return nil, err
	}
	r := new(nodeReport)
	return r, json.Unmarshal(b, r)
}

// refused returns the peers' reasons if more of them refuse this node's store than accept it, and
// otherwise "".
func (n *Node) refused(ring *hashring.State) string {
	taken := 0
	var why []string
	for i := range ring.Stores {
		st := &ring.Stores[i]
		if st.SID == n.self || st.State == hashring.StoreRetired {
			continue
		}
		connected, no := n.peers.Reach(st.SID)
		if connected {
			no = n.membership.RefusedBy(st.SID)
		}
		switch {
		case no != "":
			why = append(why, st.Node+": "+no)
		case connected:
			taken++
		}
	}
	if len(why) <= taken {
		return ""
	}
	slices.SortFunc(why, func(a, b string) int { return cmp.Compare(a, b) })
	return strings.Join(why[:min(len(why), refusalsShown)], "; ")
}

// refusalsShown bounds the reasons shown. They are usually identical.
const refusalsShown = 3

// notConfirmed is a node's status until the cluster has confirmed its start.
const notConfirmed = "this start is not registered yet: the node coordinates requests but does not answer as an owner"

// report returns this node's status.
func (n *Node) report(ctx context.Context) nodeReport {
	t, disk := n.totals(), n.store.Stats()
	r := nodeReport{Version: buildinfo.Version, Keys: t.Keys, Bytes: t.Bytes, Hints: t.Hints, HintBytes: t.HintBytes, DebtKeys: t.Repair.DebtKeys, Testing: n.testing.on(), Foreign: n.foreign.list(),
		Away: n.away.all(), Full: n.space.low.Load(), Disk: max(disk.LiveBytes, int64(t.Bytes)) + disk.DeadBytes, Dead: disk.DeadBytes, Reclaiming: disk.Reclaiming,
		Rate: t.Repair.Rate, Trust: n.trustReport(), Open: n.isOpen(), Activity: n.meter.Activity(n.began)}
	if free := n.space.room.Load(); free != nil {
		r.Room = new(roomForMoves(*free, r.Disk))
	}
	r.Behind = backend{n}.Behind(ctx)
	r.Lost = n.lostNote(n.ring.Load())
	for _, l := range n.hintsReport(-1, 0).Targets {
		r.Dirty = httpapi.Union(r.Dirty, l.Dirty)
	}
	if !n.membership.Confirmed() {
		r.Starting = notConfirmed
	}
	return r
}
