package h1

import (
	"context"
	"net/http"
	"time"

	"github.com/quoratedb/quorate/node/gate"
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

// tick advances the time and enforces timeouts until ctx ends.
func (s *server) tick(ctx context.Context) {
	ticker := time.NewTicker(tickEvery)
	defer ticker.Stop()
	for tick := int64(1); ; tick++ {
		select {
		case now := <-ticker.C:
			s.now.Store(newMoment(tick, now))
			s.port.Each(func(session gate.Session) { session.(*conn).check(tick) })
		case <-ctx.Done():
			return
		}
	}
}
