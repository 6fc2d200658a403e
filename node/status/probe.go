package status

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/admin"
	"github.com/quoratedb/quorate/node/peer"
)

// probe is the result of probing one store.
type probe struct {
	liveness admin.Liveness
	report   *Report // nil if the node did not answer
}

// probeAll concurrently probes all stores that are not retired.
func (c *Collector) probeAll(ctx context.Context, ring *hashring.State) map[hashring.SID]*probe {
	ctx, cancel := c.withTimeout(ctx)
	defer cancel()
	view := c.Local.View()
	probes := map[hashring.SID]*probe{}
	var calls sync.WaitGroup
	for i := range ring.Stores {
		st := &ring.Stores[i]
		if st.State == hashring.StoreRetired {
			continue
		}
		result := &probe{}
		probes[st.SID] = result
		if st.SID == c.Store {
			*result = c.probeSelf(ctx, ring)
			continue
		}
		calls.Go(func() { *result = c.probeOther(ctx, view, ring, st) })
	}
	calls.Wait()
	addAbsences(probes, time.Now())
	return probes
}

func (c *Collector) probeSelf(ctx context.Context, ring *hashring.State) probe {
	report := c.Local.Report(ctx)
	return probe{
		liveness: admin.Liveness{Alive: true, Refused: c.Refused(ring), Starting: report.Starting},
		report:   &report,
	}
}

func (c *Collector) probeOther(ctx context.Context, view *gossip.View, ring *hashring.State, st *hashring.Store) probe {
	if m, known := view.Member(st.SID); known && m.State == gossip.Alive {
		result := c.probeStore(ctx, st.SID)
		result.liveness.Alive = true
		return result
	}
	if namesake, found := findNamesake(view, ring, st.Node); found {
		return probe{liveness: c.probeNamesake(ctx, namesake.Peer)}
	}
	if connected, _ := c.Peers.Reach(st.SID); connected { // gossip may merely have a wrong address
		oneWay := c.probeStore(ctx, st.SID).liveness.OneWay
		return probe{liveness: admin.Liveness{OneWay: oneWay}}
	}
	return probe{}
}

// probeStore asks a store's node for its report, and explains a failure.
func (c *Collector) probeStore(ctx context.Context, sid hashring.SID) probe {
	addr := c.Membership.PeerAddr(sid)
	report, err := c.askReport(ctx, addr)
	if err == nil {
		return probe{liveness: admin.Liveness{Starting: report.Starting, Unfit: report.Unfit}, report: report}
	}
	liveness := admin.Liveness{Unanswered: true}
	reason, refused := refusalIn(err)
	connected, _ := c.Peers.Reach(sid)
	var unreached *peer.UnreachedError
	switch {
	case refused:
		liveness.Refused = reason
	case !connected: // a connected node is merely slow
		liveness.Silent = err.Error()
	case errors.As(err, &unreached):
		liveness.OneWay = addr
	}
	return probe{liveness: liveness}
}

// findNamesake finds a live node that has the given name but a store id not in service: either a replacement
// store, or an unfit store under its alias.
func findNamesake(view *gossip.View, ring *hashring.State, name string) (gossip.Member, bool) {
	if view == nil {
		return gossip.Member{}, false
	}
	for _, m := range view.Members {
		if m.Node != name || m.State != gossip.Alive {
			continue
		}
		if st, known := ring.Store(m.SID); !known || st.State == hashring.StoreRetired {
			return m, true
		}
	}
	return gossip.Member{}, false
}

// probeNamesake asks a node that findNamesake found why it does not run its registered store.
func (c *Collector) probeNamesake(ctx context.Context, addr string) admin.Liveness {
	report, err := c.askReport(ctx, addr)
	switch {
	case err != nil:
		reason, _ := refusalIn(err)
		return admin.Liveness{Refused: reason}
	case report.Unfit != "":
		return admin.Liveness{Unfit: report.Unfit}
	}
	return admin.Liveness{Starting: "its node is running with a new store that will replace this one"}
}

// refusalIn returns the reason if err is a refusal of the handshake that a retry would not cure.
func refusalIn(err error) (reason string, refused bool) {
	var refusal *peer.RefusedError
	if errors.As(err, &refusal) && refusal.Code != peer.RefusedBusy {
		return refusal.Reason, true
	}
	return "", false
}

func (c *Collector) askReport(ctx context.Context, addr string) (*Report, error) {
	body, err := c.Peers.Call(ctx, addr, methodStatus, nil)
	if err != nil {
		return nil, err
	}
	report := new(Report)
	return report, json.Unmarshal(body, report)
}

// addAbsences sets the time at which each dead store went down, using the latest that any node reports.
func addAbsences(probes map[hashring.SID]*probe, now time.Time) {
	for _, witness := range probes {
		if witness.report == nil {
			continue
		}
		for _, absence := range witness.report.Away {
			absent := probes[absence.SID]
			if absent == nil || absent.liveness.Alive {
				continue
			}
			since := now.Add(-time.Duration(absence.AgoMS) * time.Millisecond)
			if since.After(absent.liveness.Since) {
				absent.liveness.Since = since
				absent.liveness.Stopped = absence.Stopped
			}
		}
	}
}

// refusalsShown bounds the reasons shown. They are usually identical.
const refusalsShown = 3

// Refused returns the peers' reasons if more of them refuse this node's store than accept it, and
// otherwise "". It makes no calls.
func (c *Collector) Refused(ring *hashring.State) string {
	accepted := 0
	var reasons []string
	for i := range ring.Stores {
		st := &ring.Stores[i]
		if st.SID == c.Store || st.State == hashring.StoreRetired {
			continue
		}
		connected, refusal := c.Peers.Reach(st.SID)
		if connected {
			refusal = c.Membership.RefusedBy(st.SID)
		}
		switch {
		case refusal != "":
			reasons = append(reasons, st.Node+": "+refusal)
		case connected:
			accepted++
		}
	}
	if len(reasons) <= accepted {
		return ""
	}
	slices.Sort(reasons)
	return strings.Join(reasons[:min(len(reasons), refusalsShown)], "; ")
}
