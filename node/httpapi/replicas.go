package httpapi

import (
	"fmt"
	"net/http"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// replicasJSON is the response of POST /v1/cluster/replicas.
type replicasJSON struct {
	Replicas int `json:"replicas"`
	// Becomes is the target while replica lists are still shrinking.
	Becomes int `json:"becomes,omitempty"`
}

// setReplicas changes how many replicas a partition has.
func (c *call) setReplicas() {
	var body struct {
		Replicas int `json:"replicas"`
	}
	f := c.decode(&body, maxControlBody)
	if f == nil {
		c.a.b.RefreshRing(c.ctx)
		f = c.checkMoves()
	}
	if f == nil {
		f = checkReplicas(c.a.b.Ring(), body.Replicas)
	}
	if f == nil {
		f = c.checkSpace(body.Replicas)
	}
	if f == nil {
		_, err := c.propose(hashring.Command{Kind: hashring.KindSetReplicas, SetReplicas: &hashring.SetReplicas{Replicas: body.Replicas}})
		f = movesFault(err)
	}
	if f != nil {
		c.fail(f)
		return
	}
	r := c.a.b.Ring()
	c.json(http.StatusOK, replicasJSON{r.Replicas, r.Fewer})
}

// checkSpace checks that the disks have space for more replicas.
func (c *call) checkSpace(replicas int) *render.Fault {
	next := *c.a.b.Ring().State
	if replicas <= next.Replicas {
		return nil
	}
	next.Replicas, next.Fewer = replicas, 0
	if why := c.a.forecast(&next, c.clusterNodes()).objection(true); why != "" {
		return render.Refuse(protocol.Conflict, fmt.Sprintf("%d replicas do not fit: %s", replicas, why))
	}
	return nil
}

// checkReplicas checks that the replica count is in range and that there are enough stores.
func checkReplicas(r *hashring.Ring, replicas int) *render.Fault {
	stores := 0
	for i := range r.Stores {
		if st := r.Stores[i].State; st == hashring.StoreUp || st == hashring.StoreDown {
			stores++
		}
	}
	switch {
	case replicas < 1 || replicas > hashring.MaxReplicas:
		return render.Refuse(protocol.InvalidArgument, fmt.Sprintf("replicas is %d, but must be 1 to %d", replicas, hashring.MaxReplicas))
	case replicas > stores && replicas > r.Replicas:
		return render.Refuse(protocol.Conflict, fmt.Sprintf("%d replicas need as many nodes, but only %d are available and not draining: add nodes first", replicas, stores))
	}
	return nil
}
