package gate

import (
	"github.com/quoratedb/quorate/internal/access"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// permit returns nil if the rules allow a request. Every request for keys passes here with its decoded key, whichever
// route or port it came by.
func permit(rules access.Rules, req *step.Request) *access.Refusal {
	switch req.Op {
	case protocol.OpAtomic:
		for i := range req.Steps {
			if refusal := permitOp(rules, req.Steps[i].Op, req.Bucket, req.Steps[i].Key); refusal != nil {
				return refusal
			}
		}
		return nil
	case protocol.OpList: // its start, end and cursor can only narrow the prefix
		return permitList(rules, req.Bucket, req.List.Prefix, req.List.Values)
	case protocol.OpWatch: // it shows what a list shows
		return permitList(rules, req.Bucket, req.Watch.Prefix, req.Watch.Values)
	}
	return permitOp(rules, req.Op, req.Bucket, req.Key)
}

// permitOp checks an operation on one key.
func permitOp(rules access.Rules, op protocol.Op, bucket string, key []byte) *access.Refusal {
	switch op {
	case protocol.OpGet, protocol.OpInspect, protocol.OpCheck:
		return require(rules, access.Read, bucket, key)
	case protocol.OpPut, protocol.OpDelete, protocol.OpExpire:
		return require(rules, access.Write, bucket, key)
	case protocol.OpIncrement:
		// It returns the number. Hiding that would not help: a caller could still find it by trying which increments
		// overflow.
		if refusal := require(rules, access.Read, bucket, key); refusal != nil {
			return refusal
		}
		return require(rules, access.Write, bucket, key)
	}
	return require(rules, access.Admin, bucket, key) // an operation that is not listed is for administrators
}

func permitList(rules access.Rules, bucket string, prefix []byte, withValues bool) *access.Refusal {
	if withValues {
		if refusal := require(rules, access.Read, bucket, prefix); refusal != nil {
			return refusal
		}
	}
	return require(rules, access.List, bucket, prefix)
}

func require(rules access.Rules, verb access.Verb, bucket string, key []byte) *access.Refusal {
	if !rules.Allow(verb, bucket, key) {
		return access.Deny(verb)
	}
	return nil
}

// Withhold returns the reply to a permitted request without what the caller may not read: the context of a counter
// holds the total of each share, and a delete returns a context. rep is not changed. Do has already applied it.
func (v *Visit) Withhold(req *step.Request, rep *step.Reply) *step.Reply {
	if rep.Context.Counter == nil || v.Rules().Allow(access.Read, req.Bucket, req.Key) {
		return rep
	}
	bare := *rep
	bare.Context.Counter = nil
	return &bare
}
