package client

import (
	"context"
	"net/http"

	"github.com/quoratedb/quorate/protocol"
)

// Hints returns the writes that wait for stores which missed them.
func (a *Admin) Hints(ctx context.Context) (*Document[protocol.HintReport], error) {
	return fetch[protocol.HintReport](ctx, a.c, read("/v1/hints"))
}

// Repair returns the known differences between replicas, and the state of purge rounds.
func (a *Admin) Repair(ctx context.Context) (*Document[protocol.RepairReport], error) {
	return fetch[protocol.RepairReport](ctx, a.c, read("/v1/repair"))
}

// StartRepair makes the nodes compare the replicas of a partition now, or of all if partition is nil.
func (a *Admin) StartRepair(ctx context.Context, partition *int) (*Document[protocol.RepairStart], error) {
	request := protocol.RepairRequest{Partition: partition}
	return fetch[protocol.RepairStart](ctx, a.c, change(http.MethodPost, "/v1/repair", request))
}

// ForceFull is a last resort for eventual buckets. It gives up the lost owners of the given partitions, or of all that
// have no full owner left. Without apply it only returns the plan. With it, acknowledged writes may be lost, and it
// is sent once.
func (a *Admin) ForceFull(ctx context.Context, partitions []int, apply bool) (*Document[protocol.ForcedFill], error) {
	request := protocol.RepairRequest{ForceFull: true, Partitions: partitions, Apply: apply}
	return fetch[protocol.ForcedFill](ctx, a.c, lastResort("/v1/repair", request, apply))
}

// Recover is a last resort for strong partitions, or a Raft group, that have lost their majority. Without
// request.Apply it only returns the plan. With it, acknowledged writes may be lost, and it is sent once.
func (a *Admin) Recover(ctx context.Context, request protocol.RecoveryRequest) (*Document[protocol.Recovery], error) {
	return fetch[protocol.Recovery](ctx, a.c, lastResort("/v1/cluster/recover", request, request.Apply))
}

// lastResort returns a request that is a read as long as it only plans.
func lastResort(path string, body any, apply bool) route {
	if !apply {
		return readWith(path, body)
	}
	return change(http.MethodPost, path, body).sentOnce()
}
