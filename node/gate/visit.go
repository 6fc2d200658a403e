package gate

import (
	"context"
	"log/slog"
	"time"

	"github.com/quoratedb/quorate/internal/access"
	"github.com/quoratedb/quorate/node/loop"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// Visit is one request on its way through the gate. A port keeps it in its own state of the request, so it costs no
// allocation. A port that serves one request at a time may reuse it for the connection's next. The package comment
// lists its steps.
//
// Without a trust directory, the methods for credentials allow everything. With one, a visit may do nothing until
// Identify or Resume has succeeded.
//
// The keys of one request may call Permit, Charge and Do concurrently. The other methods are for one goroutine at a time.
type Visit struct {
	port   *Port
	conn   *Conn
	about  Describer
	caller *Caller // nil until identified, and without a trust directory
	slots  int64
	fiber  *loop.Fiber // of the request, once Identify has run; nil for a goroutine
}

// Visit begins a request. conn may be nil if the gate is not Guarded.
func (p *Port) Visit(conn *Conn, about Describer) Visit {
	return Visit{port: p, conn: conn, about: about}
}

// Identify finds out who sent the request: the owner of a token's secret or, if that is empty, of the client's
// certificate. A failure leaves the visit as it was.
func (v *Visit) Identify(ctx context.Context, secret string, now time.Time) *render.Fault {
	if v.port.gate.guard == nil {
		return nil
	}
	if v.conn == nil {
		return render.Refuse(protocol.Internal, "the connection did not pass the node's gate")
	}
	v.fiber = loop.FiberOf(ctx)
	caller, refusal := v.conn.identify(ctx, secret, now)
	if refusal != nil {
		return v.refuse(caller, "", refusal)
	}
	v.caller = caller
	return nil
}

// Resume is Identify for a port whose credentials belong to the connection. caller is that of an earlier visit on it.
func (v *Visit) Resume(caller *Caller, now time.Time) *render.Fault {
	if v.port.gate.guard == nil {
		return nil
	}
	if refusal := v.conn.checkValid(caller, now); refusal != nil {
		return v.refuse(caller, "", refusal)
	}
	v.caller = caller
	return nil
}

// Recheck refuses a long request whose credentials have expired or been revoked since it was identified.
func (v *Visit) Recheck(now time.Time) *render.Fault {
	if v.caller == nil {
		return nil
	}
	return v.Resume(v.caller, now)
}

// HoldBack pauses a long response for the time that Charge has returned, unless the node stops, and then does Recheck.
func (v *Visit) HoldBack(ctx context.Context, wait time.Duration) *render.Fault {
	g := v.port.gate
	if wait > 0 {
		select {
		case <-time.After(wait):
		case <-g.draining.Done():
			return render.Refuse(protocol.Draining, "this node is stopping")
		case <-ctx.Done():
		}
	}
	return v.Recheck(g.Now())
}

// RefuseAnonymous refuses a caller that has shown no credentials, even while the cluster accepts such callers.
func (v *Visit) RefuseAnonymous(detail string) *render.Fault {
	if v.caller == nil || v.caller != v.port.gate.guard.anonymous {
		return nil
	}
	return v.refuse(v.caller, "", &access.Refusal{Reason: access.Unauthenticated, Detail: detail})
}

// Caller returns who sent the request, or nil if the gate is not Guarded or has not identified anybody.
func (v *Visit) Caller() *Caller { return v.caller }

// Rules returns what the caller may do.
func (v *Visit) Rules() access.Rules {
	switch {
	case v.port.gate.guard == nil:
		return access.Everything
	case v.caller == nil:
		return nil
	}
	return v.caller.token.Rules
}

// Admit counts the request against its token's rates, or refuses it if the token is over one of them.
func (v *Visit) Admit(now time.Time) *render.Fault {
	if v.caller == nil {
		return nil
	}
	return v.refuse(v.caller, "", v.caller.admit(now))
}

// Charge counts further requests, such as the keys of a batch, and bytes sent or received against the token's rates.
// It returns how long the caller must now wait for its next request.
func (v *Visit) Charge(requests, bytes int) time.Duration {
	if v.caller == nil {
		return 0
	}
	return v.caller.charge(requests, bytes)
}

// Permit checks a request against the caller's rules.
func (v *Visit) Permit(req *step.Request) *render.Fault {
	if v.port.gate.guard == nil {
		return nil
	}
	return v.refuse(v.caller, req.Bucket, permit(v.Rules(), req))
}

// PermitBucket checks that the caller may use one of the verbs on at least part of a bucket. It must come before the
// bucket is looked up, so that a refusal does not reveal whether the bucket exists.
func (v *Visit) PermitBucket(verbs access.Verb, bucket string) *render.Fault {
	if v.port.gate.guard == nil || v.Rules().AllowSome(verbs, bucket) {
		return nil
	}
	return v.refuse(v.caller, bucket, access.Deny(verbs))
}

// Deny refuses a request because its caller's Rules lack a verb.
func (v *Visit) Deny(verb access.Verb) *render.Fault {
	return v.refuse(v.caller, "", access.Deny(verb))
}

// Audit logs a call of an administrator and its result, which is "ok" or an error code.
func (v *Visit) Audit(result string) {
	if v.caller != nil {
		v.conn.audit(slog.LevelInfo, v.caller, v.about.Describe(), result)
	}
}

var refusalCodes = [...]protocol.Code{
	access.Unauthenticated: protocol.Unauthenticated,
	access.Denied:          protocol.PermissionDenied,
	access.Limited:         protocol.RateLimited,
	access.Undecided:       protocol.Starting,
}

// refuse logs a refusal and returns its fault, or nil if refusal is nil. bucket may be empty or malformed.
func (v *Visit) refuse(caller *Caller, bucket string, refusal *access.Refusal) *render.Fault {
	if refusal == nil {
		return nil
	}
	if v.conn != nil && v.port.gate.guard != nil {
		v.fiber.StepAside() // the log may block
		action := v.about.Describe()
		if protocol.ValidBucketName(bucket) {
			action.Bucket = bucket
		}
		v.conn.logRefusal(caller, action, refusal)
	}
	return &render.Fault{Code: refusalCodes[refusal.Reason], Detail: refusal.Detail, Wait: refusal.Wait}
}
