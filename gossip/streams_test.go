package gossip

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log"
	"net"
	"runtime"
	"testing"
	"time"

	"github.com/quoratedb/quorate/internal/trust"
)

// labelled is a stream's beginning with our label.
func labelled(b ...byte) []byte {
	return append(append([]byte{streamLabel, byte(len(label))}, label...), b...)
}

// header announces members and user data as memberlist encodes it.
func header(nodes, user uint32) []byte {
	b := append(labelled(streamPushPull, 0x83), "\xa5Nodes\xce"...)
	b = binary.BigEndian.AppendUint32(b, nodes)
	b = append(b, "\xacUserStateLen\xce"...)
	b = binary.BigEndian.AppendUint32(b, user)
	return append(b, "\xa4Join\xc2"...)
}

// Streams whose header would cause a large allocation are refused, and idle streams beyond the limit do
// not lock members out.
func TestAnnouncedStateCostsNothing(t *testing.T) {
	a := start(t, 1, 1, nil)
	dial := func(b []byte) net.Conn {
		c, err := net.Dial("tcp", a.Addr())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		if _, err := c.Write(b); err != nil {
			t.Fatal(err)
		}
		return c
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for name, b := range map[string][]byte{
		"members":    header(1<<20, 0),
		"user state": header(0, 20<<20),
		"user data":  labelled(append([]byte{8, 0x81}, "\xaaUserMsgLen\xce\x01\x00\x00\x00"...)...),
		"compressed": labelled(9, 0x82),
		"no header":  labelled(append([]byte{streamPushPull, 0xdb, 0x7f, 0xff, 0xff, 0xff}, make([]byte, headerMax)...)...),
	} {
		c := dial(b)
		_ = c.SetReadDeadline(time.Now().Add(2 * time.Second)) // memberlist itself waits for three
		if _, err := io.Copy(io.Discard, c); err != nil {
			if timeout, is := err.(net.Error); is && timeout.Timeout() {
				t.Errorf("%s: still open", name)
			}
		}
	}
	runtime.ReadMemStats(&after)
	if made := after.TotalAlloc - before.TotalAlloc; made > 10<<20 {
		t.Errorf("%d bytes were allocated", made)
	}
	for range 3 * maxStreams {
		dial(header(100, 0))
	}
	b := start(t, 2, 1, joining(a.Addr()))
	eventually(t, "joined", func() bool { return a.View().Others() == 1 && b.View().Others() == 1 })
}

// TestStopEndsStreams: a probe that waits for the answer of a silent node ends with the node
// that sent it.
func TestStopEndsStreams(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = silent.Close() }()
	ctx, stop := context.WithCancel(t.Context())
	tr, _, err := listen(ctx, "127.0.0.1:0", nil, trust.Gate{}, log.New(io.Discard, "", 0))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = tr.Shutdown() }()
	c, err := tr.DialTimeout(silent.Addr().String(), 10*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	_ = c.SetReadDeadline(time.Now().Add(10 * time.Second))
	stop()
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
		t.Fatalf("still open: %v", err)
	}
}

// Stopping also closes inbound streams that have sent nothing.
func TestStopEndsSilentCallers(t *testing.T) {
	in := make(chan net.Conn)
	s := newStreams(in, trust.Gate{})
	caller, called := net.Pipe()
	defer func() { _ = caller.Close() }()
	in <- called
	g := <-s.out
	s.stop()
	_ = g.SetReadDeadline(time.Now().Add(time.Second))
	if _, err := g.Read(make([]byte, 1)); !errors.Is(err, io.ErrClosedPipe) {
		t.Fatalf("still open: %v", err)
	}
}

// A stream ends when it is longer than the largest state: memberlist keeps all that it reads.
func TestLongStreamsEnd(t *testing.T) {
	caller, called := net.Pipe()
	defer func() { _ = called.Close() }()
	go func() {
		_, _ = caller.Write(append(header(1, 0), make([]byte, 8<<20)...))
		_ = caller.Close()
	}()
	n, err := io.Copy(io.Discard, &guarded{Conn: called})
	if !errors.Is(err, errStream) || n < statesMax*metaMax || n > 3<<20 {
		t.Errorf("%d bytes were read: %v", n, err)
	}
}
