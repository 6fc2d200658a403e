package validate

import (
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

func forStrong(req *step.Request) (fault *render.Fault) {
	if fault := refuseEventualParameters(req); fault != nil {
		return fault
	}
	write := req.Op.Writes()
	if write && req.Consistency != "" {
		return invalid("a strong write always needs a majority; consistency is for reads")
	}
	if fault := checkStrongTTL(req); fault != nil {
		return fault
	}
	if !write { // its conditions are evaluated on the reply
		req.Level, fault = Level(req.Consistency)
		return fault
	}
	if req.IdempotencyKey != "" {
		req.StrongID = StrongID(req.IdempotencyKey)
	}
	req.If, fault = render.Condition(req.IfMatch, req.IfNoneMatch)
	return fault
}

// Step is ForBucket for a step of an atomic batch, where a read may have a condition too.
func Step(req *step.Request) (fault *render.Fault) {
	if fault := forStrong(req); fault != nil {
		return fault
	}
	req.If, fault = render.Condition(req.IfMatch, req.IfNoneMatch)
	return fault
}

func refuseEventualParameters(req *step.Request) *render.Fault {
	const (
		ofCounts = " is for eventual buckets: a strong write needs a majority, " +
			"and a strong read takes consistency leader, quorum, replica or stale"
		ofTokens = " is for eventual buckets; a strong bucket compares ETags (If-Match) and its reads need no token"
	)
	write := req.Op.Writes()
	switch {
	case req.R != 0:
		return invalid("r" + ofCounts)
	case req.W != 0:
		return invalid("w" + ofCounts)
	case req.PW != 0:
		return invalid("pw" + ofCounts)
	case req.Sloppy != protocol.Unset:
		return invalid("sloppy" + ofCounts)
	case write && req.ContextToken != "":
		return render.Refuse(protocol.ContextInvalid, contextHeader+ofTokens)
	case !write && req.AfterToken != "":
		return render.Refuse(protocol.ContextInvalid, readAfterHeader+ofTokens)
	}
	return nil
}

func checkStrongTTL(req *step.Request) *render.Fault {
	switch {
	case req.TTL == 0 && req.Op == protocol.OpExpire:
		return invalid("ttl is missing; it must be a duration such as 30s, or 0 for no expiry")
	case req.TTL == 0:
		return nil
	case req.TTL == step.KeepTTL && req.Op == protocol.OpPut:
		return nil
	}
	return TTL(req.TTL)
}

// Level parses the consistency level of a strong read; "" is the default.
func Level(name string) (protocol.Level, *render.Fault) {
	level, known := protocol.ParseLevel(name)
	if !known {
		return level, invalid("consistency must be leader, lease, quorum, replica or stale in a strong bucket")
	}
	return level, nil
}
