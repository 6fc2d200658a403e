package frames

import "sync/atomic"

// counters only grow.
type counters struct {
	accepted, refused, garbage, cut atomic.Uint64
	requests, shed, malformed       atomic.Uint64
	reads, writes                   atomic.Uint64
	bytesIn, bytesOut               atomic.Uint64
}

// Stats is a snapshot of the server's counters, which start at Serve.
type Stats struct {
	Conns    int // open now
	InFlight int // requests being served
	Accepted, Refused,
	Garbage uint64 // connections: accepted, refused in the handshake, not speaking the protocol
	Cut               uint64 // connections closed for malformed frames or slowness
	Requests, Shed    uint64 // requests read; those refused at a server limit
	Malformed         uint64 // requests that could not be decoded
	Reads, Writes     uint64 // system calls on connections
	BytesIn, BytesOut uint64
}

// Stats returns the current counters.
func (s *Server) Stats() Stats {
	s.mu.Lock()
	conns := len(s.conns)
	s.mu.Unlock()
	c := &s.count
	return Stats{Conns: conns, InFlight: int(s.inFlight.Load()), Accepted: c.accepted.Load(), Refused: c.refused.Load(), Garbage: c.garbage.Load(),
		Cut: c.cut.Load(), Requests: c.requests.Load(), Shed: c.shed.Load(), Malformed: c.malformed.Load(),
		Reads: c.reads.Load(), Writes: c.writes.Load(), BytesIn: c.bytesIn.Load(), BytesOut: c.bytesOut.Load()}
}
