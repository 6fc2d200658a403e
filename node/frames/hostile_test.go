package frames

import (
	"encoding/binary"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/framing"
	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/protocol"
)

// pipes is a listener in memory, so that the tests below run in virtual time.
type pipes struct {
	conns  chan net.Conn
	closed chan struct{}
}

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipes) Close() error {
	select {
	case <-p.closed:
	default:
		close(p.closed)
	}
	return nil
}

func (p *pipes) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1} }

// inBubble runs f with a server on pipes that takes the largest values.
func inBubble(t *testing.T, o options, f func(t *testing.T, b *bubble)) {
	synctest.Test(t, func(t *testing.T) {
		b := &bubble{t: t, ln: &pipes{make(chan net.Conn), make(chan struct{})}, f: newFake(t)}
		o.limits.MaxValue = protocol.MaxValue
		b.s = o.serve(t, b.ln, b.f)
		f(t, b)
	})
}

type bubble struct {
	t  *testing.T
	ln *pipes
	f  *fake
	s  *Server
}

// peer is a client that does only what it is told.
type peer struct {
	net.Conn
	t   *testing.T
	buf []byte
}

func (b *bubble) dial() *peer {
	near, far := net.Pipe()
	b.ln.conns <- far
	b.t.Cleanup(func() { _ = near.Close() })
	return newPeer(b.t, near)
}

func (p *peer) send(kind byte, id uint32, payload []byte) {
	p.t.Helper()
	if _, err := p.Write(framing.Client.Append(nil, kind, id, payload)); err != nil {
		p.t.Fatal(err)
	}
}

func (p *peer) request(id uint32, q protocol.Request) {
	p.t.Helper()
	p.send(framing.KindMessage, id, protocol.AppendRequest(nil, &q))
}

// announce begins a large request and sends its first bytes.
func (p *peer) announce(id uint32, total int, first []byte) {
	p.t.Helper()
	p.send(framing.KindFirst, id, append(binary.BigEndian.AppendUint32(nil, uint32(total)), first...))
}

// reply reads the next reply that fits into one frame.
func (p *peer) reply() (id uint32, rep protocol.Reply) {
	p.t.Helper()
	for {
		f, size, err := framing.Client.Parse(p.buf)
		if err != nil {
			p.t.Fatal(err)
		}
		if size <= len(p.buf) {
			p.buf = p.buf[size:]
			if f.Kind != framing.KindMessage {
				continue
			}
			if err := protocol.DecodeReply(f.Payload, &rep); err != nil {
				p.t.Fatal(err)
			}
			return f.ID, rep
		}
		room := make([]byte, framing.MaxPayload)
		n, err := p.Read(room)
		if err != nil {
			p.t.Fatal(err)
		}
		p.buf = append(p.buf, room[:n]...)
	}
}

// large sends a whole request in chunks.
func (p *peer) large(id uint32, q protocol.Request) {
	p.t.Helper()
	var out framing.Chunker
	out.Add(id, protocol.AppendRequest(nil, &q))
	for out.Len() > 0 {
		if _, err := p.Write(out.AppendRound(nil)); err != nil {
			p.t.Fatal(err)
		}
	}
}

// TestAnnouncedRequestsCostNothing: six clients that each announce sixteen requests of
// 4 MiB, and send one byte of each, take nothing from others, and are cut off.
func TestAnnouncedRequestsCostNothing(t *testing.T) {
	inBubble(t, options{}, func(t *testing.T, b *bubble) {
		for range 6 {
			p := b.dial()
			for id := range uint32(framing.MaxPartial) {
				p.announce(id, 4<<20, []byte{1})
			}
		}
		if held := b.s.Gate.Memory().Stats(); held.Used > 6*framing.MaxPartial*framing.MaxPayload {
			t.Errorf("%+v are held for %d bytes", held, 6*framing.MaxPartial)
		}
		c := b.dial()
		for id := range uint32(20) {
			c.large(id, put("k", make([]byte, protocol.MaxValue)))
			if _, rep := c.reply(); rep.Status != 204 {
				t.Fatalf("a large put got %+v, want 204", rep)
			}
		}
		time.Sleep(11 * time.Second)
		if s, held := b.s.port.Stats(), b.s.Gate.Memory().Stats(); s.Conns != 1 || b.s.cut.Load() != 6 || held.Used != 0 {
			t.Errorf("after 11s: got %d cut, want 6, with 1 connection left and no memory held; port: %+v; memory: %+v",
				b.s.cut.Load(), s, held)
		}
	})
}

// When partial requests fill the memory, stalled ones are evicted for one that is making progress. They
// are refused as not applied, and their clients' other requests are still served.
func TestHalfRequestsGiveWay(t *testing.T) {
	inBubble(t, options{limits: gate.Config{Memory: intake.New(8<<20, nil)}}, func(t *testing.T, b *bubble) {
		slow := b.dial()
		q := put("slow", make([]byte, 1<<20))
		whole := protocol.AppendRequest(nil, &q)
		const half = 512 << 10
		for id := range uint32(8) {
			slow.announce(id, len(whole), whole[:framing.MaxPayload-framing.TotalSize])
			for at := framing.MaxPayload - framing.TotalSize; at < half; at += framing.MaxPayload {
				slow.send(framing.KindNext, id, whole[at:at+framing.MaxPayload])
			}
		}
		if used := b.s.Gate.Memory().Stats().Used; used < 7<<20 {
			t.Fatalf("only %d bytes are held", used)
		}
		time.Sleep(3 * time.Second)
		c := b.dial()
		c.large(1, put("k", make([]byte, protocol.MaxValue)))
		if _, rep := c.reply(); rep.Status != 204 {
			t.Fatalf("a put that needs the stalled ones' memory got %+v, want 204", rep)
		}
		slow.request(100, get("k2"))
		if id, rep := slow.reply(); id != 100 || rep.Status != 404 {
			t.Errorf("a small request beside the large ones: %d, %+v", id, rep)
		}
		refused := 0
		for id := range uint32(8) {
			for at := half + framing.MaxPayload - framing.TotalSize; at < len(whole); at += framing.MaxPayload {
				slow.send(framing.KindNext, id, whole[at:min(at+framing.MaxPayload, len(whole))])
			}
			got, rep := slow.reply()
			switch {
			case got == id && rep.Code == "overloaded" && rep.Outcome == protocol.NotApplied && rep.Retryable:
				refused++
			case got != id || rep.Status != 204:
				t.Errorf("request %d got the reply with id %d, %+v; want its own id, and 204 or a retryable overloaded", id, got, rep)
			}
		}
		if refused < 4 || uint64(refused) != b.s.Gate.Memory().Stats().GaveWay {
			t.Errorf("%d requests were refused, want at least 4, each for an eviction; memory: %+v", refused, b.s.Gate.Memory().Stats())
		}
	})
}

// Clients that do not read their replies block only themselves, and their backlog is bounded.
func TestUntakenRepliesHoldNoPlace(t *testing.T) {
	const places = 64
	answers := intake.New(6<<20, nil)
	inBubble(t, options{limits: gate.Config{MaxInFlight: places, Memory: answers}}, func(t *testing.T, b *bubble) {
		c := b.dial()
		c.large(1, put("big", make([]byte, 1<<20)))
		if _, rep := c.reply(); rep.Status != 204 {
			t.Fatalf("the first put got %+v, want 204", rep)
		}
		for range 4 {
			mute := b.dial()
			for id := range uint32(places) {
				mute.request(id, get("big"))
				if mute := answers.Stats(); mute.Used > mute.Limit {
					t.Fatalf("the budget is overdrawn: %+v", mute)
				}
			}
		}
		synctest.Wait()
		if s := b.s.port.Stats(); s.InFlight != 0 {
			t.Errorf("unread replies hold %d slots, want none", s.InFlight)
		}
		c.request(2, get("none"))
		if _, rep := c.reply(); rep.Status != 404 {
			t.Errorf("another client's get got %+v, want 404", rep)
		}
		time.Sleep(DefaultStall + time.Second)
		if s := b.s.port.Stats(); s.Conns != 1 || b.s.cut.Load() != 4 || answers.Stats().Used != 0 {
			t.Errorf("after the stall: got %d cut, want 4, with 1 connection left and no memory held; port: %+v; memory: %+v",
				b.s.cut.Load(), s, answers.Stats())
		}
	})
}

// TestWritesAreAnsweredWithoutRoom: when there is no memory for more replies, reads are refused.
// A write has been carried out by then, and refused as overloaded it would count as not
// applied (S14).
func TestWritesAreAnsweredWithoutRoom(t *testing.T) {
	inBubble(t, options{limits: gate.Config{Memory: intake.New(chargeStep-1, nil)}}, func(t *testing.T, b *bubble) {
		c := b.dial()
		c.large(1, put("big", make([]byte, freeUnsent-1024)))
		if _, rep := c.reply(); rep.Status != 204 {
			t.Fatalf("the first put got %+v, want 204", rep)
		}
		for id := range uint32(8) {
			c.request(id, get("big")) // takes all that a connection may owe
		}
		c.request(8, put("k", nil))
		synctest.Wait()
		refused := 0
		for {
			id, rep := c.reply()
			if id == 8 {
				if rep.Status != 204 || refused == 0 {
					t.Errorf("after %d refusals: %+v", refused, rep)
				}
				return
			}
			if rep.Code != "overloaded" {
				t.Errorf("read %d got %+v, want overloaded", id, rep)
			}
			refused++
		}
	})
}

// TestIdleClientsMakeRoom: clients that only ping do not keep others out.
func TestIdleClientsMakeRoom(t *testing.T) {
	inBubble(t, options{Config: Config{MaxConns: 4}}, func(t *testing.T, b *bubble) {
		var idle []*peer
		for range 4 {
			idle = append(idle, b.dial())
		}
		for range 3 {
			time.Sleep(time.Second)
			for _, p := range idle {
				p.send(framing.KindPing, 1, nil)
				if _, err := io.ReadFull(p, make([]byte, framing.Client.HeaderSize())); err != nil {
					t.Fatal(err)
				}
			}
			idle[0].request(1, get("k")) // this one works
			idle[0].reply()
		}
		for _, p := range idle[1:] {
			go func() { _, _ = io.Copy(io.Discard, p) }()
		}
		for range 3 {
			c := b.dial()
			c.request(1, protocol.Request{Op: protocol.OpGet, Bucket: hashring.DefaultBucket, Key: []byte("k")})
			c.reply()
			time.Sleep(time.Second)
		}
		idle[0].request(1, get("k"))
		idle[0].reply()
		if s := b.s.port.Stats(); s.Conns != 4 {
			t.Errorf("got %d connections, want the limit of 4", s.Conns)
		}
	})
}
