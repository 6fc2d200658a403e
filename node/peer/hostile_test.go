package peer

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/clustertime"
	"github.com/quoratedb/quorate/internal/framing"
	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/node/wire"
)

// members makes the stores 1 to n the cluster.
func members(n byte) func(*Config) {
	return func(c *Config) {
		c.Member = func(s hashring.SID) bool { return s[0] >= 1 && s[0] <= n && s == sid(s[0]) }
	}
}

// invented is a store id that nobody has.
func invented(n int) hashring.SID { return hashring.SID{0: 200, 1: byte(n >> 8), 2: byte(n)} }

// intrude connects as store s and is let in.
func (m *memory) intrude(t *testing.T, addr string, k kind, s hashring.SID) net.Conn {
	t.Helper()
	c, err := m.dial(t.Context(), addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	h := hello(9)
	h.SID = s
	if _, err := c.Write((&preface{code: byte(k), hello: h}).append(nil)); err != nil {
		t.Fatal(err)
	}
	if p, err := readPreface(c); err != nil || p.code != byte(Accepted) {
		t.Fatalf("got preface %+v, %v; want the connection accepted", p, err)
	}
	return c
}

// pingOn keeps c alive until it is closed, and tells when that was.
func pingOn(c net.Conn) <-chan time.Time {
	gone := make(chan time.Time, 1)
	go func() {
		for {
			if _, err := c.Write(pingFrame(clustertime.Ping{})); err != nil {
				gone <- time.Now()
				return
			}
			time.Sleep(time.Second)
		}
	}()
	go func() { // takes what comes
		for buf := make([]byte, 100); ; {
			if _, err := c.Read(buf); err != nil {
				return
			}
		}
	}()
	return gone
}

// announce begins a message of total bytes and sends the first n of them.
func announce(t *testing.T, c net.Conn, total, n int) {
	t.Helper()
	part := make([]byte, n)
	if _, err := c.Write(append(chunkHeader(frameFirst, binary.BigEndian.AppendUint32(nil, uint32(total)), part), part...)); err != nil {
		t.Fatal(err)
	}
}

// Connections with forged store ids that announce huge messages use almost no memory, are limited in
// number, and expire. Members are unaffected.
func TestAnnouncedBytesCostNothing(t *testing.T) {
	inBubble(t, func(t *testing.T, m *memory) {
		budget := intake.New(defaultUnfinished, nil)
		a := startOn(t, m.listen("node1"), 1, func(c *Config) { c.Dial, c.Unfinished = m.dial, budget }, members(2))
		b := m.start(t, 2)
		a.know(b)
		var gone []<-chan time.Time
		for i := range 120 {
			c := m.intrude(t, "node1", kindBulk, invented(i))
			announce(t, c, wire.MaxMessage, 1)
			gone = append(gone, pingOn(c))
		}
		synctest.Wait()
		if s, held := a.Stats(), budget.Stats(); len(s.Peers) != maxNonMembers+1 || held.Used > maxNonMembers*framing.MaxPayload {
			t.Errorf("%d peers, %d bytes for %d that have come", len(s.Peers), held.Used, len(gone))
		}
		began := time.Now()
		for _, g := range gone {
			if at := <-g; at.Sub(began) > nonMemberTime+2*time.Second {
				t.Fatalf("open for %s", at.Sub(began))
			}
		}
		synctest.Wait()
		if s, held := a.Stats(), budget.Stats(); len(s.Peers) != 1 || held.Used != 0 {
			t.Errorf("%d peers are left, and %d bytes", len(s.Peers), held.Used)
		}
		a.send(write(b.sid, 7, 1<<20))
		if got := b.waitMessage(); got.Head().ID != 7 {
			t.Errorf("got message %d, want 7", got.Head().ID)
		}
		if s := a.Stats(); !s.Peers[0].Connected {
			t.Error("the member has been disconnected")
		}
	})
}

// Stalled partial messages that fill the budget do not block a new message, and their connections are
// closed.
func TestHalfMessagesGiveWay(t *testing.T) {
	inBubble(t, func(t *testing.T, m *memory) {
		budget := intake.New(4<<20, nil)
		a := startOn(t, m.listen("node1"), 1, func(c *Config) { c.Dial, c.Unfinished = m.dial, budget }, members(60))
		b := m.start(t, 2)
		a.know(b)
		var gone []<-chan time.Time
		for i := range 50 { // of members: nothing but their size and their time bounds them
			c := m.intrude(t, "node1", kindBulk, sid(byte(i+3)))
			announce(t, c, 4<<20, framing.MaxPayload-framing.TotalSize)
			gone = append(gone, pingOn(c))
		}
		synctest.Wait()
		if used := budget.Stats().Used; used < 3<<20 {
			t.Fatalf("only %d bytes are held", used)
		}
		time.Sleep(2 * time.Second)
		b.send(write(a.sid, 7, 3<<20))
		if got := a.waitMessage(); got.Head().ID != 7 {
			t.Errorf("got message %d, want 7", got.Head().ID)
		}
		began := time.Now()
		for _, g := range gone {
			if at := <-g; at.Sub(began) > 12*time.Second {
				t.Fatalf("open for %s", at.Sub(began))
			}
		}
		synctest.Wait()
		if held := budget.Stats(); held.Used != 0 || held.GaveWay == 0 {
			t.Errorf("got budget %+v, want nothing in use and GaveWay above 0", held)
		}
	})
}

// A control call occupies a slot only once its request has arrived.
func TestSilentCallsKeepNobodyOut(t *testing.T) {
	inBubble(t, func(t *testing.T, m *memory) {
		echo := func(c *Config) {
			c.Control = func(_ context.Context, _ Hello, _ string, p []byte) ([]byte, error) { return p, nil }
		}
		a := startOn(t, m.listen("node1"), 1, func(c *Config) { c.Dial = m.dial }, echo)
		b := m.start(t, 2)
		for range 3 * maxCalls {
			c := m.intrude(t, "node1", kindControl, sid(9))
			if _, err := c.Write((&block{payload: make([]byte, 1<<20)}).append(nil)[:100]); err != nil {
				t.Fatal(err)
			}
		}
		began := time.Now()
		if got, err := b.Call(t.Context(), "node1", "echo",
			[]byte("x")); err != nil || !bytes.Equal(got, []byte("x")) || time.Since(began) > 0 {
			t.Errorf("got reply %q, %v after %s; want x without any wait", got, err, time.Since(began))
		}
		time.Sleep(callRead)
		synctest.Wait()
		if held := a.cfg.Unfinished.Stats(); held.Used != 0 {
			t.Errorf("the silent calls still hold memory after their deadline: %+v", held)
		}
	})
}

// TestStreamsAreBounded: a store has a few raw streams, and a store that is no member has
// them for a short time.
func TestStreamsAreBounded(t *testing.T) {
	inBubble(t, func(t *testing.T, m *memory) {
		a := startOn(t, m.listen("node1"), 1, func(c *Config) { c.Dial = m.dial }, members(2))
		open := func() (of map[bool]int) {
			of = map[bool]int{}
			a.raft.mu.Lock()
			defer a.raft.mu.Unlock()
			for _, s := range a.raft.accepted {
				of[a.cfg.Member(s.from)]++
			}
			return of
		}
		accept := func() {
			c, err := a.Raft().Accept()
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = c.Close() })
		}
		for i := range 3 * maxStreamsOf {
			m.intrude(t, "node1", kindRaft, sid(2))
			accept()
			m.intrude(t, "node1", kindRaft, invented(i))
			accept()
		}
		if n := open(); n[true] != maxStreamsOf || n[false] != maxStreamsOf {
			t.Errorf("%d streams of a member, %d of strangers", n[true], n[false])
		}
		time.Sleep(nonMemberTime + 2*tick)
		synctest.Wait()
		if n := open(); n[true] != maxStreamsOf || n[false] != 0 {
			t.Errorf("later: %d streams of a member, %d of strangers", n[true], n[false])
		}
	})
}

// Raft keeps all of a message in memory, however long it is. Only members may send without a bound.
func TestLongStreamsOfStrangersEnd(t *testing.T) {
	inBubble(t, func(t *testing.T, m *memory) {
		a := startOn(t, m.listen("node1"), 1, func(c *Config) { c.Dial = m.dial }, members(2))
		sent := make([]byte, maxCall+4<<20)
		for from, member := range map[hashring.SID]bool{sid(2): true, invented(1): false} {
			caller := m.intrude(t, "node1", kindRaft, from)
			c, err := a.Raft().Accept()
			if err != nil {
				t.Fatal(err)
			}
			go func() { _, _ = caller.Write(sent) }()
			if n, err := io.CopyN(io.Discard, c, int64(len(sent))); (err == nil) != member || n < hashring.MaxStateBytes {
				t.Errorf("member %v: %d bytes were read: %v", member, n, err)
			}
			_ = c.Close()
		}
	})
}
