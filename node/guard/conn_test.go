package guard

import (
	"crypto/tls"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quoratedb/quorate/internal/testing/trusttest"
)

// pipeListener accepts one end of a pipe.
type pipeListener struct {
	net.Listener
	end net.Conn
}

func (l pipeListener) Accept() (net.Conn, error) { return l.end, nil }

// A client that stays although it was asked to leave is cut off.
func TestATLSConnectionLivesAtMostAnHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		far, near := net.Pipe()
		defer far.Close()
		accepted, _ := New(Config{Trust: trusttest.New(t).Node("n1")}).Listen(pipeListener{end: near}).Accept()
		c, began := accepted.(*Conn), time.Now()
		defer c.Close()
		go func() { _, _ = io.Copy(io.Discard, tls.Client(far, &tls.Config{InsecureSkipVerify: true})) }()
		_ = c.SetReadDeadline(began.Add(2 * time.Hour))
		if _, err := c.Read(make([]byte, 1)); time.Since(began) != time.Hour {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
		if c.Spent(began.Add(45*time.Minute)) || !c.Spent(began.Add(55*time.Minute)) {
			t.Error("it must be asked to end some minutes before it is closed")
		}
	})
}
