package httpapi

import (
	"fmt"
	"net/http"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// primariesBody is the body of POST /v1/cluster/primaries.
type primariesBody struct {
	Partition *int   `json:"partition"`
	To        string `json:"to"` // node name
}

// primariesJSON describes the requested hand-over.
type primariesJSON struct {
	Partition int     `json:"partition"`
	From      *string `json:"from"`
	To        string  `json:"to"`
	Epoch     uint64  `json:"epoch"` // of the partition's strong configuration before the move
}

// movePrimary asks for the graceful hand-over of one partition to another of its
// members. It is done when GET /v1/cluster/ring shows it.
func (c *call) movePrimary() {
	var body primariesBody
	f := c.decode(&body, maxControlBody)
	if f == nil && body.Partition == nil {
		f = render.Refuse(protocol.InvalidArgument, "partition is missing")
	}
	if f == nil {
		f = c.checkPartition(*body.Partition)
	}
	if f != nil {
		c.fail(f)
		return
	}
	ctx, cancel, f := c.controlContext()
	if f != nil {
		c.fail(f)
		return
	}
	defer cancel()
	r, p := c.a.b.Ring(), *body.Partition
	to, f := moveTarget(r, p, body.To)
	if f != nil {
		c.fail(f)
		return
	}
	part := &r.Partitions[p]
	if part.Primary != to {
		if !c.a.b.Alive(to) {
			c.fail(render.Refuse(protocol.PrimaryUnavailable, "node "+body.To+" is not reachable and cannot take over"))
			return
		}
		if err := c.a.b.MovePrimary(ctx, uint32(p), to); err != nil {
			c.fail(proposeFault(err))
			return
		}
	}
	c.json(http.StatusAccepted, primariesJSON{p, c.a.self.Primary(r, part.Primary), body.To, part.Strong.Epoch})
}

// moveTarget returns the store of the named node, which must be a member of partition p.
func moveTarget(r *hashring.Ring, p int, node string) (hashring.SID, *render.Fault) {
	strong := r.Partitions[p].Strong
	if strong == nil {
		return hashring.SID{}, render.Refuse(protocol.InvalidArgument, fmt.Sprintf("partition %d has no primary: no strong bucket has been created yet", p))
	}
	st, ok := r.StoreByNode(node)
	if !ok {
		return hashring.SID{}, render.Refuse(protocol.InvalidArgument, `"to" is not the name of a node`)
	}
	if !strong.IsMember(st.SID) {
		return hashring.SID{}, render.Refuse(protocol.InvalidArgument, fmt.Sprintf("node %s is not a member of partition %d and cannot lead it", node, p))
	}
	return st.SID, nil
}
