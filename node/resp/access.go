package resp

import (
	"time"

	"github.com/quoratedb/quorate/internal/access"
	"github.com/quoratedb/quorate/node/guard"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
)

// setCaller records who the client is. With nil, it has loginTimeout to show credentials.
func (c *conn) setCaller(who *guard.Caller) {
	if c.who, c.loginBy = who, (time.Time{}); who == nil {
		c.loginBy = time.Now().Add(loginTimeout)
	}
	c.stranger.Store(who == nil)
}

// login identifies the client by a token's secret or, if that is empty, by its certificate. A failure leaves
// the connection as it was.
func (c *call) login(secret string) *failure {
	if c.guard == nil { // ioredis recognizes the first words, and carries on
		return unsupported("AUTH called without any password configured: this node runs without --trust")
	}
	who, no := c.guard.Identify(c.ctx, secret, c.began)
	if no == nil {
		c.setCaller(who)
		return nil
	}
	f := c.refuse(who, no)
	if secret != "" && no.Reason == access.Unauthenticated {
		f.word = "WRONGPASS"
	}
	return f
}

// admit checks that the client has valid credentials and is within their limits.
func (c *call) admit() *failure {
	if c.guard == nil {
		return nil
	}
	if c.who == nil {
		if f := c.login(""); f != nil {
			return f
		}
	}
	who := c.who
	no := c.guard.Valid(who, c.began)
	if no != nil {
		c.setCaller(nil)
	} else {
		no = who.Admit(c.began)
	}
	return c.refuse(who, no)
}

// permit checks that the client's rules allow a request in the selected database.
func (c *call) permit(req step.Request) *failure {
	if c.who == nil {
		return nil
	}
	req.Bucket = c.s.Databases[c.db]
	return c.refuse(c.who, render.Permit(c.who.Rules(), &req))
}

// charge counts further requests of one command against the client's limit.
func (c *call) charge(requests int) {
	if c.who != nil {
		c.who.Charge(requests, 0)
	}
}

// refuse writes a refusal to the audit log and returns its error. It returns nil if no is nil.
func (c *call) refuse(who *guard.Caller, no *access.Refusal) *failure {
	if no == nil {
		return nil
	}
	c.guard.Refused(who, guard.Action{What: "redis " + c.cmd.name, Bucket: c.s.Databases[c.db]}, no)
	return fromFault(render.FromRefusal(no), false)
}

// permitSome checks that the client may do anything in a bucket. If not, it must not learn whether it exists.
func (c *call) permitSome(bucket string) *failure {
	if c.who == nil || c.who.Rules().AllowSome(read|write|access.List, bucket) {
		return nil
	}
	return c.refuse(c.who, &access.Refusal{Reason: access.Denied, Detail: "no rule of these credentials covers the database's bucket"})
}
