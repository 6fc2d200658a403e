package framing

import (
	"bytes"
	"encoding/hex"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/iotest"
)

var peer, client = Format{MaxKind: 4}, Format{MaxKind: 6, HasID: true}

// Other builds depend on these exact bytes.
func TestGoldenFrames(t *testing.T) {
	for f, want := range map[Format]string{peer: "37360ac103000003616263", client: "82c47b240300000300000007616263"} {
		head := append(f.Begin(nil, 7), 'a')
		f.Seal(head, 3, []byte("bc"))
		for _, b := range [][]byte{f.Append(nil, 3, 7, []byte("abc")), append(head, "bc"...)} {
			if got := hex.EncodeToString(b); got != want {
				t.Errorf("%+v: got %s, want %s", f, got, want)
			}
		}
	}
}

func TestBrokenFramesAreRejected(t *testing.T) {
	for _, f := range []Format{peer, client} {
		for name, b := range map[string][]byte{
			"kind 0":       f.Append(nil, 0, 0, nil),
			"unknown kind": f.Append(nil, f.MaxKind+1, 0, nil),
			"too long":     f.Append(nil, 1, 0, make([]byte, MaxPayload+1))[:f.HeaderSize()],
			"checksum":     append(f.Append(nil, 1, 0, []byte("x"))[:f.HeaderSize()], 'y'),
		} {
			if _, _, err := f.Parse(b); !errors.Is(err, ErrBroken) {
				t.Errorf("format %+v, %s: got %v, want ErrBroken", f, name, err)
			}
		}
	}
}

func TestReaderIsIndependentOfReadSizes(t *testing.T) {
	var stream []byte
	var want [][]byte
	for i, n := range []int{0, 1, slabBytes, 9, readBuffer, MaxPayload, 3, MaxPayload, 5} {
		want = append(want, bytes.Repeat([]byte{byte(i)}, n))
		stream = client.Append(stream, 1, uint32(i), want[i])
	}
	for _, wrap := range []func(io.Reader) io.Reader{iotest.OneByteReader, iotest.HalfReader, iotest.DataErrReader} {
		r, src := NewReader(client), wrap(bytes.NewReader(stream))
		var got [][]byte
		for err := error(nil); err == nil; {
			_, err = r.Fill(src)
			f, ok, bad := r.Next()
			for ; ok; f, ok, bad = r.Next() {
				got = append(got, r.Keep(f.Payload))
			}
			if bad != nil {
				t.Fatalf("the reader refused a valid stream: %v", bad)
			}
		}
		if !slices.EqualFunc(got, want, bytes.Equal) || len(r.buf) > client.HeaderSize()+MaxPayload {
			t.Errorf("read %d of %d frames with a buffer of %d bytes", len(got), len(want), len(r.buf))
		}
	}
}
