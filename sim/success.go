package sim

import (
	"fmt"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// checkSuccess reports a request that has failed although nothing is wrong with the cluster. The other checks
// accept any failure that tells its fate, so they would pass a cluster that serves nothing.
//
// It applies while load.mustSucceed is set, and only to requests with the default deadline.
func (l *load) checkSuccess(w *World, c *call) {
	if !l.mustSucceed || c.req.Timeout != 0 || succeeded(c.reply) {
		return
	}
	result := "no answer"
	if c.reply != nil {
		result = formatReply(c, c.reply, c.reply.AtMS)
	}
	w.violate(Violation{
		Check:  "liveness",
		Kind:   "FAILED",
		Detail: fmt.Sprintf("a healthy cluster failed %s at %s: %s", formatRequest(c), c.node.name, result),
	})
}

// succeeded reports whether a request was served, or refused because of what its key holds.
func succeeded(r *step.Reply) bool {
	if r == nil {
		return false
	}
	switch r.Code {
	case protocol.OK:
		return r.List == nil || r.List.Complete
	case protocol.KeyNotFound, protocol.PreconditionFailed, protocol.Conflict, protocol.SiblingLimit:
		return true
	}
	return false
}
