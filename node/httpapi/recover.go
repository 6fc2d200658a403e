package httpapi

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// This file implements forced recovery of strong partitions (T5). An operator requests it when a majority
// of a partition's members is unreachable or lost.

// NodeLogs holds one live node's log positions in strong partitions.
type NodeLogs struct {
	SID  hashring.SID               `json:"sid"`
	Logs map[uint32]protocol.LogEnd `json:"logs"` // by partition
}

// recoverBody is the body of POST /v1/cluster/recover. An empty body plans for every partition that needs
// recovery.
type recoverBody struct {
	Partitions []int    `json:"partitions"`
	From       []string `json:"from"` // at most two node names; default: the reachable nodes with the newest logs
	Apply      bool     `json:"apply"`
}

type recoverJSON struct {
	Applied     bool            `json:"applied"`
	RingVersion uint64          `json:"ring_version"`
	Partitions  []recoveredJSON `json:"partitions"`
	Refused     []refusedJSON   `json:"refused"`
	// Cluster is set if the Raft group has lost its majority. The whole cluster is then recovered first,
	// including its partitions.
	Cluster *protocol.Refound `json:"cluster,omitempty"`
}

// recoveredJSON is the recovery plan for a partition that has lost its majority.
type recoveredJSON struct {
	Partition   int          `json:"partition"`
	Epoch       uint64       `json:"epoch"` // of its strong configuration
	Incarnation uint64       `json:"incarnation"`
	Members     []memberJSON `json:"members"`
	From        []string     `json:"from"` // nodes whose logs are kept
	Primary     string       `json:"primary"`
	GivesUp     []string     `json:"gives_up"` // excluded members; wipe them before they rejoin
	Empty       bool         `json:"empty"`    // no member has a log, so the partition restarts empty
	change      hashring.StrongChange

	recoveries uint64 // of the partition, before this one
}

// memberJSON is the current state of a member, with its log if it answered.
type memberJSON struct {
	ownerJSON
	Log *protocol.LogEnd `json:"log"`
}

// recovery is a snapshot of the ring and the nodes' log positions.
type recovery struct {
	a     *apiHandler
	r     *hashring.Ring
	heard map[hashring.SID]*NodeLogs
	from  []hashring.SID // chosen by the operator
}

// recoverStrong plans or carries out a forced recovery.
func (c *call) recoverStrong() {
	var body recoverBody
	f := c.decodeOptional(&body, maxControlBody)
	c.a.b.RefreshRing(c.ctx)
	if f == nil {
		f = c.checkPartitions(body.Partitions)
	}
	if f != nil {
		c.fail(f)
		return
	}
	if c.refound(body.Apply) {
		return
	}
	x := recovery{a: c.a, r: c.a.b.Ring(), heard: map[hashring.SID]*NodeLogs{}}
	if x.from, f = recoverFrom(x.r, body.From); f != nil {
		c.fail(f)
		return
	}
	logs := c.a.b.StrongLogs(c.ctx)
	for i := range logs {
		x.heard[logs[i].SID] = &logs[i]
	}
	out := x.plan(body.Partitions)
	if !body.Apply || len(out.Partitions)+len(out.Refused) == 0 {
		c.json(http.StatusOK, out)
		return
	}
	if len(out.Refused) > 0 && (len(body.Partitions) > 0 || len(out.Partitions) == 0) { // otherwise recover the rest and list the refusals in the response
		c.fail(render.Refuse(protocol.Conflict, fmt.Sprintf("partition %d: %s", out.Refused[0].Partition, out.Refused[0].Reason)))
		return
	}
	if err := c.recoverAll(out.Partitions); err != nil {
		c.fail(lossFault(err))
		return
	}
	out.Applied, out.RingVersion = true, c.a.b.Ring().Version
	c.a.Log.Warn("an operator has recovered strong partitions without a majority", "partitions", len(out.Partitions))
	c.json(http.StatusOK, out)
}

// recoverBatch is how many partitions fit into one ring command.
const recoverBatch = 128

func (c *call) recoverAll(rows []recoveredJSON) error {
	for some := range slices.Chunk(rows, recoverBatch) {
		var changes []hashring.StrongChange
		for i := range some {
			changes = append(changes, some[i].change)
		}
		st, err := c.propose(hashring.Command{Kind: hashring.KindStrong, Strong: &hashring.StrongChanges{Changes: changes}})
		if err != nil {
			return err
		}
		for i := range some {
			if p := some[i].Partition; st != nil && st.Partitions[p].Strong.Recoveries == some[i].recoveries {
				return render.Refuse(protocol.Conflict, fmt.Sprintf("partition %d has changed in the meantime; others may have been recovered, so plan again", p))
			}
		}
	}
	return nil
}

// recoverFrom finds the stores of the named nodes.
func recoverFrom(r *hashring.Ring, names []string) (out []hashring.SID, f *render.Fault) {
	if len(names) > 2 {
		return nil, render.Refuse(protocol.InvalidArgument, `"from" must name at most two nodes: a recovery uses one or two logs`)
	}
	for _, name := range names {
		st, ok := r.StoreByNode(name)
		if !ok || slices.Contains(out, st.SID) {
			return nil, render.Refuse(protocol.InvalidArgument, `"from" names a node twice, or one that is not in the ring`)
		}
		out = append(out, st.SID)
	}
	return out, nil
}

// plan plans the recovery of the named partitions, or of all if none are named. It refuses named
// partitions that still have a majority.
func (x *recovery) plan(named []int) recoverJSON {
	out := recoverJSON{RingVersion: x.r.Version, Partitions: []recoveredJSON{}, Refused: []refusedJSON{}}
	for p := range x.r.Partitions {
		part := &x.r.Partitions[p]
		asked := slices.Contains(named, p)
		if len(named) > 0 && !asked {
			continue
		}
		why := "it has no strong configuration: no strong bucket has been created yet"
		if part.Strong != nil {
			if why = x.majority(part.Strong); why == "" {
				var row recoveredJSON
				if row, why = x.row(p, part); why == "" {
					out.Partitions = append(out.Partitions, row)
					continue
				}
				asked = true // it needs recovery, so report why that is impossible
			}
		}
		if asked {
			out.Refused = append(out.Refused, refusedJSON{p, why})
		}
	}
	return out
}

// majority returns a reason to refuse if every set still has a majority, and "" otherwise.
func (x *recovery) majority(c *hashring.StrongConfig) string {
	for _, set := range c.Sets {
		up := 0
		for _, sid := range set {
			if x.serves(sid) && x.reachable(sid) {
				up++
			}
		}
		if up < hashring.Majority(len(set)) && !plant.Is(plant.RecoverAnyway) {
			return ""
		}
	}
	if plant.Is(plant.RecoverAnyway) {
		return ""
	}
	return "a majority of its members is reachable, so it will recover automatically"
}

func (x *recovery) reachable(sid hashring.SID) bool { return x.heard[sid] != nil || x.a.b.Alive(sid) }

// serves reports whether the ring still trusts a store's data.
func (x *recovery) serves(sid hashring.SID) bool {
	st, ok := x.r.Store(sid)
	return ok && st.State != hashring.StoreSuspect && st.State != hashring.StoreRetired
}

// log returns a store's log position, or nil if it has no trustworthy log.
func (x *recovery) log(p int, c *hashring.StrongConfig, sid hashring.SID) *protocol.LogEnd {
	if n := x.heard[sid]; n != nil && x.serves(sid) && !slices.Contains(c.Lost, sid) {
		if l, ok := n.Logs[uint32(p)]; ok && l.Intact {
			return &l
		}
	}
	return nil
}

// row chooses the members that continue the partition, or returns why none can.
func (x *recovery) row(p int, part *hashring.Partition) (row recoveredJSON, why string) {
	c := part.Strong
	row = recoveredJSON{Partition: p, Epoch: c.Epoch, Incarnation: c.Incarnation, recoveries: c.Recoveries, GivesUp: []string{}}
	var able []hashring.SID // members with a log, newest first
	for _, sid := range c.Members() {
		m := memberJSON{ownerJSON: x.a.owner(x.r, p, sid, x.reachable(sid))}
		if n := x.heard[sid]; n != nil {
			if l, ok := n.Logs[uint32(p)]; ok {
				m.Log = &l
			}
		}
		row.Members = append(row.Members, m)
		if x.log(p, c, sid) != nil {
			able = append(able, sid)
		}
	}
	slices.SortStableFunc(able, func(a, b hashring.SID) int {
		la, lb := x.log(p, c, a), x.log(p, c, b)
		return cmp.Or(cmp.Compare(lb.Epoch, la.Epoch), cmp.Compare(lb.Index, la.Index))
	})
	stores := slices.DeleteFunc(slices.Clone(able), func(sid hashring.SID) bool { return len(x.from) > 0 && !slices.Contains(x.from, sid) })
	switch {
	case len(stores) > 0:
		stores = stores[:min(2, len(stores))]
	case len(able) > 0:
		return row, "none of the named nodes has its log, but node " + x.a.self.NodeName(x.r, able[0]) + " does"
	case len(x.from) == 0:
		return row, "no reachable member has a log that can be trusted; name a node in service to restart the partition there without keys"
	default:
		for _, sid := range x.from {
			if n := x.heard[sid]; n == nil || !x.serves(sid) || slices.Contains(c.Lost, sid) || n.Logs[uint32(p)] != (protocol.LogEnd{}) {
				return row, "node " + x.a.self.NodeName(x.r, sid) + " is not in service, its log is damaged, or an earlier recovery excluded it"
			}
		}
		stores, row.Empty = x.from[:1], true
	}
	for _, sid := range c.Members() {
		if !slices.Contains(stores, sid) {
			row.GivesUp = append(row.GivesUp, x.a.self.NodeName(x.r, sid))
		}
	}
	row.From, row.Primary = x.a.self.Names(x.r, stores), x.a.self.NodeName(x.r, stores[0])
	row.change = hashring.StrongChange{Partition: uint32(p), Epoch: c.Epoch, Kind: hashring.StrongRecover, Primary: stores[0], Stores: stores}
	return row, ""
}
