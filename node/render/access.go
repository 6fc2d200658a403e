package render

import (
	"github.com/quoratedb/quorate/internal/access"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// Permit returns nil if the rules allow a request. Every request for keys passes here with its decoded key,
// whichever route or front end it came by.
func Permit(rules access.Rules, req *step.Request) *access.Refusal {
	verb, key := access.Admin, req.Key // an operation that is not listed is for administrators
	switch req.Op {
	case protocol.OpAtomic:
		for i := range req.Steps {
			step := step.Request{Request: protocol.Request{Op: req.Steps[i].Op, Bucket: req.Bucket, Key: req.Steps[i].Key}}
			if no := Permit(rules, &step); no != nil {
				return no
			}
		}
		return nil
	case protocol.OpGet, protocol.OpInspect, protocol.OpCheck:
		verb = access.Read
	case protocol.OpPut, protocol.OpDelete, protocol.OpExpire:
		verb = access.Write
	case protocol.OpIncrement:
		// It returns the number. Hiding that would not help: a caller could still find it by trying which
		// increments overflow.
		if !rules.Allow(access.Read, req.Bucket, key) {
			return access.Deny(access.Read)
		}
		verb = access.Write
	case protocol.OpWatch: // it shows what a list shows
		return Permit(rules, &step.Request{Request: protocol.Request{Op: protocol.OpList, Bucket: req.Bucket}, List: step.ListRequest{Prefix: req.Watch.Prefix, Values: req.Watch.Values}})
	case protocol.OpList: // its start, end and cursor can only narrow the prefix
		verb, key = access.List, req.List.Prefix
		if req.List.Values && !rules.Allow(access.Read, req.Bucket, key) {
			return access.Deny(access.Read)
		}
	}
	if !rules.Allow(verb, req.Bucket, key) {
		return access.Deny(verb)
	}
	return nil
}

// Withhold returns the reply to a permitted request without what the rules do not let the caller read. The
// context of a counter holds the total of each share, and a delete returns a context. rep is not changed.
func Withhold(rules access.Rules, req *step.Request, rep *step.Reply) *step.Reply {
	if rep.Context.Counter == nil || rules.Allow(access.Read, req.Bucket, req.Key) {
		return rep
	}
	bare := *rep
	bare.Context.Counter = nil
	return &bare
}

var refusalCodes = [...]protocol.Code{access.Unauthenticated: protocol.Unauthenticated, access.Denied: protocol.PermissionDenied, access.Limited: protocol.RateLimited, access.Undecided: protocol.Starting}

// FromRefusal returns the fault for a refusal, or nil if there is none.
func FromRefusal(no *access.Refusal) *Fault {
	if no == nil {
		return nil
	}
	return &Fault{Code: refusalCodes[no.Reason], Detail: no.Detail, Wait: no.Wait}
}
