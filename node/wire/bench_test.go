package wire

import (
	"testing"
	"time"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// The messages of a PUT and a GET, and the allocations their decoding may cost:
// one for an object with its lists, none for what has no object.
var dataPath = []struct {
	name   string
	m      step.Message
	allocs float64 // of decoding, the message itself included
}{
	{"write", &step.Write{
		Header:  step.Header{RingVersion: 9, Epoch: 3, ID: 5},
		Bucket:  4,
		Hash:    1,
		Key:     []byte("user:0000012345"),
		Object:  sample(80),
		Timeout: time.Second,
	}, 2},
	{"write_ack", &step.WriteAck{Header: step.Header{RingVersion: 9, Epoch: 3, ID: 5}}, 1},
	{"read", &step.Read{
		Header:  step.Header{RingVersion: 9, Epoch: 3, ID: 5},
		Bucket:  4,
		Hash:    1,
		Key:     []byte("user:0000012345"),
		Timeout: time.Second,
	}, 1},
	{"read_reply", &step.ReadReply{Header: step.Header{RingVersion: 9, Epoch: 3, ID: 5}, Object: sample(80)}, 2},
	{"forward", &step.Forward{
		Header:  step.Header{RingVersion: 9, Epoch: 3, ID: 5},
		Timeout: time.Second,
		Request: &step.Request{Request: protocol.Request{
			Op:     protocol.OpPut,
			Bucket: "default",
			Key:    []byte("user:0000012345"),
			Value:  make([]byte, 80),
		}},
	}, 3}, // request, bucket name
	{"strong_append", &step.StrongParcel{
		Header:   step.Header{RingVersion: 9, Partition: 3},
		Messages: []*strong.Message{appendOf(8, 80)},
	}, 5}, // entries, two lists, message
	{"strong_ack", &step.StrongParcel{
		Header:   step.Header{RingVersion: 9, Partition: 3},
		Messages: []*strong.Message{{Kind: strong.MsgAppendAck, Epoch: 3, Match: 9, LogIntact: true}},
	}, 3},
}

func TestAllocations(t *testing.T) {
	for _, c := range dataPath {
		buf := AppendMessage(nil, c.m)
		if got := testing.AllocsPerRun(100, func() { buf = AppendMessage(buf[:0], c.m) }); got != 0 {
			t.Errorf("encoding a %s allocates %v times", c.name, got)
		}
		var err error
		if got := testing.AllocsPerRun(100, func() { _, err = DecodeMessage(buf) }); got != c.allocs || err != nil {
			t.Errorf("decoding a %s allocates %v times, %v are needed (%v)", c.name, got, c.allocs, err)
		}
	}
	record := AppendRecord(nil, sample(80))
	if got := testing.AllocsPerRun(100, func() { record = AppendRecord(record[:0], sampleObject) }); got != 0 {
		t.Errorf("encoding a record allocates %v times", got)
	}
	if got := testing.AllocsPerRun(100, func() { _, _ = DecodeRecord(record) }); got != 1 {
		t.Errorf("decoding a record allocates %v times, 1 is needed", got)
	}
}

var sampleObject = sample(80)

func BenchmarkEncode(b *testing.B) {
	for _, c := range dataPath {
		b.Run(c.name, func(b *testing.B) {
			var buf []byte
			b.ReportAllocs()
			for b.Loop() {
				buf = AppendMessage(buf[:0], c.m)
			}
			b.SetBytes(int64(len(buf)))
		})
	}
}

func BenchmarkDecode(b *testing.B) {
	for _, c := range dataPath {
		b.Run(c.name, func(b *testing.B) {
			buf := AppendMessage(nil, c.m)
			b.ReportAllocs()
			b.SetBytes(int64(len(buf)))
			for b.Loop() {
				if _, err := DecodeMessage(buf); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func BenchmarkRecord(b *testing.B) {
	buf := AppendRecord(nil, sampleObject)
	b.ReportAllocs()
	for b.Loop() {
		buf = AppendRecord(buf[:0], sampleObject)
		if _, err := DecodeRecord(buf); err != nil {
			b.Fatal(err)
		}
	}
}
