package h1

import (
	"net/http"
	"time"
)

// tickEvery is the resolution of all timeouts. Each fires up to two ticks late.
const tickEvery = time.Second

// moment is the cached current time.
type moment struct {
	tick int64
	date []byte // the Date header, with its line end
}

func newMoment(tick int64, t time.Time) *moment {
	date := t.UTC().AppendFormat([]byte("Date: "), http.TimeFormat)
	return &moment{tick, append(date, "\r\n"...)}
}

// ticks converts d to ticks, rounding up and adding one for the current partial tick.
func ticks(d time.Duration) int64 { return int64((d+tickEvery-1)/tickEvery) + 1 }

// tick advances the time and enforces timeouts until the last connection has closed.
func (s *Server) tick() {
	t := time.NewTicker(tickEvery)
	defer t.Stop()
	for n := int64(1); ; n++ {
		select {
		case now := <-t.C:
			s.now.Store(newMoment(n, now))
			s.sweep(n)
		case <-s.empty:
			return
		}
	}
}

// sweep checks every connection's timeout.
func (s *Server) sweep(tick int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		c.check(tick)
	}
}
