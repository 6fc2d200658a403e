package clustertime

import (
	"time"

	"github.com/quoratedb/quorate/internal/plant"
)

// Ping is what the two ends of a Link send each other from time to time.
type Ping struct {
	Sent Reading // the sender's clocks
	// Echo is a time that the receiver's monotonic clock had certainly reached at Sent. It is valid only if
	// Echoes is set, which means that the sender has had a ping from the receiver.
	Echo   time.Duration
	Echoes bool
	// Returned is the monotonic time in the receiver's last ping, plus the time for which the sender has had that
	// ping. It is valid only if Echoes is set.
	Returned time.Duration
}

// RoundTrip returns the time that this ping and the one before it, in the other direction, have travelled. mono
// is the receiver's monotonic time. Unlike the width of an Interval, it follows a growing delay at once.
func (p Ping) RoundTrip(mono time.Duration) (time.Duration, bool) { return mono - p.Returned, p.Echoes }

// driftDivisor says how far two monotonic clocks are assumed to drift apart: by a thousandth of the time that
// passes. NTP changes a clock's rate by half of that at most.
const driftDivisor = 1000

// Link is one end of a connection between two processes. It measures the other end's clock. The zero value
// has heard nothing. A Link is not safe for concurrent use.
//
// It compares the monotonic clocks, which nobody sets. So the fastest recent ping counts, a spell of delay
// hardly widens the interval, and a wall clock that is set is still followed with the next ping.
type Link struct {
	heard   bool
	heardAt time.Duration // the local monotonic time of the last ping
	sentAt  time.Duration // the peer's monotonic time in that ping
	lead    time.Duration // the peer's monotonic clock is at least this far ahead of the local one
}

// Heard reports whether a ping has arrived.
func (l *Link) Heard() bool { return l.heard }

// Ping returns the ping to send at the reading now.
func (l *Link) Ping(now Reading) Ping {
	if !l.heard {
		return Ping{Sent: now}
	}
	return Ping{Sent: now, Echo: now.Mono + l.leadAt(now.Mono), Echoes: true, Returned: l.sentAt + now.Mono - l.heardAt}
}

// leadAt returns what is still certain of the peer's lead at the local monotonic time mono.
func (l *Link) leadAt(mono time.Duration) time.Duration {
	return l.lead - (mono-l.heardAt)/driftDivisor
}

// Receive takes a ping that had arrived by the local monotonic time mono, and returns the bounds of the peer's
// wall clock. It returns false if the ping does not complete a round trip.
func (l *Link) Receive(p Ping, mono time.Duration) (Interval, bool) {
	least := p.Sent.Mono - mono  // if the ping took no time
	most := p.Sent.Mono - p.Echo // if the one that it echoes took none
	if l.heard && p.Echoes {
		// An earlier bound that this ping contradicts is void: one of the machines was suspended.
		if earlier := l.leadAt(mono); earlier <= most {
			least = max(least, earlier)
		}
	}
	*l = Link{heard: true, heardAt: mono, sentAt: p.Sent.Mono, lead: least}
	if !p.Echoes {
		return Interval{}, false
	}
	if plant.Is(plant.DelayIsOffset) {
		least = p.Sent.Mono - mono
		most = least
	}
	origin := p.Sent.Wall - p.Sent.Mono
	return Interval{Earliest: origin + least, Latest: origin + max(least, most)}, true
}
