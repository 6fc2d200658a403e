package peer

import (
	"sync"
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/testing/trusttest"
	"github.com/quoratedb/quorate/internal/trust"
	"github.com/quoratedb/quorate/node/step"
)

// A Flush that waited for the full socket would return only when the janitor closes it, and messages would be lost.
func TestAPeerThatDoesNotReadDelaysNobody(t *testing.T) {
	ca := trusttest.New(t)
	for name, gateOf := range map[string]func(node string) trust.Gate{
		"plain": func(string) trust.Gate { return trust.Gate{} },
		"TLS":   func(node string) trust.Gate { return trust.Gate{Dir: ca.Node(node)} },
	} {
		t.Run(name, func(t *testing.T) {
			thawed := make(chan struct{})
			thaw := sync.OnceFunc(func() { close(thawed) })
			defer thaw()
			a, healthy := start(t, 1, trusting(gateOf("node1"))), start(t, 2, trusting(gateOf("node2")))
			frozen := start(t, 3, trusting(gateOf("node3")), func(c *Config) {
				deliver := c.Deliver
				c.Deliver = func(m step.Message) {
					<-thawed
					deliver(m)
				}
			})
			a.SetPeers(map[hashring.SID]string{healthy.sid: healthy.Addr().String(), frozen.sid: frozen.Addr().String()})
			<-a.ups
			<-a.ups

			link, sent := &a.peer(frozen.sid).small, uint64(0)
			for backlog := 0; backlog < outboxBytes/4; sent++ {
				a.Queue(write(frozen.sid, sent, 40<<10))
				a.send(ping(healthy.sid, sent))
				healthy.waitMessage()
				link.mu.Lock()
				backlog = len(link.buf)
				if link.best().socket == nil || link.best().fiber == nil {
					t.Error("the connection is not written and read by the loop")
				}
				link.mu.Unlock()
			}
			thaw()
			for id := range sent {
				if got := frozen.waitMessage().Head().ID; got != id {
					t.Fatalf("got message %d, want %d", got, id)
				}
			}
		})
	}
}
