package wire

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

func kinds() (all []step.Kind) {
	for k := step.Kind(1); k < step.KindCount; k++ {
		all = append(all, k)
	}
	return all
}

// Every kind survives a round trip and re-encodes to the same bytes. Truncated or extended input is
// rejected.
func TestMessageRoundTrip(t *testing.T) {
	for _, k := range kinds() {
		t.Run(k.String(), func(t *testing.T) {
			rapid.Check(t, func(t *rapid.T) {
				want := genMessage(t, k)
				b := AppendMessage(nil, want)
				got, err := DecodeMessage(b)
				if err != nil {
					t.Fatal(err)
				}
				if !reflect.DeepEqual(got, want) {
					t.Fatalf("sent %+v\ngot  %+v", want, got)
				}
				if again := AppendMessage([]byte("before"), got); !bytes.Equal(again[6:], b) {
					t.Fatalf("encodes to %x, then to %x", b, again[6:])
				}
				if hint := SizeHint(want); hint < len(b)/2 {
					t.Fatalf("%d bytes, the hint said %d", len(b), hint)
				}
				cut := rapid.IntRange(0, len(b)-1).Draw(t, "cut")
				if _, err := DecodeMessage(b[:cut]); !errors.Is(err, ErrMalformed) {
					t.Fatalf("first %d of %d bytes: %v", cut, len(b), err)
				}
				if _, err := DecodeMessage(append(b, 0)); !errors.Is(err, ErrMalformed) {
					t.Fatalf("a byte too many: %v", err)
				}
			})
		})
	}
}

func TestRecordRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := genObject(t)
		b := AppendRecord([]byte("before"), want)[6:]
		got, err := DecodeRecord(b)
		if err != nil || !reflect.DeepEqual(normal(got), normal(want)) {
			t.Fatalf("decoded record %v, %v; want %v", got, err, want)
		}
		flipped := bytes.Clone(b)
		at := rapid.IntRange(0, len(b)-1).Draw(t, "at")
		flipped[at] ^= 1 << rapid.IntRange(0, 7).Draw(t, "bit")
		if _, err := DecodeRecord(flipped); !errors.Is(err, step.ErrCorrupt) {
			t.Fatalf("bit flipped in byte %d: %v", at, err)
		}
	})
}

// normal makes empty lists nil.
func normal(o *version.Object) version.Object {
	out := *o
	if len(out.Context) == 0 {
		out.Context = nil
	}
	if len(out.Siblings) == 0 {
		out.Siblings = nil
	}
	return out
}

func TestObjectRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := genObject(t)
		b := AppendObject(nil, want)
		got, err := DecodeObject(b)
		if err != nil || !reflect.DeepEqual(normal(got), normal(want)) || !bytes.Equal(AppendObject(nil, got), b) {
			t.Fatalf("decoded object %v, %v; want %v, encoding to the same bytes again", got, err, want)
		}
		if want.Size() < len(b)/2 {
			t.Fatalf("%d bytes, Size said %d", len(b), want.Size())
		}
	})
}

// Merging into a decoded object must not overwrite adjacent memory.
func TestDecodedSlicesHaveNoSpareRoom(t *testing.T) {
	o, err := DecodeObject(AppendObject(nil, sample(10)))
	if err != nil {
		t.Fatal(err)
	}
	if cap(o.Context) != len(o.Context) || cap(o.Siblings) != len(o.Siblings) || cap(o.Siblings[0].Value) != 10 {
		t.Fatalf("got capacities %d, %d, %d for context, siblings and value; want %d, %d, 10",
			cap(o.Context), cap(o.Siblings), cap(o.Siblings[0].Value), len(o.Context), len(o.Siblings))
	}
}

func TestVersions(t *testing.T) {
	m := &step.HintNotice{Header: step.Header{ID: 1}}
	b := AppendMessage(nil, m)
	b[0] = MessageFormat + 1
	var v *VersionError
	if _, err := DecodeMessage(b); !errors.As(err, &v) || v.Got != MessageFormat+1 || v.Want != MessageFormat {
		t.Fatalf("newer message: %v", err)
	}
	b[0] = MessageFormat - 1
	if _, err := DecodeMessage(b); !errors.As(err, &v) {
		t.Fatalf("older message: %v", err)
	}
	newer := AppendRecord(nil, sample(4))
	newer[0]++
	if _, err := DecodeRecord(newer); !errors.Is(err, ErrCorrupt) {
		t.Fatalf("a flipped format byte is damage, not a newer format: %v", err)
	}
	newer = sealed(newer[:len(newer)-4])
	if _, err := DecodeRecord(newer); !errors.As(err, &v) || v.Got != RecordFormat+1 || errors.Is(err, ErrCorrupt) {
		t.Fatalf("a whole record of a newer format is not damaged: %v", err)
	}
}

// Messages that are well formed but invalid are rejected.
func TestRefused(t *testing.T) {
	write := func(change func(*step.Write)) []byte {
		m := &step.Write{Key: []byte("k"), Object: sample(5)}
		change(m)
		return AppendMessage(nil, m)
	}
	object := func(change func(*version.Object)) []byte {
		return write(func(m *step.Write) { change(m.Object) })
	}
	forward := func(change func(*step.Request)) []byte {
		m := &step.Forward{Request: &step.Request{Request: protocol.Request{Op: protocol.OpGet}}}
		change(m.Request)
		return AppendMessage(nil, m)
	}
	forwarded := func(change func(*step.Reply)) []byte {
		m := &step.Forwarded{Reply: &step.Reply{}}
		change(m.Reply)
		return AppendMessage(nil, m)
	}
	for name, b := range map[string][]byte{
		"kind 0":               {MessageFormat, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0},
		"unknown kind":         {MessageFormat, byte(step.KindCount), 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0},
		"uvarint not minimal":  {MessageFormat, byte(step.MsgHintNotice), 0x80, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0},
		"partition too large":  {MessageFormat, byte(step.MsgHintNotice), 0, 0, 0xff, 0xff, 0xff, 0xff, 0x7f, 0, 0, 0, 0, 0, 0, 0, 0},
		"no key":               write(func(m *step.Write) { m.Key = nil }),
		"key too long":         write(func(m *step.Write) { m.Key = make([]byte, protocol.MaxKey+1) }),
		"dots out of order":    object(func(o *version.Object) { o.Context[0], o.Context[1] = o.Context[1], o.Context[0] }),
		"counter 0":            object(func(o *version.Object) { o.Context[1].Counter = 0 }),
		"dot not covered":      object(func(o *version.Object) { o.Siblings[0].Dot.Counter++ }),
		"actor not in context": object(func(o *version.Object) { o.Siblings[0].Dot.Actor++ }),
		"common type spelled out": bytes.Replace(
			object(func(o *version.Object) { o.Siblings[0].ContentType = "text/other" }), []byte("other"), []byte("plain"), 1),
		"sibling twice": object(func(o *version.Object) { o.Siblings = append(o.Siblings, o.Siblings[0]) }),
		"content type length": object(func(o *version.Object) {
			o.Siblings[0].ContentType = strings.Repeat("x", protocol.MaxContentType+1)
		}),
		"value too large":    object(func(o *version.Object) { o.Siblings[0].Value = make([]byte, protocol.MaxValue+1) }),
		"negative expiry":    object(func(o *version.Object) { o.Siblings[0].ExpiryMS = -1 }),
		"unknown op":         forward(func(r *step.Request) { r.Op = protocol.OpIncrement + 1 }),
		"op 0":               forward(func(r *step.Request) { r.Op = 0 }),
		"quota -2":           forward(func(r *step.Request) { r.W = -2 }),
		"sloppy 3":           forward(func(r *step.Request) { r.Sloppy = 3 }),
		"bucket name length": forward(func(r *step.Request) { r.Bucket = strings.Repeat("b", MaxBucketName+1) }),
		"list limit": forward(func(r *step.Request) {
			r.Op = protocol.OpList
			r.List.Limit = protocol.MaxListLimit + 1
		}),
		"context invalid": forward(func(r *step.Request) {
			r.HasContext, r.Context.Seen = true, version.Vector{{Actor: 2, Counter: 1}, {Actor: 1, Counter: 1}}
		}),
		"unknown code":    forwarded(func(r *step.Reply) { r.Code = protocol.CodeCount }),
		"unknown outcome": forwarded(func(r *step.Reply) { r.Outcome = protocol.Unknown + 1 }),
		"unknown reason":  forwarded(func(r *step.Reply) { r.Failed = []quorum.Failure{{Reason: 200}} }),
		"unknown state":   forwarded(func(r *step.Reply) { r.Inspect = []step.InspectRow{{State: step.ReplicaStates}} }),
		"level 6":         forward(func(r *step.Request) { r.Level = protocol.LevelLease + 1 }),
		"too many versions": forward(func(r *step.Request) {
			r.If = strong.Condition{IfMatch: strong.Version{Epoch: 1}, Or: make([]strong.Version, strong.MaxMatches+1)}
		}),
		"level of a reply": forwarded(func(r *step.Reply) { r.Strong = &step.StrongReply{Level: protocol.LevelLease + 1} }),
		"rows":             AppendMessage(nil, &step.HintDone{Rows: manyRows(MaxRows + 1)}),
		"scan limit":       AppendMessage(nil, &step.Scan{Limit: MaxRows + 1}),
	} {
		if m, err := DecodeMessage(b); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: got %+v, %v; want ErrMalformed", name, m, err)
		}
	}
}

func manyRows(n int) []step.Row {
	rows := make([]step.Row, n)
	for i := range rows {
		rows[i].Key = fmt.Appendf(nil, "key%d", i)
	}
	return rows
}

// A length that exceeds the input is rejected.
func TestLengthsAreNotBelieved(t *testing.T) {
	actors := append([]byte{0xff, 0xff, 0x03}, make([]byte, 100)...) // 65,535 actors in 100 bytes
	if got := testing.AllocsPerRun(10, func() { _, _ = DecodeObject(actors) }); got > 6 {
		t.Errorf("%v allocations for a false length", got)
	}
	r := testing.Benchmark(func(b *testing.B) {
		for b.Loop() {
			_, _ = DecodeObject(actors)
		}
	})
	if r.AllocedBytesPerOp() > 2000 {
		t.Errorf("%d bytes allocated for an input of %d", r.AllocedBytesPerOp(), len(actors))
	}
}

func TestDetailIsCut(t *testing.T) {
	m := &step.Forwarded{Reply: &step.Reply{Detail: strings.Repeat("x", MaxDetail-1) + "ü"}}
	got, err := DecodeMessage(AppendMessage(nil, m))
	if err != nil || got.(*step.Forwarded).Reply.Detail != strings.Repeat("x", MaxDetail-1) {
		t.Fatalf("got %+v, %v; want the detail cut to %d bytes, before the character that does not fit", got, err, MaxDetail-1)
	}
}

// The largest object that replicas may hold passes, one byte more does not.
func TestLargestObject(t *testing.T) {
	o := &version.Object{Context: version.Vector{{Actor: 1, Counter: 100}}}
	value := make([]byte, protocol.MaxValue-100)
	for i := range MaxEncodedObject / protocol.MaxValue {
		o.Siblings = append(o.Siblings, version.Sibling{Dot: version.Dot{Actor: 1, Counter: uint64(i + 1)}, Value: value})
	}
	b := AppendObject(make([]byte, 0, MaxEncodedObject), o)
	if _, err := DecodeObject(b); err != nil || len(b) > MaxEncodedObject {
		t.Fatalf("the largest object takes %d bytes and decodes with error %v; want at most %d and no error", len(b), err, MaxEncodedObject)
	}
	o.Siblings = append(o.Siblings, version.Sibling{Dot: version.Dot{Actor: 1, Counter: 100}, Value: value})
	if _, err := DecodeObject(AppendObject(b[:0], o)); !errors.Is(err, ErrMalformed) {
		t.Fatalf("above the bound: %v", err)
	}
}
