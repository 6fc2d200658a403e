package admin

import (
	"context"
	"fmt"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
)

// Readiness tells load balancers and orchestrators whether this node should get requests.
type Readiness struct {
	self   hashring.SID
	ring   *ringAccess
	health LocalHealth
}

// ReadyOptions selects the checks that a probe wants on top of the usual ones.
type ReadyOptions struct {
	Sync   bool // all of this node's replicas are full and have caught up, so that another node may stop
	Quorum bool // this node is not cut off from the others
}

// Checks returns the conditions of readiness. The node is ready if all of them are OK.
func (r *Readiness) Checks(ctx context.Context, options ReadyOptions) []protocol.Check {
	checks := r.health.Ready()
	ring := r.ring.Ring()
	if options.Sync && ring != nil {
		checks = append(checks, r.checkSync(ctx, ring))
	}
	if options.Quorum {
		checks = append(checks, r.checkQuorum())
	}
	return checks
}

func (r *Readiness) checkSync(ctx context.Context, ring *hashring.Ring) protocol.Check {
	building, owned := ring.Owned(r.self)
	if building > 0 {
		return protocol.Check{Name: "sync", Detail: fmt.Sprintf("%d of its %d partitions are not full yet", building, owned)}
	}
	if behind := r.health.Behind(ctx); behind > 0 {
		return protocol.Check{Name: "sync", Detail: BehindNote(behind)}
	}
	return protocol.Check{Name: "sync", OK: true, Detail: fmt.Sprintf("all of its %d partitions are full and have caught up", owned)}
}

func (r *Readiness) checkQuorum() protocol.Check {
	if why := r.health.NoQuorum(); why != "" {
		return protocol.Check{Name: "quorum", Detail: why}
	}
	return protocol.Check{Name: "quorum", OK: true, Detail: "it reaches a majority of the replicas of most partitions"}
}
