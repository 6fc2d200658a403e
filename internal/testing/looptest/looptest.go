// Package looptest gives tests of a port the event loop that a node would give it.
package looptest

import (
	"sync"
	"testing"

	"github.com/quoratedb/quorate/internal/socket"
	"github.com/quoratedb/quorate/node/loop"
)

// Start runs a loop with the system's poller until t and its later cleanups have ended. It must not be called in a
// synctest bubble. The loop adopts only connections of package socket.
func Start(t testing.TB) *loop.Loop {
	t.Helper()
	poller, err := socket.NewPoller()
	if err != nil {
		t.Fatal(err)
	}
	l := loop.New(poller, func() {})
	stop := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() { l.Run(stop) })
	t.Cleanup(func() {
		close(stop)
		running.Wait()
		if err := poller.Close(); err != nil {
			t.Error(err)
		}
	})
	return l
}
