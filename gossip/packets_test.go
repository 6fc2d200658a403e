package gossip

import (
	"bytes"
	"compress/lzw"
	"encoding/binary"
	"hash/crc32"
	"net"
	"runtime"
	"testing"
	"time"
)

// compressed is a memberlist message that expands to n bytes.
func compressed(n int) []byte {
	var b bytes.Buffer
	w := lzw.NewWriter(&b, lzw.LSB, 8)
	_, _ = w.Write(make([]byte, n))
	_ = w.Close()
	head := binary.BigEndian.AppendUint32([]byte("\x09\x82\xa4Algo\x00\xa3Buf\xdb"), uint32(b.Len()))
	return append(head, b.Bytes()...)
}

func compound(parts ...[]byte) []byte {
	b := []byte{7, byte(len(parts))}
	for _, p := range parts {
		b = binary.BigEndian.AppendUint16(b, uint16(len(p)))
	}
	return append(b, bytes.Join(parts, nil)...)
}

func withChecksum(b []byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{12}, crc32.ChecksumIEEE(b)), b...)
}

// A compressed message is never expanded, however it is wrapped. Other messages get through
// in the same wrappings.
func TestCompressedPacketsCostNothing(t *testing.T) {
	const size = 8 << 20
	c, err := net.Dial("udp", start(t, 1, 1, nil).Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	large, ping := compressed(size), []byte("\x00\x81\xa5SeqNo\x01")
	for name, wrap := range map[string]func([]byte) []byte{
		"alone":    func(b []byte) []byte { return b },
		"checksum": withChecksum,
		"compound": func(b []byte) []byte { return compound([]byte("\x02\x80"), b) },
		"nested":   func(b []byte) []byte { return withChecksum(compound(compound(b))) },
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for _, b := range [][]byte{large, ping} { // they are handled in order
			if _, err := c.Write(labelled(wrap(b)...)); err != nil {
				t.Fatal(err)
			}
		}
		_ = c.SetReadDeadline(time.Now().Add(20 * time.Second))
		if _, err := c.Read(make([]byte, 64<<10)); err != nil {
			t.Fatalf("%s: no answer to the ping: %v", name, err)
		}
		runtime.ReadMemStats(&after)
		if made := after.TotalAlloc - before.TotalAlloc; made >= size {
			t.Errorf("%s: %d bytes were allocated for a packet of %d", name, made, len(large))
		}
	}
}
