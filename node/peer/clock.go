package peer

import (
	"encoding/binary"
	"sync"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/clustertime"
)

// Pings measure the peer's clock (E8). Both ends ping as soon as they are connected, and answer the first ping
// at once, so each knows the other's clock after one round trip.

// clockTicks is the longest gap between pings, even on a busy connection.
const clockTicks = 4

// pingSize is the length of a ping's payload: the sender's monotonic clock, its wall clock, the echo and the
// returned time, each in eight bytes of nanoseconds, and one byte that is 1 if the last two are valid.
const pingSize = 4*8 + 1

// connClock is one connection's measurement, which its reader and its writer share. It belongs to the
// connection because a peer's monotonic clock starts anew with its process.
type connClock struct {
	mu    sync.Mutex
	link  clustertime.Link
	trips roundTrips
}

// Clock returns the bounds of a store's wall clock, relative to the monotonic clock of Config.Clocks. It
// returns false if no round trip to the store has been completed. The bounds outlast the connection.
func (t *Transport) Clock(sid hashring.SID) (clustertime.Interval, bool) {
	p := (*t.peers.Load())[sid]
	if p == nil {
		return clustertime.Interval{}, false
	}
	clock := p.clock.Load()
	if clock == nil {
		return clustertime.Interval{}, false
	}
	return *clock, true
}

// systemClocks is the default of Config.Clocks.
func systemClocks() func() clustertime.Reading {
	began := time.Now()
	return func() clustertime.Reading {
		now := time.Now()
		return clustertime.Reading{Mono: now.Sub(began), Wall: time.Duration(now.UnixNano())}
	}
}

// nextPing returns the ping to send now.
func (c *conn) nextPing() clustertime.Ping {
	c.clock.mu.Lock()
	defer c.clock.mu.Unlock()
	return c.clock.link.Ping(c.link.p.t.cfg.Clocks())
}

// pinged handles the payload of a ping.
func (c *conn) pinged(payload []byte) {
	ping, ok := parsePing(payload)
	if !ok || c.link.kind != kindMessages { // large messages would hold up the pings of the other link
		return
	}
	p := c.link.p
	c.clock.mu.Lock()
	first := !c.clock.link.Heard()
	mono := p.t.cfg.Clocks().Mono
	clock, measured := c.clock.link.Receive(ping, mono)
	if trip, complete := ping.RoundTrip(mono); complete {
		c.clock.trips.add(trip)
	}
	c.clock.mu.Unlock()
	if first {
		c.pingDue.Store(true)
		c.link.wakeUp()
	}
	if !measured {
		return
	}
	before := p.clock.Swap(&clock)
	if before == nil && p.t.cfg.Clocked != nil {
		p.t.cfg.Clocked(p.sid)
	}
}

func pingFrame(p clustertime.Ping) []byte {
	b := codec.Begin(make([]byte, 0, codec.HeaderSize()+pingSize), 0)
	b = binary.BigEndian.AppendUint64(b, uint64(p.Sent.Mono))
	b = binary.BigEndian.AppendUint64(b, uint64(p.Sent.Wall))
	b = binary.BigEndian.AppendUint64(b, uint64(p.Echo))
	b = binary.BigEndian.AppendUint64(b, uint64(p.Returned))
	echoes := byte(0)
	if p.Echoes {
		echoes = 1
	}
	b = append(b, echoes)
	codec.Seal(b, framePing, nil)
	return b
}

func parsePing(payload []byte) (p clustertime.Ping, ok bool) {
	if len(payload) < pingSize {
		return p, false
	}
	p.Sent.Mono = time.Duration(binary.BigEndian.Uint64(payload))
	p.Sent.Wall = time.Duration(binary.BigEndian.Uint64(payload[8:]))
	p.Echo = time.Duration(binary.BigEndian.Uint64(payload[16:]))
	p.Returned = time.Duration(binary.BigEndian.Uint64(payload[24:]))
	p.Echoes = payload[32] == 1
	return p, true
}
