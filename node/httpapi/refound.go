package httpapi

import (
	"errors"
	"net/http"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// refound answers the request and returns true if the Raft group has lost its majority.
func (c *call) refound(apply bool) bool {
	plan, err := c.a.b.Refound(c.ctx, apply)
	switch {
	case errors.Is(err, hashring.ErrMaybeProposed):
		c.fail(proposeFault(err))
	case err != nil:
		c.fail(render.Refuse(protocol.Conflict, err.Error()))
	case plan == nil:
		return false
	default:
		out := recoverJSON{Applied: apply, Partitions: []recoveredJSON{}, Refused: []refusedJSON{}, Cluster: plan}
		if r := c.a.b.Ring(); r != nil {
			out.RingVersion = r.Version
		}
		c.json(http.StatusOK, out)
	}
	return true
}
