package httpapi

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// This file reports possible data loss (D2, T5) and implements forced recovery of eventual buckets. See
// recover.go for strong buckets.

// PossibleLoss lists the partitions in which an operator has accepted data loss. Entries are permanent.
type PossibleLoss struct {
	Eventual []int `json:"eventual"` // repair force-full
	Strong   []int `json:"strong"`   // ring recover
}

// PossibleLossOf returns the losses recorded in the ring, or nil if there are none.
func PossibleLossOf(r *hashring.Ring) *PossibleLoss {
	if r == nil {
		return nil
	}
	l := &PossibleLoss{Eventual: []int{}, Strong: []int{}}
	for p := range r.Partitions {
		part := &r.Partitions[p]
		if part.Loss != 0 {
			l.Eventual = append(l.Eventual, p)
		}
		if part.Strong != nil && part.Strong.PossibleLoss {
			l.Strong = append(l.Strong, p)
		}
	}
	if len(l.Eventual)+len(l.Strong) == 0 {
		return nil
	}
	return l
}

// forceJSON is the response to force_full, whether applied or only planned.
type forceJSON struct {
	Applied     bool          `json:"applied"`
	RingVersion uint64        `json:"ring_version"`
	Partitions  []forcedJSON  `json:"partitions"`
	Refused     []refusedJSON `json:"refused"` // only partitions that the request named
}

// refusedJSON is a partition that does not need recovery or cannot be recovered.
type refusedJSON struct {
	Partition int    `json:"partition"`
	Reason    string `json:"reason"`
}

// forcedJSON is a partition with no reachable full owner.
type forcedJSON struct {
	Partition int         `json:"partition"`
	Epoch     uint64      `json:"epoch"`
	N         int         `json:"n"` // none of its first n owners is both full and reachable
	GivesUp   []ownerJSON `json:"gives_up"`
	Full      []string    `json:"full"` // nodes that become full; if none, the first new store starts empty
}

// ownerJSON is the current state of an owner.
type ownerJSON struct {
	Node    string `json:"node"`
	State   string `json:"state"`   // from the ring state; "building" if it was never full
	Answers bool   `json:"answers"` // alive according to gossip, or it has just answered
}

// forceFull plans or applies the recovery of partitions that have lost their last full owner. The command
// carries epochs, so an outdated plan is refused as a whole.
func (c *call) forceFull(named []int, apply bool) {
	c.a.b.RefreshRing(c.ctx)
	r := c.a.b.Ring()
	if f := c.checkPartitions(named); f != nil {
		c.fail(f)
		return
	}
	if lost, err := c.a.b.Refound(c.ctx, false); err == nil && lost != nil && lost.Refused == "" {
		c.fail(render.Refuse(protocol.Conflict, "the Raft group has lost its majority: run `quorate ring recover` first"))
		return
	}
	answers := c.a.b.Alive
	plan := hashring.PlanForce(r.State, answers)
	out := forceJSON{RingVersion: r.Version, Partitions: []forcedJSON{}, Refused: []refusedJSON{}}
	var places []hashring.ForcePlace
	for _, f := range plan {
		if len(named) > 0 && !slices.Contains(named, int(f.Partition)) {
			continue
		}
		places = append(places, f.ForcePlace)
		row := forcedJSON{Partition: int(f.Partition), Epoch: f.Epoch, N: f.N, GivesUp: []ownerJSON{}, Full: c.a.self.Names(r, f.Become)}
		for _, sid := range f.GiveUp {
			row.GivesUp = append(row.GivesUp, c.a.owner(r, int(f.Partition), sid, answers(sid)))
		}
		out.Partitions = append(out.Partitions, row)
	}
	for _, p := range named {
		if !slices.ContainsFunc(places, func(pl hashring.ForcePlace) bool { return int(pl.Partition) == p }) {
			out.Refused = append(out.Refused, refusedJSON{p, "it has a reachable full owner, or it has no owner left to give up and is waiting for new stores"})
		}
	}
	if apply && len(out.Refused) > 0 {
		c.fail(render.Refuse(protocol.Conflict, fmt.Sprintf("partition %d: %s", out.Refused[0].Partition, out.Refused[0].Reason)))
		return
	}
	if apply && len(places) > 0 {
		if err := c.force(places); err != nil {
			c.fail(lossFault(err))
			return
		}
		out.Applied, out.RingVersion = true, c.a.b.Ring().Version
		c.a.Log.Warn("an operator has given up the last full owners of partitions", "partitions", len(places))
	}
	c.json(http.StatusOK, out)
}

// force commits the places, in several commands if necessary.
func (c *call) force(places []hashring.ForcePlace) error {
	for some := range slices.Chunk(places, hashring.MaxForced) {
		if _, err := c.propose(hashring.Command{Kind: hashring.KindForce, Force: &hashring.Force{Places: some}}); err != nil {
			return err
		}
	}
	return nil
}

// lossFault converts the error of a forced recovery to a fault.
func lossFault(err error) *render.Fault {
	f := proposeFault(err)
	if f.Code == protocol.InvalidArgument { // the ring has changed since the plan was made
		f.Code = protocol.Conflict
	}
	return f
}

// checkPartitions rejects partition numbers that are out of range.
func (c *call) checkPartitions(named []int) *render.Fault {
	f := c.checkPartition(0)
	for _, p := range named {
		f = cmp.Or(f, c.checkPartition(p))
	}
	return f
}

// owner describes a store of p.
func (a *apiHandler) owner(r *hashring.Ring, p int, sid hashring.SID, answers bool) ownerJSON {
	o := ownerJSON{Node: a.self.NodeName(r, sid), Answers: answers}
	if st, ok := r.Store(sid); ok {
		o.State, o.Answers = string(st.State), answers && st.State != hashring.StoreSuspect
		if st.State == hashring.StoreUp && slices.Contains(r.Partitions[p].Building, sid) {
			o.State = "building"
		}
	}
	return o
}
