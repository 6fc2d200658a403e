package socket

import (
	"errors"
	"net"
	"sync"
	"testing"
	"time"

	"golang.org/x/net/nettest"
)

// SetLinger lets tests reset a connection that has not been adopted.
func (c *conn) SetLinger(seconds int) error { return c.descriptor.(*net.TCPConn).SetLinger(seconds) }

// nobody owns sockets that only goroutines use.
type nobody struct{}

func (nobody) Park() {}
func (nobody) Wake() {}

func newTestPoller(t *testing.T) Poller {
	p, err := NewPoller()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Close() })
	return p
}

func adoptedPair(p Poller) (a, b net.Conn, stop func(), err error) {
	a, b, err = pair(false)
	if err != nil {
		return nil, nil, nil, err
	}
	_, errA := p.Adopt(a, nobody{})
	_, errB := p.Adopt(b, nobody{})
	return a, b, func() { _, _ = a.Close(), b.Close() }, errors.Join(errA, errB)
}

func TestAnAdoptedSocketIsANetConn(t *testing.T) {
	p := newTestPoller(t)
	var polling sync.WaitGroup
	polling.Go(func() {
		for t.Context().Err() == nil {
			p.Wait(time.Hour)
		}
	})
	t.Cleanup(func() {
		p.Interrupt()
		polling.Wait()
	})
	nettest.TestConn(t, func() (net.Conn, net.Conn, func(), error) { return adoptedPair(p) })
}

func TestAWaitSeesInputThatCameBeforeIt(t *testing.T) {
	const patience = 10 * time.Second
	p := newTestPoller(t)
	a, _, stop, err := adoptedPair(p)
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	for i := range 2 * busyScore {
		if _, err := a.Write([]byte{0}); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		p.Wait(patience)
		if time.Since(began) >= patience {
			t.Fatalf("wait %d has missed its input", i)
		}
	}
}

func TestAWaitBlocksAfterABusyPollAndSleepsOnceItIsQuiet(t *testing.T) {
	p := newTestPoller(t)
	for range manyReady {
		_, _, stop, err := adoptedPair(p) // a new socket is ready for writing
		if err != nil {
			t.Fatal(err)
		}
		defer stop()
	}
	p.Poll()
	if slept := p.Wait(time.Second); slept {
		t.Fatal("a busy poller has slept")
	}
	for range maxScore {
		if slept := p.Wait(10 * shortWait); slept {
			return
		}
	}
	t.Fatal("a quiet poller still blocks")
}

// counting is a Coroutine that never waits.
type counting struct{ parks, wakes int }

func (c *counting) Park() { c.parks++ }
func (c *counting) Wake() { c.wakes++ }

// withInput returns an adopted socket that has the given input, and whose reads park.
func withInput(t *testing.T, p Poller, owner Coroutine, input string) net.Conn {
	a, b, err := pair(false)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = a.Close(), b.Close() })
	_, notSent := b.Write([]byte(input))
	adopted, err := p.Adopt(a, owner)
	if err := errors.Join(err, notSent); err != nil {
		t.Fatal(err)
	}
	adopted.SetParking(Reads)
	return a
}

func TestAReadParksEvenIfThereIsInput(t *testing.T) {
	var owner counting
	c := withInput(t, newTestPoller(t), &owner, "abc")
	for i := 1; i <= 3; i++ {
		if _, err := c.Read(make([]byte, 1)); err != nil || owner.parks < i {
			t.Fatalf("%d reads have parked %d times: %v", i, owner.parks, err)
		}
	}
}

func TestOnePollReportsAllSockets(t *testing.T) {
	const sockets = 2*maxEvents + 1
	p := newTestPoller(t)
	var owner counting
	for range sockets {
		withInput(t, p, &owner, "a")
	}
	p.Poll()
	if owner.wakes < sockets {
		t.Errorf("%d of %d sockets are reported", owner.wakes, sockets)
	}
}
