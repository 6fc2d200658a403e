package peer

import (
	"sync/atomic"
	"testing"
	_ "testing/synctest" // time is virtual here
	"time"

	"github.com/quoratedb/quorate/node/core"
)

// showing gives a station a wall clock that is off by so many milliseconds.
func showing(off *atomic.Int64) func(*Config) {
	return func(c *Config) {
		self := c.Self
		c.Self = func() Hello {
			h := self()
			h.ClockMS = time.Now().UnixMilli() + off.Load()
			return h
		}
	}
}

// A node knows a peer's clock from the first hello, follows when it is set, and extrapolates after the
// peer leaves. Traffic must not suppress pings.
func TestPeersShowTheirClocks(t *testing.T) {
	inBubble(t, func(t *testing.T, m *memory) {
		var off atomic.Int64
		off.Store(30_000)
		a, b := m.start(t, 1), m.start(t, 2, showing(&off))
		if _, known := a.ClockMS(b.sid); known {
			t.Error("known before it was met")
		}
		a.know(b)
		is := func(what string, want int64) {
			t.Helper()
			if ms, known := a.ClockMS(b.sid); !known || ms < time.Now().UnixMilli()+want-5 || ms > time.Now().UnixMilli()+want+5 {
				t.Errorf("%s: off by %d ms (known: %v), not %d", what, ms-time.Now().UnixMilli(), known, want)
			}
		}
		is("at the hello", 30_000)
		if _, known := b.ClockMS(a.sid); known {
			t.Error("a does not show its clock, as older builds do not")
		}
		off.Store(60_000)
		for range 300 { // never quiet for a whole tick
			b.Send(&core.Message{Kind: core.MsgRead, To: a.sid, Key: []byte("k")})
			time.Sleep(10 * time.Millisecond)
		}
		is("set forward, three seconds later", 60_000)
		off.Store(0)
		time.Sleep(clockSamples * clockTicks * tick)
		is("set back", 0)
		_ = b.Close()
		time.Sleep(time.Minute)
		is("a minute after it has left", 0)
	})
}
