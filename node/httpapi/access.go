package httpapi

import (
	"strings"
	"time"

	"github.com/gorilla/mux"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/access"
	"github.com/quoratedb/quorate/node/guard"
	"github.com/quoratedb/quorate/node/httpapi/h1"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// need is what an operation requires of its caller on a node with a guard. Every operation of a route must
// declare one.
type need struct {
	scope scope
	verb  access.Verb
}

// scope says what a need's verb is checked on, and when.
type scope uint8

const (
	undeclared scope = iota
	onNothing        // no credentials are needed
	onCaller         // any valid credentials will do
	onCluster        // checked before the handler runs
	// onBucket is checked when the handler looks the bucket up, and again on each key that it passes to the
	// node. A handler that does neither must call permit.
	onBucket
)

// The needs of operations.
var (
	needNothing     = need{scope: onNothing}
	needCredentials = need{scope: onCaller}
	needMetrics     = need{onCluster, access.Metrics}
	needAdmin       = need{onCluster, access.Admin}
	needRead        = need{onBucket, access.Read}
	needWrite       = need{onBucket, access.Write}
	needList        = need{onBucket, access.List}
	needBucketAdmin = need{onBucket, access.Admin}
	needAnyVerb     = need{onBucket, access.Read | access.Write | access.List | access.Metrics}
)

// visit is the part of a call that concerns the guard. It is zero on a node without one.
type visit struct {
	conn    *guard.Conn
	who     *guard.Caller // nil until identified
	action  guard.Action
	refused bool // the audit log has a line about it
	moved   int  // body bytes that are not charged yet
}

// authorize identifies the caller and checks what can be checked before the request is parsed.
func (c *call) authorize() *render.Fault {
	if c.a.Guard == nil {
		return nil
	}
	if c.conn = c.guarded(); c.conn == nil {
		return render.Refuse(protocol.Internal, "the connection did not pass the node's guard")
	}
	n := c.op.needs
	var no *access.Refusal
	if n.scope != onNothing {
		c.who, no = c.conn.Identify(c.ctx, bearer(c.h), c.start)
	}
	if c.conn.Spent(c.start) {
		c.closeAfter()
	}
	switch {
	case n.scope == onNothing:
		return nil
	case no != nil:
	case n.scope == undeclared,
		n.scope == onBucket && !c.who.Rules().Mention(n.verb),
		n.scope == onCluster && !c.who.Rules().Allow(n.verb, access.AnyBucket, nil):
		no = access.Deny(n.verb)
	}
	if no == nil {
		no = c.who.Admit(c.start)
	}
	return c.refuse(no)
}

// guarded returns the request's connection, or nil if it does not come from the guard's listener.
func (c *call) guarded() *guard.Conn {
	if c.x != nil {
		conn, _ := c.x.Conn().(*guard.Conn)
		return conn
	}
	conn, _ := h1.ConnOf(c.ctx).(*guard.Conn)
	return conn
}

func (c *call) closeAfter() {
	if c.x != nil {
		c.x.CloseAfter()
	} else {
		c.w.Header()["Connection"] = []string{"close"}
	}
}

// bearer returns the secret in the Authorization header, or "" if there is no such header. A header of any
// other form yields a secret that matches no token.
func bearer(h headers) string {
	lines := h.Values(hdrAuthorization)
	if len(lines) == 0 {
		return ""
	}
	scheme, secret, _ := strings.Cut(lines[0], " ")
	if secret = strings.TrimLeft(secret, " "); len(lines) > 1 || secret == "" || !strings.EqualFold(scheme, "Bearer") {
		return "?"
	}
	return secret
}

// permitBucket checks that the operation is allowed on at least part of a bucket. It comes before the lookup,
// so that a refusal does not reveal whether the bucket exists.
func (c *call) permitBucket(name string) *render.Fault {
	if c.who == nil {
		return nil
	}
	if c.action.Bucket = name; c.mayUse(name) {
		return nil
	}
	return c.refuse(access.Deny(c.op.needs.verb))
}

func (c *call) mayUse(bucket string) bool {
	return c.who == nil || c.op.needs.scope != onBucket || c.who.Rules().AllowSome(c.op.needs.verb, bucket)
}

// permit checks a request for the node against the caller's rules.
func (c *call) permit(req *step.Request) *render.Fault {
	if c.who == nil {
		return nil
	}
	c.action.Bucket = req.Bucket
	return c.refuse(render.Permit(c.who.Rules(), req))
}

// permitOne is like permit for one key of a batch, and may be called concurrently.
func (c *call) permitOne(req *step.Request) *render.Fault {
	if c.who == nil {
		return nil
	}
	no := render.Permit(c.who.Rules(), req)
	if no != nil {
		c.conn.Refused(c.who, c.described(), no)
	}
	return render.FromRefusal(no)
}

// refuse logs a refusal, if there is one, and returns its fault.
func (c *call) refuse(no *access.Refusal) *render.Fault {
	if no != nil {
		c.refused = true
		c.conn.Refused(c.who, c.described(), no)
	}
	return render.FromRefusal(no)
}

// described returns the call as the audit log shows it. It names the route, because the path may hold a key.
func (c *call) described() guard.Action {
	a := c.action
	a.What = "other" // a method or path that the API does not have
	if c.op.route != "" {
		a.What = c.method + " " + c.op.route
	}
	if a.Bucket == "" {
		name, _, named := c.address()
		if name, _ = bucketAction(name); !named && strings.HasPrefix(c.op.route, "/v1/kv/") {
			name = hashring.DefaultBucket
		}
		if protocol.ValidBucketName(name) {
			a.Bucket = name
		}
	}
	if a.Target == "" && c.r != nil {
		if id := mux.Vars(c.r)["id"]; hashring.ValidNodeName(id) && !protocol.WellFormedSecret(id) {
			a.Target = id
		}
	}
	return a
}

// chargeKeys counts a batch as one request for each of its keys.
func (c *call) chargeKeys(n int) {
	if c.who != nil {
		c.who.Charge(n-1, 0)
	}
}

// pace runs between the parts of a streamed response. It slows the stream down to the caller's limits, and
// ends it if the credentials are no longer valid.
func (c *call) pace() *render.Fault { return c.holdBack(c.owed()) }

// owed charges what the stream has sent, and returns how long it must now wait.
func (c *call) owed() time.Duration {
	if c.who == nil {
		return 0
	}
	wait := c.who.Charge(0, c.moved)
	c.moved = 0
	return min(wait, protocol.MaxDeadline)
}

// holdBack waits, unless the node stops, and then checks the credentials.
func (c *call) holdBack(wait time.Duration) *render.Fault {
	if c.who == nil {
		return nil
	}
	if wait > 0 {
		select {
		case <-time.After(wait):
		case <-c.a.stopping.Done():
			return render.Refuse(protocol.Draining, "this node is stopping")
		case <-c.ctx.Done():
		}
	}
	return c.refuse(c.conn.Valid(c.who, c.a.Now()))
}

// endVisit charges the call's bytes, and logs it if it was an admin call.
func (c *call) endVisit() {
	if c.who == nil {
		return
	}
	if !c.refused { // or a client that keeps trying would use up the limit
		c.who.Charge(0, c.moved)
	}
	if c.op.needs.verb == access.Admin && !c.refused {
		c.conn.Audit(c.who, c.described(), c.code.String())
	}
}

// seesDetails reports whether the caller of a probe may see more than its verdict.
func (c *call) seesDetails() bool {
	if c.conn == nil {
		return true
	}
	who, no := c.conn.Identify(c.ctx, bearer(c.h), c.start)
	return no == nil && who.Rules().Allow(access.Metrics, access.AnyBucket, nil)
}
