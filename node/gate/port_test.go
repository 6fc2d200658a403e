package gate

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quoratedb/quorate/internal/testing/trusttest"
)

func TestWhoIsEvicted(t *testing.T) {
	type client struct {
		wait Wait
		age  time.Duration // the oldest comes first
	}
	const nobody = -1
	const old, older = 5 * time.Second, 6 * time.Second
	for name, c := range map[string]struct {
		clients [3]client
		evicted int
	}{
		"a stranger before an idle client":      {[3]client{{Idle, older}, {Stranger, old}, {Busy, 0}}, 1},
		"an idle client before a stalled one":   {[3]client{{Stalled, older}, {Idle, old}, {Busy, 0}}, 1},
		"the client that has been idle longest": {[3]client{{Busy, older}, {Idle, older}, {Idle, old}}, 1},
		"a stalled client as the last resort":   {[3]client{{Busy, older}, {Stalled, old}, {Idle, 0}}, 1},
		"an idle client before a lone newcomer": {[3]client{{Idle, old}, {Busy, 0}, {Stranger, 0}}, 0},
		"the oldest of a flood of newcomers":    {[3]client{{Idle, old}, {Stranger, 0}, {Stranger, 0}}, 1},
		"nobody within the grace":               {[3]client{{Idle, 0}, {Stalled, 0}, {Stranger, 0}}, nobody},
		"nobody who is being served":            {[3]client{{Busy, old}, {Busy, old}, {Busy, old}}, nobody},
	} {
		inGate(t, Config{}, func(t *testing.T, g *Gate, _ *fakeNode) {
			port := newFakePort(t, g, PortConfig{Name: "p", MaxConns: 3, StrangerGrace: time.Second, IdleGrace: time.Second, Refuses: true})
			end := time.Now().Add(older)
			var sessions []*fakeSession
			for _, client := range c.clients {
				time.Sleep(time.Until(end.Add(-client.age)))
				sessions = append(sessions, port.waiting(client.wait))
			}
			time.Sleep(time.Until(end))

			newcomer := port.waiting(Busy)
			if newcomer.conn.Unwelcome() != (c.evicted == nobody) {
				t.Errorf("%s: the new connection is unwelcome: %v", name, newcomer.conn.Unwelcome())
			}
			for i, session := range sessions {
				if session.ended.Load() != (i == c.evicted) {
					t.Errorf("%s: connection %d has ended: %v; want only %d to end", name, i, session.ended.Load(), c.evicted)
				}
			}
		})
	}
}

func TestAPortThatCannotRefuseLetsTheClientWait(t *testing.T) {
	inGate(t, Config{}, func(t *testing.T, g *Gate, _ *fakeNode) {
		port := newFakePort(t, g, PortConfig{Name: "p", MaxConns: 1, IdleGrace: time.Second})
		idle := port.waiting(Idle)
		port.waiting(Busy)
		if stats := port.Stats(); stats.Accepted != 1 || idle.ended.Load() {
			t.Errorf("within the grace: got %+v, want only the first connection", stats)
		}
		time.Sleep(time.Second + evictAgainAfter)
		synctest.Wait()
		if stats := port.Stats(); stats.Accepted != 2 || stats.Conns != 1 || !idle.ended.Load() {
			t.Errorf("after the grace: got %+v, want only the second connection", stats)
		}
	})
}

// Neither evicted clients that stay nor refused ones that never read can use up the node's file descriptors.
func TestLingeringConnectionsAreBounded(t *testing.T) {
	for _, wait := range []Wait{Idle, Busy} {
		inGate(t, Config{}, func(t *testing.T, g *Gate, _ *fakeNode) {
			port := newFakePort(t, g, PortConfig{Name: "p", MaxConns: 16, Refuses: true})
			for range 100 {
				port.connect(&fakeSession{wait: wait, stubborn: true})
			}
			if open := port.Stats().Conns; open != 16+3 {
				t.Errorf("wait %d: got %d connections, want the limit of 16 and 3 that are leaving", wait, open)
			}
		})
	}
}

func TestAFloodOnOnePortSparesTheOthers(t *testing.T) {
	inGate(t, Config{}, func(t *testing.T, g *Gate, _ *fakeNode) {
		flooded := newFakePort(t, g, PortConfig{Name: "a", MaxConns: 2, Refuses: true})
		other := newFakePort(t, g, PortConfig{Name: "b", MaxConns: 2, Refuses: true})
		idle := other.waiting(Idle)
		for range 20 {
			flooded.waiting(Busy)
		}
		if other.waiting(Busy).conn.Unwelcome() || idle.ended.Load() {
			t.Error("the flood has taken the other port's room")
		}
	})
}

func TestShutdownDrainsAllPorts(t *testing.T) {
	for _, stubborn := range []bool{false, true} {
		inGate(t, Config{}, func(t *testing.T, g *Gate, _ *fakeNode) {
			first := newFakePort(t, g, PortConfig{Name: "a", MaxConns: 2}).waiting(Idle)
			second := &fakeSession{stubborn: stubborn}
			newFakePort(t, g, PortConfig{Name: "b", MaxConns: 2}).connect(second)

			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			began := time.Now()
			err := g.Shutdown(ctx)
			if errors.Is(err, context.DeadlineExceeded) != stubborn || (time.Since(began) == time.Minute) != stubborn {
				t.Errorf("with a stubborn client %v: got %v after %v", stubborn, err, time.Since(began))
			}
			if !first.ended.Load() || !second.ended.Load() || g.Context().Err() == nil {
				t.Error("a session or the requests' context has outlived the shutdown")
			}
		})
	}
}

// A handler that ignores its context must not keep the node from leaving the cluster and closing its store.
func TestShutdownAbandonsAHungSession(t *testing.T) {
	inGate(t, Config{}, func(t *testing.T, g *Gate, _ *fakeNode) {
		session := &fakeSession{hang: make(chan struct{})}
		defer close(session.hang)
		newFakePort(t, g, PortConfig{Name: "p", MaxConns: 1}).connect(session)

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		began := time.Now()
		err := g.Shutdown(ctx)
		if !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != time.Minute+abandonAfter {
			t.Errorf("got %v after %v, want the context's error soon after a minute", err, time.Since(began))
		}
	})
}

// Strangers that are too few to be the majority must not push out the clients that have logged in.
func TestAPortMayCallFewerStrangersAFlood(t *testing.T) {
	inGate(t, Config{}, func(t *testing.T, g *Gate, _ *fakeNode) {
		port := newFakePort(t, g, PortConfig{Name: "p", MaxConns: 20, StrangerGrace: time.Second, Flood: 2, Refuses: true})
		var clients []*fakeSession
		for range 18 {
			clients = append(clients, port.waiting(Idle))
		}
		for range 20 {
			port.waiting(Stranger)
		}
		for i, client := range clients {
			if client.ended.Load() {
				t.Errorf("client %d was evicted", i)
			}
		}
	})
}

// A client that stays although it was asked to leave is cut off.
func TestATLSConnectionLivesAtMostAnHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := New(Config{Backend: &fakeNode{}, Trust: trusttest.New(t).Node("n1")})
		defer g.Shutdown(t.Context())
		session := &fakeSession{}
		socket := newFakePort(t, g, PortConfig{Name: "p", MaxConns: 1}).connect(session)

		began := time.Now()
		_ = socket.SetReadDeadline(began.Add(2 * time.Hour))
		_, err := io.Copy(io.Discard, tls.Client(socket, &tls.Config{InsecureSkipVerify: true}))
		if time.Since(began) != time.Hour {
			t.Errorf("the connection ended after %v with %v, want an hour", time.Since(began), err)
		}
		if session.conn.Spent(began.Add(45*time.Minute)) || !session.conn.Spent(began.Add(55*time.Minute)) {
			t.Error("it must be asked to end some minutes before it is closed")
		}
	})
}
