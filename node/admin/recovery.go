package admin

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// Recovery brings back partitions that cannot recover by themselves, at the price of writes that only the lost stores
// had. The ring records that such a loss is possible. Its commands carry epochs, so it refuses an outdated plan.
type Recovery struct {
	self  render.Self
	ring  *ringAccess
	peers Peers
	log   *slog.Logger
}

// ForceFull plans the recovery of partitions whose eventual buckets have lost their last full owner (D2), and with
// apply carries it out. It covers the named partitions, or all that need it if none are named.
func (r *Recovery) ForceFull(ctx context.Context, timeout time.Duration, named []int, apply bool) (*protocol.ForcedFill, error) {
	ring, err := r.latestWith(ctx, named)
	if err != nil {
		return nil, err
	}
	refound, err := r.ring.Refound(ctx, false)
	if err == nil && refound != nil && refound.Refused == "" {
		return nil, refuse(protocol.Conflict, "the Raft group has lost its majority: run `quorate ring recover` first")
	}
	doc, places := r.planForce(ring, named)
	if apply && len(doc.Refused) > 0 {
		return nil, errRefused(doc.Refused[0])
	}
	if !apply || len(places) == 0 {
		return doc, nil
	}
	edit := r.ring.edit(timeout)
	for batch := range slices.Chunk(places, hashring.MaxForced) {
		cmd := hashring.Command{Kind: hashring.KindForce, Force: &hashring.Force{Places: batch}}
		if _, err := edit.commit(ctx, cmd); err != nil {
			return nil, edit.failed(conflictError(err))
		}
	}
	r.log.Warn("an operator has given up the last full owners of partitions", "partitions", len(places))
	doc.Applied = true
	doc.RingVersion = r.ring.Ring().Version
	return doc, nil
}

// planForce returns the plan as the operator sees it, and as the ring takes it.
func (r *Recovery) planForce(ring *hashring.Ring, named []int) (*protocol.ForcedFill, []hashring.ForcePlace) {
	doc := &protocol.ForcedFill{
		RingVersion: ring.Version,
		Partitions:  []protocol.ForcedPartition{},
		Refused:     []protocol.RefusedPartition{},
	}
	var places []hashring.ForcePlace
	planned := map[int]bool{}
	for _, forced := range hashring.PlanForce(ring.State, r.peers.Alive) {
		p := int(forced.Partition)
		if len(named) > 0 && !slices.Contains(named, p) {
			continue
		}
		row := protocol.ForcedPartition{
			Partition: p,
			Epoch:     forced.Epoch,
			N:         forced.N,
			GivesUp:   []protocol.OwnerState{},
			Full:      r.self.Names(ring, forced.Become),
		}
		for _, sid := range forced.GiveUp {
			row.GivesUp = append(row.GivesUp, r.describeOwner(ring, p, sid, r.peers.Alive(sid)))
		}
		doc.Partitions = append(doc.Partitions, row)
		places = append(places, forced.ForcePlace)
		planned[p] = true
	}
	for _, p := range named {
		if !planned[p] {
			const reason = "it has a reachable full owner, or it has no owner left to give up and is waiting for new stores"
			doc.Refused = append(doc.Refused, protocol.RefusedPartition{Partition: p, Reason: reason})
		}
	}
	return doc, places
}

// Recover plans the recovery of strong partitions that have lost the majority of their members (T5), and carries it
// out if the request says so. If the Raft group has lost its majority, it recovers the whole cluster instead.
func (r *Recovery) Recover(ctx context.Context, timeout time.Duration, req *protocol.RecoveryRequest) (*protocol.Recovery, error) {
	if _, err := r.latestWith(ctx, req.Partitions); err != nil {
		return nil, err
	}
	refound, err := r.ring.Refound(ctx, req.Apply)
	switch {
	case errors.Is(err, hashring.ErrMaybeProposed):
		return nil, commandError(err)
	case err != nil:
		return nil, refuse(protocol.Conflict, "%v", err)
	case refound == nil:
		return r.recoverPartitions(ctx, timeout, req)
	}
	doc := &protocol.Recovery{
		Applied:    req.Apply,
		Partitions: []protocol.RecoveredPartition{},
		Refused:    []protocol.RefusedPartition{},
		Cluster:    refound,
	}
	if ring := r.ring.Ring(); ring != nil {
		doc.RingVersion = ring.Version
	}
	return doc, nil
}

func (r *Recovery) recoverPartitions(
	ctx context.Context, timeout time.Duration, req *protocol.RecoveryRequest,
) (*protocol.Recovery, error) {
	planner, err := r.newStrongPlanner(ctx, req.From)
	if err != nil {
		return nil, err
	}
	doc, changes := planner.plan(req.Partitions)
	if !req.Apply {
		return doc, nil
	}
	// A partition that cannot be recovered does not hold up the others, unless the operator named partitions.
	if len(doc.Refused) > 0 && (len(req.Partitions) > 0 || len(changes) == 0) {
		return nil, errRefused(doc.Refused[0])
	}
	if len(changes) == 0 {
		return doc, nil
	}
	edit := r.ring.edit(timeout)
	if err := commitRecoveries(ctx, edit, planner.ring, changes); err != nil {
		return nil, edit.failed(err)
	}
	r.log.Warn("an operator has recovered strong partitions without a majority", "partitions", len(changes))
	doc.Applied = true
	doc.RingVersion = r.ring.Ring().Version
	return doc, nil
}

// maxRecovered is how many partitions fit into one ring command.
const maxRecovered = 128

// commitRecoveries commits changes that were planned on the ring before.
func commitRecoveries(ctx context.Context, edit *edit, before *hashring.Ring, changes []hashring.StrongChange) error {
	for batch := range slices.Chunk(changes, maxRecovered) {
		after, err := edit.commit(ctx, hashring.Command{Kind: hashring.KindStrong, Strong: &hashring.StrongChanges{Changes: batch}})
		if err != nil {
			return conflictError(err)
		}
		// The ring skips an outdated change, and applies the others of its command.
		for _, change := range batch {
			p := change.Partition
			if after.Partitions[p].Strong.Recoveries == before.Partitions[p].Strong.Recoveries {
				return refuse(protocol.Conflict,
					"partition %d has changed in the meantime; others may have been recovered, so plan again", p)
			}
		}
	}
	return nil
}

// latestWith returns the latest ring, if it has the named partitions.
func (r *Recovery) latestWith(ctx context.Context, named []int) (*hashring.Ring, error) {
	ring, err := r.ring.latest(ctx)
	if err != nil {
		return nil, err
	}
	return ring, checkPartitions(ring, named...)
}

// describeOwner describes a store of partition p.
func (r *Recovery) describeOwner(ring *hashring.Ring, p int, sid hashring.SID, reachable bool) protocol.OwnerState {
	owner := protocol.OwnerState{Node: r.self.NodeName(ring, sid), Answers: reachable}
	store, ok := ring.Store(sid)
	if !ok {
		return owner
	}
	owner.State = string(store.State)
	owner.Answers = reachable && store.State != hashring.StoreSuspect
	if store.State == hashring.StoreUp && slices.Contains(ring.Partitions[p].Building, sid) {
		owner.State = "building"
	}
	return owner
}

func errRefused(refused protocol.RefusedPartition) error {
	return refuse(protocol.Conflict, "partition %d: %s", refused.Partition, refused.Reason)
}
