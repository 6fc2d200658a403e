package web

import (
	"strings"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/access"
	"github.com/quoratedb/quorate/node/console"
	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// Need is what an operation requires of its caller on a node with a trust directory.
type Need struct {
	scope scope
	verbs access.Verb // one of them is enough
}

// scope says what a Need's verbs are checked on, and when.
type scope uint8

const (
	undeclared scope = iota
	onNothing        // no credentials are needed
	onCaller         // any valid credentials will do
	onCluster        // checked before the handler runs
	// onBucket is checked when the handler looks the bucket up, and again on each key that it passes to the gate. A
	// handler that does neither must call Permit.
	onBucket
)

// The needs of operations.
var (
	NeedNothing     = Need{scope: onNothing}
	NeedCredentials = Need{scope: onCaller}
	NeedMetrics     = Need{scope: onCluster, verbs: access.Metrics}
	NeedAdmin       = Need{scope: onCluster, verbs: access.Admin}
	NeedRead        = Need{scope: onBucket, verbs: access.Read}
	NeedWrite       = Need{scope: onBucket, verbs: access.Write}
	NeedList        = Need{scope: onBucket, verbs: access.List}
	NeedBucketAdmin = Need{scope: onBucket, verbs: access.Admin}
	NeedAnyVerb     = Need{scope: onBucket, verbs: access.Read | access.Write | access.List | access.Metrics}
)

// isAdministration reports whether the operation may use the slots that the gate keeps for operators. A backup may not,
// because it is load like an application's.
func (o *Operation) isAdministration() bool {
	forOperators := o.Needs.verbs == access.Admin || o.Needs.verbs == access.Metrics
	describesCluster := o.Label == LabelBuckets || o.Label == LabelRing // operators' commands begin with these
	return describesCluster || forOperators && o.Label != LabelBackup
}

// authorize identifies the caller and checks what can be checked before the request is parsed.
func (c *Call) authorize() *render.Fault {
	if !c.port.gate.Guarded() {
		return nil
	}
	need := c.op.Needs
	var fault *render.Fault
	if need.scope != onNothing {
		fault = c.Visit.Identify(c.ctx, c.bearer(), c.started)
	}
	if c.conn != nil && c.conn.Spent(c.started) {
		c.link.closeAfterResponse()
	}
	if fault != nil || need.scope == onNothing {
		return fault
	}
	if !need.mayBeMetBy(c.Visit.Rules()) {
		return c.Visit.Deny(need.verbs)
	}
	return c.Visit.Admit(c.started)
}

// mayBeMetBy reports whether rules meet the need, for some bucket if it depends on one.
func (n Need) mayBeMetBy(rules access.Rules) bool {
	switch n.scope {
	case onCaller:
		return true
	case onCluster:
		return rules.Allow(n.verbs, access.AnyBucket, nil)
	case onBucket:
		return rules.Mention(n.verbs)
	}
	return false
}

// bearer returns the secret in the Authorization header, or "" if there is no such header. A header of any other form
// yields a secret that matches no token.
func (c *Call) bearer() string {
	lines := c.Header(HeaderAuthorization)
	if len(lines) == 0 {
		return ""
	}
	scheme, secret, _ := strings.Cut(lines[0], " ")
	secret = strings.TrimLeft(secret, " ")
	if len(lines) > 1 || secret == "" || !strings.EqualFold(scheme, "Bearer") {
		return "?"
	}
	return secret
}

// checkOrigin refuses what a browser sends for a page of another origin. Any web page could otherwise reach a node on
// loopback. Probes and the console's files hold no data, and a link to the console must work.
func (c *Call) checkOrigin() *render.Fault {
	r := c.link.r // nil on the fast path, which takes no request that has a browser's headers
	if r == nil || c.op.Needs == NeedNothing || !console.FromAnotherOrigin(r) {
		return nil
	}
	if c.op.Needs.verbs == access.Admin {
		c.Visit.Audit(protocol.PermissionDenied.String())
	}
	return render.Refuse(protocol.PermissionDenied, "requests from a web page of another origin are not allowed")
}

// Permit checks a request against the caller's rules.
func (c *Call) Permit(req *step.Request) *render.Fault { return c.Visit.Permit(req) }

// PermitBucket checks that the operation is allowed on at least part of a bucket. It must come before the lookup, so
// that a refusal does not reveal whether the bucket exists.
func (c *Call) PermitBucket(name string) *render.Fault {
	c.auditBucket = name
	if c.op.Needs.scope != onBucket {
		return nil
	}
	return c.Visit.PermitBucket(c.op.Needs.verbs, name)
}

// MayUse reports whether PermitBucket would succeed. It logs no refusal.
func (c *Call) MayUse(bucket string) bool {
	return c.op.Needs.scope != onBucket || c.Visit.Rules().AllowSome(c.op.Needs.verbs, bucket)
}

// RequireCredentials refuses a caller without credentials even while the cluster accepts such callers. Otherwise
// anybody could make a token that still works once credentials are required.
func (c *Call) RequireCredentials() *render.Fault {
	if !c.port.gate.Guarded() {
		return render.Refuse(protocol.NotSupported, "tokens need a node that was started with --trust")
	}
	return c.Visit.RefuseAnonymous("tokens are managed only over TLS, with an admin certificate or token")
}

// SeesDetails reports whether the caller of a probe may see more than its verdict.
func (c *Call) SeesDetails() bool {
	if !c.port.gate.Guarded() {
		return true
	}
	return c.conn != nil && c.conn.Allows(c.ctx, c.bearer(), c.started, access.Metrics)
}

// AuditTarget names, for the audit log, what the request is about if its path does not. name must be validated.
func (c *Call) AuditTarget(name string) { c.auditTarget = name }

// Describe implements gate.Describer. It names the route, because the path may hold a key.
func (c *Call) Describe() gate.Action {
	action := gate.Action{What: "other", Bucket: c.auditBucket, Target: c.auditTarget}
	if c.op.route != "" {
		action.What = c.method + " " + c.op.route
	}
	if action.Bucket == "" {
		action.Bucket = c.bucketInPath()
	}
	id := c.Var("id")
	if action.Target == "" && hashring.ValidNodeName(id) && !protocol.WellFormedSecret(id) {
		action.Target = id
	}
	return action
}

// bucketInPath returns the bucket that the path names or implies, or "" if there is no valid one.
func (c *Call) bucketInPath() string {
	name, _, named := c.link.address()
	if !named && strings.HasPrefix(c.op.route, keysPrefix) {
		return hashring.DefaultBucket
	}
	name, _ = SplitAction(name)
	if !protocol.ValidBucketName(name) {
		return ""
	}
	return name
}

// chargeAndAudit charges the call's bytes to its token, and logs the call if it was an administrator's.
func (c *Call) chargeAndAudit() {
	switch c.served.Code {
	case protocol.Unauthenticated, protocol.PermissionDenied, protocol.RateLimited:
		return // it is logged already, and a client that keeps trying must not use up its limit
	}
	c.Visit.Charge(0, c.moved)
	if c.op.Needs.verbs == access.Admin {
		c.Visit.Audit(c.served.Code.String())
	}
}
