package admin

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"hash/fnv"
	"strconv"
	"strings"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
)

// PlanID holds all that is needed to compute a plan again, and to tell whether it is still the same. So plans are not
// stored, and any node can apply one.
type PlanID struct {
	RingVersion uint64 // for which the plan was made
	digest      string // of its moves
	request     protocol.PlanRequest
}

// String returns VERSION.DIGEST.ZONES.NODES, where ZONES is "z" if fewer zones are accepted.
func (id PlanID) String() string {
	zones := ""
	if id.request.FewerZones {
		zones = "z"
	}
	return fmt.Sprintf("%d.%s.%s.%s", id.RingVersion, id.digest, zones, strings.Join(id.request.Drain, ","))
}

// ParsePlanID reads the id of a protocol.Plan. It fails with protocol.NotFound.
func ParsePlanID(text string) (PlanID, error) {
	fields := strings.SplitN(text, ".", 4) // node names may contain dots
	version, err := strconv.ParseUint(fields[0], 10, 64)
	if err != nil || len(fields) != 4 {
		return PlanID{}, refuse(protocol.NotFound, "invalid plan id; POST /v1/cluster/plans creates a plan")
	}
	id := PlanID{RingVersion: version, digest: fields[1]}
	id.request.FewerZones = fields[2] == "z"
	if fields[3] != "" {
		id.request.Drain = strings.Split(fields[3], ",")
	}
	return id, nil
}

func digestOf(moves []protocol.PlannedMove) string {
	hash := fnv.New64a()
	for _, move := range moves {
		fmt.Fprintln(hash, move.Partition, move.From, move.To)
	}
	return hex.EncodeToString(hash.Sum(nil))
}

// Plan shows what would move. It changes nothing.
func (m *Moves) Plan(ctx context.Context, req *protocol.PlanRequest) (*protocol.Plan, error) {
	ring, err := m.ring.created()
	if err != nil {
		return nil, err
	}
	drained, err := findNodes(ring, req.Drain)
	if err != nil {
		return nil, err
	}
	return m.describePlan(ctx, ring, drained, req), nil
}

// Apply computes a plan again and sets it going. It fails with protocol.PreconditionFailed if the moves would now be
// different.
func (m *Moves) Apply(ctx context.Context, timeout time.Duration, id PlanID) (*protocol.OperationList, error) {
	ring, err := m.ring.latest(ctx)
	if err != nil {
		return nil, err
	}
	drained, err := findNodes(ring, id.request.Drain)
	if err != nil {
		return nil, err
	}
	current := m.describePlan(ctx, ring, drained, &id.request)
	if digestOf(current.Moves) != id.digest {
		return nil, refuse(protocol.PreconditionFailed,
			"the plan was made for ring version %d and would be different for the current version %d: plan again",
			id.RingVersion, current.RingVersion)
	}
	if current.Refused != nil {
		return nil, refuse(protocol.Conflict, "the plan cannot be carried out: %s", *current.Refused)
	}

	edit := m.ring.edit(timeout)
	for _, store := range drained {
		if store.State == hashring.StoreDraining {
			continue
		}
		if err := edit.ensure(ctx, stateCommand(store, hashring.StoreDraining)); err != nil {
			return nil, err
		}
	}
	accept := &hashring.Rebalance{Accepted: new(true), Paused: new(false)}
	if err := edit.ensure(ctx, hashring.Command{Kind: hashring.KindRebalance, Rebalance: accept}); err != nil {
		return nil, err
	}
	return m.Operations(ctx)
}

func (m *Moves) describePlan(
	ctx context.Context, ring *hashring.Ring, drained []*hashring.Store, req *protocol.PlanRequest,
) *protocol.Plan {
	ahead := m.surveyor.forecast(withDraining(ring.State, drained), m.surveyor.survey(ctx))
	doc := &protocol.Plan{
		RingVersion: ring.Version,
		Moves:       []protocol.PlannedMove{},
		Bytes:       ahead.Bytes,
		RateBytes:   ahead.rateBytes,
		Nodes:       ahead.nodes,
		FewerZones:  len(ahead.FewerZones),
		Exposed:     len(ahead.Exposed),
	}
	for _, shift := range ahead.Moves {
		if !ahead.serves(shift.To) {
			continue // it began earlier, and now waits
		}
		move := protocol.PlannedMove{Partition: shift.Partition, To: m.self.NodeName(ring, shift.To)}
		if !shift.From.IsZero() {
			move.From = m.self.NodeName(ring, shift.From)
		}
		doc.Moves = append(doc.Moves, move)
	}
	if awaited := ahead.awaitedByMoves(); len(awaited) > 0 {
		doc.WaitingFor = namesOf(awaited)
		doc.Note = ahead.waitNote(awaited)
	} else {
		doc.TakesMS = ahead.millisecondsFor(ahead.busiestBytes)
	}
	if why := cmp.Or(ahead.objection(req.FewerZones), secondDrain(ring.State, drained)); why != "" {
		doc.Refused = &why
	}
	doc.ID = PlanID{RingVersion: ring.Version, digest: digestOf(doc.Moves), request: *req}.String()
	return doc
}
