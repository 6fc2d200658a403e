package frames

import (
	"net"
	"time"

	"github.com/quoratedb/quorate/internal/access"
	"github.com/quoratedb/quorate/node/guard"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// visitor is a client that the node's guard has let in. It is zero on a node without a guard.
type visitor struct {
	conn *guard.Conn
	who  *guard.Caller
}

// identify asks the guard about a new connection.
func (s *Server) identify(nc net.Conn, h *protocol.Hello) (visitor, *protocol.RefusedError) {
	if !s.Guarded {
		return visitor{}, nil
	}
	conn, ok := nc.(*guard.Conn)
	if !ok {
		return visitor{}, &protocol.RefusedError{Code: protocol.RefusedToken, Reason: "the connection did not pass the node's guard"}
	}
	who, no := conn.Identify(s.ctx, h.Bearer, time.Now())
	if no == nil {
		return visitor{conn, who}, nil
	}
	conn.Refused(who, guard.Action{What: "frames hello"}, no)
	if no.Reason == access.Unauthenticated {
		return visitor{}, &protocol.RefusedError{Code: protocol.RefusedToken, Reason: no.Detail}
	}
	return visitor{}, &protocol.RefusedError{Code: protocol.RefusedBusy, Reason: no.Detail}
}

// authorize checks a request before anything is looked up for it. size is its length in bytes.
func (c *conn) authorize(q *protocol.Request, size int, now time.Time) *render.Fault {
	v := c.visitor
	no := v.conn.Valid(v.who, now)
	if no != nil {
		c.goAway() // credentials belong to the connection, so new ones need a new connection
	}
	if no == nil && q.Op != protocol.OpRing {
		no = render.Permit(v.who.Rules(), &step.Request{Op: coreOp(q.Op), Bucket: q.Bucket, Key: q.Key})
	}
	if no == nil {
		no = v.who.Admit(now)
	}
	if no == nil {
		v.who.Charge(0, size)
		return nil
	}
	a := guard.Action{What: "frames " + q.Op.String()}
	if protocol.ValidBucketName(q.Bucket) {
		a.Bucket = q.Bucket
	}
	v.conn.Refused(v.who, a, no)
	return render.FromRefusal(no)
}

// outlived reports whether the connection should end although the client has done nothing wrong.
func (v visitor) outlived(now time.Time) bool {
	return v.who != nil && (v.conn.Spent(now) || v.conn.Valid(v.who, now) != nil)
}
