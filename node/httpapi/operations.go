package httpapi

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// An operation is long-running work: one per draining node, and "moves" for all moves together. Operations
// are derived from the ring state, so every node reports the same ones and they survive the loss of a
// node.

const (
	movesID    = "moves"
	pausedNote = `no moves start and no lost replicas are rebuilt until "quorate ring resume"`
)

func drainID(node string) string { return "drain-" + node }

type operationJSON struct {
	ID    string `json:"id"`
	Kind  string `json:"kind"`  // drain or moves
	State string `json:"state"` // running, paused, done
	Node  string `json:"node,omitempty"`
	// Left counts the replicas still to be moved, and Moving those of them in progress.
	Left      int    `json:"left"`
	Moving    int    `json:"moving"`
	BytesLeft int64  `json:"bytes_left"`
	RateBytes int64  `json:"rate_bytes"`       // bytes per second currently allowed per node
	ETAMS     *int64 `json:"eta_ms,omitempty"` // at that rate; absent while it waits for a node
	// WaitingFor names the nodes that are away and without which it cannot finish. Note says how to end the wait.
	WaitingFor []string `json:"waiting_for,omitempty"`
	Note       string   `json:"note,omitempty"`
}

type moveJSON struct {
	Partition uint32 `json:"partition"`
	From      string `json:"from,omitempty"`
	To        string `json:"to"`
	Stage     string `json:"stage"` // copy, joint or build
}

type operationsJSON struct {
	RingVersion uint64          `json:"ring_version"`
	Paused      bool            `json:"paused"`
	Operations  []operationJSON `json:"operations"`
	Moves       []moveJSON      `json:"moves"` // in progress
}

// operations lists all operations.
func (c *call) operations() {
	out, f := c.currentOperations()
	if f != nil {
		c.fail(f)
		return
	}
	c.json(http.StatusOK, out)
}

func (c *call) currentOperations() (out operationsJSON, f *render.Fault) {
	r := c.a.b.Ring()
	if r == nil || !r.HasRing() {
		return out, render.Refuse(protocol.Starting, "the cluster has not been created yet")
	}
	out = operationsJSON{RingVersion: r.Version, Paused: r.Paused, Operations: c.a.operationsOf(r, c.clusterNodes()), Moves: []moveJSON{}}
	for p := range r.Partitions {
		part := &r.Partitions[p]
		if m := part.Moving; m != nil {
			stage := "copy"
			if m.Joint {
				stage = "joint"
			}
			out.Moves = append(out.Moves, moveJSON{uint32(p), c.a.self.NodeName(r, m.From), c.a.self.NodeName(r, m.To), stage})
		}
		for _, sid := range part.Building {
			out.Moves = append(out.Moves, moveJSON{Partition: uint32(p), To: c.a.self.NodeName(r, sid), Stage: "build"})
		}
	}
	return out, nil
}

// operationsOf returns the operation for all moves, followed by the drains.
func (a *apiHandler) operationsOf(r *hashring.Ring, nodes []NodeStatus) []operationJSON {
	ahead := a.forecast(r.State, nodes)
	out := []operationJSON{ahead.moves()}
	for i := range r.Stores {
		if r.Stores[i].State == hashring.StoreDraining {
			out = append(out, ahead.drain(&r.Stores[i], hintsAt(nodes, r.Stores[i].SID)))
		}
	}
	slices.SortFunc(out[1:], func(a, b operationJSON) int { return cmp.Compare(a.ID, b.ID) })
	return out
}

// moves returns the operation that covers all moves.
func (f *forecast) moves() operationJSON {
	o := operationJSON{ID: movesID, Kind: "moves", Left: len(f.Moves) + f.building + f.r.TooLong() + f.r.ResizeLeft(), Moving: f.building, BytesLeft: f.Bytes + int64(f.building)*f.replicaBytes}
	for p := range f.r.Partitions {
		if part := &f.r.Partitions[p]; part.Moving != nil || part.Leaving || part.Resize.Stage != "" {
			o.Moving++
		}
	}
	o.Left += f.stuckInDrains()
	awaited := f.awaitedByMoves()
	if len(awaited) > 0 {
		o.Left += f.End.Later // the forecast has no moves for these
	}
	left, known := f.duration()
	bucket, resizing := f.r.ResizingBucket()
	noRoom := f.noRoom()
	o = f.progress(o, left, known && !resizing && noRoom == "" && f.stuckInDrains() == 0) // the size of a single bucket is unknown
	switch {
	case f.r.Paused:
		o.Note = pausedNote
	case resizing:
		o.Note = fmt.Sprintf("bucket %s is changing to n=%d: %d partitions are left, and each needs all its nodes to be up", bucket.Name, bucket.N, f.r.ResizeLeft())
	case f.manual && !f.r.Accepted && o.Left > 0 && o.Moving == 0 && !slices.ContainsFunc(f.r.Stores, func(s hashring.Store) bool { return s.State == hashring.StoreDraining }):
		o.State, o.Note = "paused", `with --rebalance manual, moves wait for "quorate ring apply"; "quorate ring plan" shows what would move`
	case noRoom != "":
		o.Note = noRoom
	case f.End.Stuck > 0:
		o.Note = fmt.Sprintf(`%d replicas have no node to go to: add a node, or lower their number with "quorate ring replicas"`, f.End.Stuck)
	case len(f.silent) > 0:
		o.Note = fmt.Sprintf("nodes with data that are not serving: %s. Their replicas are rebuilt after --replace-after, "+
			"unless so many are down that the network may be at fault", strings.Join(f.silent, ", "))
	}
	f.waitFor(&o, awaited)
	f.noteLost(&o)
	return o
}

func (f *forecast) drain(st *hashring.Store, hints uint64) operationJSON {
	h := f.r.Holding(st.SID)
	o := operationJSON{ID: drainID(st.Node), Kind: "drain", Node: st.Node, Left: h.Places, BytesLeft: int64(h.Places) * f.replicaBytes}
	if o.Left == 0 && !h.Drained() {
		o.Left, o.Note = h.Members+h.Absent, "its replicas have moved; partitions with strong buckets still count it among their members"
	}
	if o.Left == 0 && hints > 0 {
		o.Left, o.Note = 1, fmt.Sprintf(`its replicas have moved; it still keeps %d hints for other nodes, see "quorate repair hints"`, hints)
	}
	awaited := f.awaitedByDrain(st.SID)
	silent := slices.ContainsFunc(awaited, func(n NodeStatus) bool { return n.Silent && n.Name == st.Node })
	if o.Left == 0 && silent {
		o.Left, o.Note = 1, "its replicas have moved, but it may still keep hints"
	}
	for p := range f.r.Partitions {
		if m := f.r.Partitions[p].Moving; m != nil && m.From == st.SID {
			o.Moving++
		}
	}
	left, known := f.timeToMove(o.BytesLeft)
	if noRoom := f.noRoom(); noRoom != "" && h.Places > 0 {
		o.Note, known = noRoom, false
	}
	if stay := f.placesThatStay(st.SID); stay > 0 && f.End.Stuck > 0 && len(awaited) == 0 {
		o.Note = fmt.Sprintf(`%d replicas have no node to go to: add a node, or cancel with "quorate node undrain %s"`, stay, st.Node)
		known = false
	}
	o = f.progress(o, left, known && h.Places > 0) // what follows the moves does not depend on bytes
	if o.State == "paused" {
		o.Note = joinNotes(pausedNote, o.Note)
	}
	f.waitFor(&o, awaited)
	f.noteLost(&o)
	return o
}

// noteLost makes an unfinished operation mention records without an intact copy, since it may wait for them.
func (f *forecast) noteLost(o *operationJSON) {
	if o.Left > 0 && f.lost != "" {
		o.ETAMS = nil
		o.Note = joinNotes(o.Note, f.lost)
	}
}

// progress sets an operation's state, rate and estimated time.
func (f *forecast) progress(o operationJSON, left time.Duration, known bool) operationJSON {
	o.RateBytes = f.rate
	if known && o.Left > 0 {
		ms := left.Milliseconds()
		o.ETAMS = &ms
	}
	switch {
	case o.Left == 0:
		o.State = "done"
	case f.r.Paused:
		o.State = "paused"
	default:
		o.State = "running"
	}
	return o
}

// operation shows one operation.
func (c *call) operation() {
	id, action := idAction(c.r)
	if action != "" {
		id += ":" + action
	}
	out, f := c.currentOperations()
	if f != nil {
		c.fail(f)
		return
	}
	for i := range out.Operations {
		if out.Operations[i].ID == id {
			c.json(http.StatusOK, out.Operations[i])
			return
		}
	}
	why := "no such operation is in progress"
	if node, drains := strings.CutPrefix(id, drainID("")); drains {
		why = "node " + quoteShort(node) + " is not draining; a drain ends when it is cancelled or the node is removed"
	}
	c.fail(render.Refuse(protocol.NotFound, why+"; /v1/operations lists the current operations"))
}

// changeOperation pauses or resumes all moves, or cancels an operation. Cancelling a drain undrains the
// node. Cancelling moves aborts those in progress and pauses the rest.
func (c *call) changeOperation() {
	id, action := idAction(c.r)
	f := c.decodeOptional(&struct{}{}, maxControlBody)
	if f == nil {
		f = c.checkMoves()
	}
	if f == nil {
		node, drains := strings.CutPrefix(id, drainID(""))
		switch {
		case drains && action == "cancel":
			var st *hashring.Store
			if st, f = findNode(c.a.b.Ring(), node); f == nil {
				f = c.undrain(st)
			}
		case drains && (action == "pause" || action == "resume"):
			f = render.Refuse(protocol.Conflict, "a single drain cannot be paused or resumed, only all moves: POST /v1/operations/moves:"+action)
		case id != movesID:
			f = render.Refuse(protocol.NotFound, "no such operation; valid ids are moves and drain-NODE")
		case action == "pause", action == "resume":
			f = c.pause(action == "pause")
		case action == "cancel":
			if f = c.pause(true); f == nil {
				f = c.abortMoves()
			}
		default:
			f = render.Refuse(protocol.NotFound, "no such action; operations support :pause, :resume and :cancel")
		}
	}
	var out operationsJSON
	if f == nil {
		out, f = c.currentOperations()
	}
	if f != nil {
		c.fail(f)
		return
	}
	c.json(http.StatusOK, out)
}

func (c *call) pause(paused bool) *render.Fault {
	_, err := c.propose(hashring.Command{Kind: hashring.KindRebalance, Rebalance: &hashring.Rebalance{Paused: &paused}})
	return movesFault(err)
}

// abortMoves aborts the moves in progress. The replicas stay where they are.
func (c *call) abortMoves() *render.Fault {
	r := c.a.b.Ring()
	var changes []hashring.PlaceChange
	for p := range r.Partitions {
		if m := r.Partitions[p].Moving; m != nil {
			changes = append(changes, hashring.PlaceChange{Partition: uint32(p), Epoch: r.Partitions[p].PlanEpoch(), Kind: hashring.PlaceAbort, From: m.From, To: m.To})
		}
	}
	for some := range slices.Chunk(changes, hashring.MaxMoved) {
		if _, err := c.propose(hashring.Command{Kind: hashring.KindPlaces, Places: &hashring.Places{Changes: some}}); err != nil {
			return movesFault(err)
		}
	}
	return nil
}
