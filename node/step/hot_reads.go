package step

import (
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/protocol"
)

// Answered reports whether a request has succeeded. A read that finds no value has.
func (r *Reply) Answered() bool { return r.Code == protocol.OK || r.Code == protocol.KeyNotFound }

// includes reports whether the reply meets a request's Quorate-Read-After.
func (r *Reply) Includes(req *Request) bool {
	c, after := &r.Context, &req.After
	return !c.IsZero() && c.Bucket == after.Bucket && c.KeyHash == after.KeyHash && (c.Seen.Dominates(after.Seen) || plant.Is(plant.SharedReadNoSession))
}
