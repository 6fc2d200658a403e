package httpapi

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"hash/fnv"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// Plans are not stored. A plan's id encodes the ring version, the nodes to drain and a digest of the
// moves, so any node can recompute the plan to apply it.

// planBody is the body of POST /v1/cluster/plans. An empty body plans for the current ring.
type planBody struct {
	Drain      []string `json:"drain"` // node names
	FewerZones bool     `json:"fewer_zones"`
}

type planJSON struct {
	ID          string         `json:"id"`
	RingVersion uint64         `json:"ring_version"`
	Moves       []plannedJSON  `json:"moves"`
	Bytes       int64          `json:"bytes"`
	RateBytes   int64          `json:"rate_bytes"`
	TakesMS     *int64         `json:"takes_ms,omitempty"` // at that rate
	Nodes       []nodeForecast `json:"nodes"`
	// FewerZones counts the partitions that end up in fewer zones, and Exposed those that end up one node
	// failure away from losing their quorum. Moves expose no others, since both stores hold a replica
	// while it moves.
	FewerZones int     `json:"fewer_zones"`
	Exposed    int     `json:"exposed"`
	Refused    *string `json:"refused"` // why the plan cannot be applied; null if it can
	// WaitingFor names the nodes that are away and for which further moves wait. Note says how to end the wait.
	WaitingFor []string `json:"waiting_for,omitempty"`
	Note       string   `json:"note,omitempty"`
}

type plannedJSON struct {
	Partition uint32 `json:"partition"`
	From      string `json:"from,omitempty"`
	To        string `json:"to"`
}

// makePlan shows what would move.
func (c *call) makePlan() {
	var body planBody
	f := c.decodeOptional(&body, maxControlBody)
	if f == nil {
		f = c.checkMoves()
	}
	var out *planJSON
	if f == nil {
		out, _, f = c.plan(body.Drain, body.FewerZones)
	}
	if f != nil {
		c.fail(f)
		return
	}
	c.json(http.StatusOK, out)
}

func (c *call) plan(drain []string, fewerZones bool) (*planJSON, []*hashring.Store, *render.Fault) {
	r := c.a.b.Ring()
	var stores []*hashring.Store
	var sids []hashring.SID
	for _, name := range drain {
		st, f := findNode(r, name)
		if f != nil {
			return nil, nil, f
		}
		if !slices.Contains(sids, st.SID) {
			stores, sids = append(stores, st), append(sids, st.SID)
		}
	}
	ahead := c.a.forecast(withDraining(r.State, sids...), c.clusterNodes())
	out := &planJSON{RingVersion: r.Version, Moves: []plannedJSON{}, Bytes: ahead.Bytes, RateBytes: ahead.rate, Nodes: ahead.nodes, FewerZones: len(ahead.FewerZones), Exposed: len(ahead.Exposed)}
	for _, s := range ahead.Moves {
		if !ahead.serves(s.To) {
			continue // it began earlier, and now waits
		}
		m := plannedJSON{Partition: s.Partition, To: c.a.self.NodeName(r, s.To)}
		if !s.From.IsZero() {
			m.From = c.a.self.NodeName(r, s.From)
		}
		out.Moves = append(out.Moves, m)
	}
	awaited := ahead.awaitedByMoves()
	if len(awaited) > 0 {
		out.WaitingFor = namesOf(awaited)
		out.Note = ahead.waitNote(awaited)
	}
	if d, known := ahead.duration(); known && len(awaited) == 0 {
		ms := d.Milliseconds()
		out.TakesMS = &ms
	}
	if why := cmp.Or(ahead.objection(fewerZones), secondDrain(r.State, stores...)); why != "" {
		out.Refused = &why
	}
	out.ID = planID(out, drain, fewerZones)
	return out, stores, nil
}

// planID returns VERSION.DIGEST followed by the request's options.
func planID(p *planJSON, drain []string, fewerZones bool) string {
	h := fnv.New64a()
	for _, m := range p.Moves {
		fmt.Fprintln(h, m.Partition, m.From, m.To)
	}
	zones := ""
	if fewerZones {
		zones = "z"
	}
	return fmt.Sprintf("%d.%s.%s.%s", p.RingVersion, hex.EncodeToString(h.Sum(nil)), zones, strings.Join(drain, ","))
}

// applyPlan recomputes a plan and applies it if it is unchanged.
func (c *call) applyPlan() {
	id, action := idAction(c.r)
	f := c.decodeOptional(&struct{}{}, maxControlBody)
	if f == nil {
		f = c.checkMoves()
	}
	if f == nil && action != "apply" {
		f = render.Refuse(protocol.NotFound, "no such action; plans support :apply")
	}
	parts := strings.SplitN(id, ".", 4)
	if f == nil && len(parts) != 4 {
		f = render.Refuse(protocol.NotFound, "invalid plan id; POST /v1/cluster/plans creates a plan")
	}
	var made uint64
	if f == nil {
		var err error
		if made, err = strconv.ParseUint(parts[0], 10, 64); err != nil {
			f = render.Refuse(protocol.NotFound, "invalid plan id; POST /v1/cluster/plans creates a plan")
		}
	}
	if f == nil {
		f = c.checkPlanVersion(made)
	}
	if f != nil {
		c.fail(f)
		return
	}
	c.a.b.RefreshRing(c.ctx)
	var drain []string
	if parts[3] != "" {
		drain = strings.Split(parts[3], ",")
	}
	now, stores, f := c.plan(drain, parts[2] == "z")
	switch {
	case f != nil:
	case strings.SplitN(now.ID, ".", 3)[1] != parts[1]:
		f = render.Refuse(protocol.PreconditionFailed, fmt.Sprintf("the plan was made for ring version %d and would be different for the current version %d: plan again", made, now.RingVersion))
	case now.Refused != nil:
		f = render.Refuse(protocol.Conflict, "the plan cannot be carried out: "+*now.Refused)
	}
	for _, st := range stores {
		if f == nil && st.State != hashring.StoreDraining {
			f = c.setStore(st, hashring.StoreDraining)
		}
	}
	if f == nil {
		accepted, paused := true, false
		_, err := c.propose(hashring.Command{Kind: hashring.KindRebalance, Rebalance: &hashring.Rebalance{Accepted: &accepted, Paused: &paused}})
		f = movesFault(err)
	}
	var out operationsJSON
	if f == nil {
		out, f = c.currentOperations()
	}
	if f != nil {
		c.fail(f)
		return
	}
	c.json(http.StatusAccepted, out)
}

// checkPlanVersion checks that If-Match is present and equals the plan's ring version.
func (c *call) checkPlanVersion(version uint64) *render.Fault {
	v, given, f := one(c.h, hdrIfMatch)
	switch {
	case f != nil:
		return f
	case !given:
		return render.Refuse(protocol.InvalidArgument, "If-Match with the plan's ring_version is required")
	case v != protocol.RingETag(version) && v != strconv.FormatUint(version, 10):
		return render.Refuse(protocol.PreconditionFailed, fmt.Sprintf("the plan was made for ring version %d", version))
	}
	return nil
}
