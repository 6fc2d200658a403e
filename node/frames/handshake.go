package frames

import (
	"fmt"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/protocol"
)

// handshake reads the client's hello and answers it. It reports whether the client may now send requests.
func (c *conn) handshake() bool {
	s := c.s
	from := c.stream.RemoteAddr().String()
	_ = c.stream.SetDeadline(time.Now().Add(protocol.HelloTimeout))
	hello, err := protocol.ReadHello(c.stream)
	if err != nil {
		if !c.isAway() {
			s.garbage.Add(1)
			s.log.Info("garbage", "stray connection on the frames port", "from", from, "error", err)
		}
		return false
	}

	welcome := c.welcome(&hello)
	if welcome.Refusal != protocol.NotRefused {
		s.port.CountRefusal()
		s.log.Info(fmt.Sprint("refused ", welcome.Refusal), "frames client refused", "from", from, "reason", welcome.Reason)
		_, _ = c.stream.Write(welcome.Encode())
		return false
	}
	c.name = hello.Name
	c.greeted.Store(true) // first, because the client may send requests as soon as it has the welcome
	if _, err := c.stream.Write(welcome.Encode()); err != nil {
		return false
	}
	_ = c.stream.SetDeadline(time.Time{})
	s.Log.Debug("frames client connected", "from", from, "client", c.name)
	return true
}

// welcome identifies the client and returns the answer to its hello.
func (c *conn) welcome(hello *protocol.Hello) protocol.Welcome {
	s := c.s
	visit := s.port.Visit(c.client, gate.Action{What: "frames hello"})
	if fault := visit.Identify(s.Gate.Context(), hello.Bearer, time.Now()); fault != nil {
		refusal := protocol.RefusedBusy
		if fault.Code == protocol.Unauthenticated {
			refusal = protocol.RefusedToken
		}
		return protocol.Welcome{Refusal: refusal, Reason: fault.Detail} // a stranger learns nothing about the node
	}
	c.caller = visit.Caller()
	c.self = s.Self()

	w := protocol.Welcome{
		Version:     protocol.FramesVersion,
		Cluster:     c.self.Cluster,
		Store:       c.self.SID,
		Node:        c.self.Node,
		MaxInFlight: uint32(s.MaxInFlight),
		MaxValue:    uint32(s.Gate.MaxValue()),
	}
	expected := hashring.ClusterID(hello.Cluster)
	switch {
	case hello.MinVersion > w.Version || hello.MaxVersion < w.Version:
		w.Refusal = protocol.RefusedVersion
		w.Reason = fmt.Sprintf("no common version: %s speaks %d, the client %d to %d",
			w.Node, w.Version, hello.MinVersion, hello.MaxVersion)
	case !expected.IsZero() && expected != c.self.Cluster:
		w.Refusal = protocol.RefusedCluster
		w.Reason = fmt.Sprintf("%s is in cluster %s, the client expects %s", w.Node, c.self.Cluster, expected)
	case c.client.Unwelcome():
		w.Refusal = protocol.RefusedBusy
		w.Reason = fmt.Sprintf("%s has reached its limit of %d client connections", w.Node, s.MaxConns)
	case s.Gate.Draining().Err() != nil:
		w.Refusal = protocol.RefusedDrain
		w.Reason = w.Node + " is shutting down"
	}
	return w
}
