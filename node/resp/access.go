package resp

import (
	"time"

	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// Describe implements gate.Describer for the current command.
func (c *conn) Describe() gate.Action {
	return gate.Action{What: "redis " + c.cmd.name, Bucket: c.s.Databases[c.db]}
}

// logOut forgets who the client is. If the node has a trust directory, the client has loginTimeout to show credentials.
func (c *conn) logOut() {
	c.visit = c.s.port.Visit(c.client, c)
	if c.s.Gate.Guarded() {
		c.loginBy = time.Now().Add(loginTimeout)
		c.stranger.Store(true)
	}
}

// login identifies the client by a token's secret or, if that is empty, by its certificate. A failure leaves the
// connection as it was.
func (c *call) login(secret string) *failure {
	if !c.s.Gate.Guarded() { // ioredis recognizes the first words, and carries on
		return unsupported("AUTH called without any password configured: this node runs without --trust")
	}
	f := notApplied(c.visit.Identify(c.ctx, secret, c.began))
	if f == nil {
		c.loginBy = time.Time{}
		c.stranger.Store(false)
		return nil
	}
	if secret != "" && f.code == protocol.Unauthenticated {
		f.word = "WRONGPASS"
	}
	return f
}

// admit checks that the client has valid credentials and is within their limits.
func (c *call) admit() *failure {
	if c.stranger.Load() { // it may have a certificate, or need no credentials
		if f := c.login(""); f != nil {
			return f
		}
	}
	if fault := c.visit.Recheck(c.began); fault != nil {
		c.logOut()
		return notApplied(fault)
	}
	return notApplied(c.visit.Admit(c.began))
}

// check has the gate check an operation on a key of the selected database.
func (c *call) check(op protocol.Op, key []byte) *failure {
	req := step.Request{Request: protocol.Request{Op: op, Bucket: c.s.Databases[c.db], Key: key}}
	return notApplied(c.visit.Check(&req))
}
