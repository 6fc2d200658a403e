package gossip

import (
	"encoding/binary"
	"log"
	"sync"

	"github.com/hashicorp/memberlist"
	"github.com/quoratedb/quorate/internal/trust"
)

// Types of memberlist's messages that wrap others in a packet.
const (
	packetCompound   = 7
	packetCompressed = 9
	packetChecksum   = 12
	packetLabel      = streamLabel
)

// packets passes datagrams on to memberlist, except compressed ones. No node sends those, and
// memberlist expands them even with compression off: 30 KB to 40 MiB, on the goroutine that
// answers probes.
type packets struct {
	gate trust.Gate
	log  *log.Logger
	out  chan *memberlist.Packet
	done chan struct{}
	wg   sync.WaitGroup
}

func newPackets(in <-chan *memberlist.Packet, gate trust.Gate, l *log.Logger) *packets {
	ps := &packets{gate: gate, log: l, out: make(chan *memberlist.Packet), done: make(chan struct{})}
	ps.wg.Go(func() {
		for {
			select {
			case p := <-in:
				ps.pass(p)
			case <-ps.done:
				return
			}
		}
	})
	return ps
}

func (ps *packets) pass(p *memberlist.Packet) {
	var err error
	p.Buf, err = ps.gate.Open(p.Buf)
	if err != nil {
		ps.log.Printf("[WARN] %v from=%s", err, p.From)
		return
	}
	if hasCompressed(p.Buf) {
		return
	}
	select {
	case ps.out <- p:
	case <-ps.done:
	}
}

// stop ends the goroutine. The sender must have stopped already.
func (ps *packets) stop() {
	close(ps.done)
	ps.wg.Wait()
}

// hasCompressed reports whether b is a compressed message or wraps one.
func hasCompressed(b []byte) bool {
	if len(b) < 2 {
		return false
	}
	switch b[0] {
	case packetCompressed:
		return true
	case packetLabel:
		return hasCompressed(b[min(2+int(b[1]), len(b)):])
	case packetChecksum:
		return hasCompressed(b[min(5, len(b)):])
	case packetCompound: // a count, that many lengths, the messages
		at := min(2+2*int(b[1]), len(b))
		for lengths := b[2:at]; len(lengths) >= 2; lengths = lengths[2:] {
			end := min(at+int(binary.BigEndian.Uint16(lengths)), len(b))
			if hasCompressed(b[at:end]) {
				return true
			}
			at = end
		}
	}
	return false
}
