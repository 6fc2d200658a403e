package peer

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quoratedb/quorate/internal/clustertime"
	"github.com/quoratedb/quorate/node/step"
)

// showing gives a station a wall clock that is ahead by so many nanoseconds.
func showing(ahead *atomic.Int64) func(*Config) {
	return func(c *Config) {
		system := systemClocks()
		c.Clocks = func() clustertime.Reading {
			now := system()
			now.Wall += time.Duration(ahead.Load())
			return now
		}
	}
}

// Both ends know each other's clock as soon as they are connected, follow when it is set, and extrapolate after
// the peer leaves. Traffic must not suppress pings.
func TestPeersShowTheirClocks(t *testing.T) {
	inBubble(t, func(t *testing.T, m *memory) {
		var ahead atomic.Int64
		ahead.Store(int64(30 * time.Second))
		a, b := m.start(t, 1), m.start(t, 2, showing(&ahead))
		if _, known := a.Clock(b.sid); known {
			t.Error("known before it was met")
		}
		a.know(b)
		synctest.Wait()
		sees := func(when string, who, whom *station, want time.Duration) {
			t.Helper()
			clock, known := who.Clock(whom.sid)
			origin := who.cfg.Clocks().Mono - time.Duration(time.Now().UnixNano())
			least, most := origin+clock.Earliest, origin+clock.Latest
			if !known || want < least || want > most || most-least > 10*time.Millisecond {
				t.Errorf("%s: the clock is %v to %v ahead (known: %v), want %v", when, least, most, known, want)
			}
		}
		sees("at the dialler", a, b, 30*time.Second)
		sees("at the acceptor", b, a, 0)
		ahead.Store(int64(time.Minute))
		for range 300 { // never quiet for a whole tick
			b.send(&step.Read{Header: step.Header{To: a.sid}, Key: []byte("k")})
			time.Sleep(10 * time.Millisecond)
		}
		sees("set forward, three seconds later", a, b, time.Minute)
		ahead.Store(0)
		time.Sleep((clockTicks + 1) * tick)
		sees("set back", a, b, 0)
		_ = b.Close()
		time.Sleep(time.Minute)
		sees("a minute after it has left", a, b, 0)
	})
}
