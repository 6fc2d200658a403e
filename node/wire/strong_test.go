package wire

import (
	"bytes"
	"crypto/md5"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"reflect"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/bulk"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

func genPosition(t *rapid.T) strong.Position {
	return strong.Position{Epoch: rapid.Uint64().Draw(t, "epoch"), Index: rapid.Uint64().Draw(t, "index")}
}

func genStrongVersion(t *rapid.T) strong.Version {
	n := rapid.Uint64()
	return strong.Version{Incarnation: n.Draw(t, "incarnation"), Epoch: n.Draw(t, "version epoch"), Index: n.Draw(t, "version index")}
}

func genStrongValue(t *rapid.T) *strong.Value {
	v := &strong.Value{Version: genStrongVersion(t), Tombstone: rapid.Bool().Draw(t, "tombstone")}
	if !v.Tombstone {
		v.ExpiryMS = rapid.Int64Min(0).Draw(t, "expiry")
		v.Stripes = rapid.Uint8Max(step.MaxStripes).Draw(t, "stripes")
		v.Counter, v.Data = rapid.Bool().Draw(t, "counter"), bytesOf(t, "data", 0, 40)
		v.ContentType, v.Sum = rapid.StringN(0, 20, 80).Draw(t, "type"), rapid.Uint32().Draw(t, "sum")
	}
	return v
}

func genStrongID(t *rapid.T) (id strong.RequestID) {
	id.StampMS = rapid.Int64Min(0).Draw(t, "stamp")
	copy(id.Nonce[:], rapid.SliceOfN(rapid.Byte(), 16, 16).Draw(t, "nonce"))
	return id
}

func genCompletion(t *rapid.T) *strong.Completion {
	return &strong.Completion{
		ID:      genStrongID(t),
		Digest:  rapid.Uint64().Draw(t, "digest"),
		Code:    strong.Code(rapid.IntRange(0, int(strong.CodeCount)-1).Draw(t, "code")),
		Version: genStrongVersion(t),
		Count:   rapid.Int64().Draw(t, "count"),
	}
}

func genEntry(t *rapid.T, at strong.Position) *strong.Entry {
	e := &strong.Entry{
		Epoch:  at.Epoch,
		Index:  at.Index,
		Kind:   strong.Kind(rapid.IntRange(1, 3).Draw(t, "entry kind")),
		TimeMS: rapid.Int64().Draw(t, "time"),
	}
	if e.Kind == strong.Refusal || e.Kind == strong.Effect && rapid.Bool().Draw(t, "done") {
		e.Done = genCompletion(t)
	}
	if e.Kind == strong.Effect {
		e.Bucket = hashring.BucketID(rapid.Uint64().Draw(t, "bucket"))
		e.Key = bytesOf(t, "key", 1, 30)
		e.Value = genStrongValue(t)
		e.Old, e.OldExpiryMS = rapid.Uint64().Draw(t, "old"), rapid.Int64Min(0).Draw(t, "old expiry")
		if e.Old != 0 {
			e.OldSize = rapid.Uint32Max(protocol.MaxValue).Draw(t, "old size")
		}
		e.Value.Version.Epoch, e.Value.Version.Index = e.Epoch, e.Index
		for range max(0, rapid.IntRange(-3, 3).Draw(t, "more")) {
			c := strong.Change{
				Key:         bytesOf(t, "key", 1, 30),
				Value:       genStrongValue(t),
				Old:         rapid.Uint64().Draw(t, "old"),
				OldSize:     rapid.Uint32Max(protocol.MaxValue).Draw(t, "old size"),
				OldExpiryMS: rapid.Int64Min(0).Draw(t, "old expiry"),
			}
			c.Value.Version, e.More = e.Value.Version, append(e.More, c)
		}
		if e.Done != nil {
			e.Done.Version = e.Value.Version
		}
	}
	return e
}

func genEntries(t *rapid.T, after uint64) (out []*strong.Entry) {
	epoch := rapid.Uint64Max(math.MaxUint64-10).Draw(t, "first epoch")
	for i := range rapid.IntRange(0, 4).Draw(t, "entries") {
		epoch += rapid.Uint64Max(2).Draw(t, "step")
		out = append(out, genEntry(t, strong.Position{Epoch: epoch, Index: after + 1 + uint64(i)}))
	}
	return out
}

func genStrongRows(t *rapid.T) (rows []strong.Row) {
	for range rapid.IntRange(0, 4).Draw(t, "rows") {
		if rapid.Bool().Draw(t, "completion") {
			rows = append(rows, strong.Row{Done: genCompletion(t)})
			continue
		}
		rows = append(rows, strong.Row{
			Bucket: hashring.BucketID(rapid.Uint64().Draw(t, "row bucket")),
			Key:    bytesOf(t, "row key", 1, 30),
			Value:  genStrongValue(t),
		})
	}
	return rows
}

func genLasting(t *rapid.T, name string) time.Duration {
	return time.Duration(rapid.Int64Min(0).Draw(t, name))
}

// genStrong draws a message of kind k with what strong/message.go gives it.
func genStrong(t *rapid.T, k strong.MessageKind) *strong.Message {
	n := rapid.Uint64()
	yes := func(name string) bool { return rapid.Bool().Draw(t, name) }
	m := &strong.Message{Kind: k, Epoch: n.Draw(t, "epoch")}
	low := strong.Position{Epoch: n.Draw(t, "prev epoch"), Index: rapid.Uint64Max(math.MaxUint64-10).Draw(t, "prev index")}
	switch k {
	case strong.MsgSealAck:
		m.LogIntact = yes("full")
		m.Last = genPosition(t)
		m.Commit = n.Draw(t, "commit")
	case strong.MsgNak:
		m.Promised = n.Draw(t, "promised")
	case strong.MsgPull:
		m.Prev = low
	case strong.MsgPullReply:
		m.Prev, m.Entries, m.Last, m.Gone = low, genEntries(t, low.Index), genPosition(t), yes("gone")
		m.Commit, m.History, m.LogIntact = n.Draw(t, "commit"), yes("history"), yes("fit")
	case strong.MsgAppend:
		m.Prev, m.Entries, m.Commit, m.Safe, m.Round = low, genEntries(t,
			low.Index), n.Draw(t, "commit"), n.Draw(t, "safe"), n.Draw(t, "round")
		m.Differs, m.History = yes("differs"), yes("history")
		m.SumAt = n.Draw(t, "sum at")
		if m.SumAt != 0 {
			m.Sum = n.Draw(t, "sum")
		}
		m.Asked = genLasting(t, "asked")
	case strong.MsgAppendAck:
		m.Asked = genLasting(t, "asked")
		if m.Asked != 0 {
			m.Lease = 1 + genLasting(t, "lease")/2
		}
		m.SumAt = n.Draw(t, "sum at")
		if m.SumAt != 0 {
			m.Sum = n.Draw(t, "sum")
		}
		m.Match = n.Draw(t, "match")
		m.Applied = n.Draw(t, "applied")
		m.Round = n.Draw(t, "round")
		m.LogIntact = yes("full")
		m.Reject, m.Differs = yes("reject"), yes("differs")
		m.Commit, m.Scrubbing = n.Draw(t, "commit"), yes("scrubbing")
		if m.Reject {
			m.Prev = low
		} else {
			m.WallMS = rapid.Int64().Draw(t, "clock")
		}
	case strong.MsgConfirm:
		m.Round = n.Draw(t, "round")
	case strong.MsgConfirmAck:
		m.Round, m.LogIntact = n.Draw(t, "round"), yes("full")
	case strong.MsgReadIndex:
		m.ID = n.Draw(t, "id")
	case strong.MsgReadIndexReply:
		m.ID = n.Draw(t, "id")
		m.Match = n.Draw(t, "match")
		m.Reject = yes("reject")
	case strong.MsgPeek:
		m.ID = n.Draw(t, "id")
		m.Bucket = hashring.BucketID(n.Draw(t, "bucket"))
		m.Key = bytesOf(t, "key", 1, 30)
	case strong.MsgPeekReply:
		m.ID = n.Draw(t, "id")
		m.LogIntact = yes("full")
		m.Promised = n.Draw(t, "promised")
		m.Last = genPosition(t)
		m.Commit = n.Draw(t, "commit")
		m.Open = yes("open")
		if yes("value there") {
			m.Value = genStrongValue(t)
		}
	case strong.MsgSnapshot:
		m.Prev, m.Copy = low, genSnapshot(t, low.Index)
		m.Urgent = yes("urgent")
	case strong.MsgSnapshotAck:
		m.Copy = &bulk.Message[strong.Slice]{Kind: bulk.Ack, Stream: n.Draw(t, "stream"), Seq: n.Draw(t, "seq")}
		m.Differs = yes("differs")
	}
	return m
}

// genSnapshot draws a batch of rows, or of the entries after an index.
func genSnapshot(t *rapid.T, after uint64) *bulk.Message[strong.Slice] {
	slice := strong.Slice{
		Entries:   genEntries(t, after),
		LogTimeMS: rapid.Int64().Draw(t, "log time"),
		Sum:       rapid.Uint64().Draw(t, "sum"),
		First:     rapid.Bool().Draw(t, "first"),
		Unpaced:   rapid.Bool().Draw(t, "unpaced"),
	}
	if len(slice.Entries) == 0 {
		slice.Rows = genStrongRows(t)
	}
	return &bulk.Message[strong.Slice]{Kind: bulk.Data, Batch: bulk.Batch[strong.Slice]{Rows: slice, Next: bytesOf(t, "next", 1, 40)}}
}

// genStrongRequest adds the fields of strong buckets.
func genStrongRequest(t *rapid.T, r *step.Request) {
	yes := func(name string) bool { return rapid.Bool().Draw(t, name) }
	r.Level = protocol.Level(rapid.IntRange(0, int(protocol.LevelLease)).Draw(t, "level"))
	r.Delta = rapid.Int64().Draw(t, "delta")
	r.Stripes = rapid.Uint8Max(step.MaxStripes).Draw(t, "stripes")
	r.If = strong.Condition{IfMatch: genStrongVersion(t), IfPresent: yes("present"), IfNoneMatch: yes("none")}
	for range rapid.IntRange(0, 3).Draw(t, "or") {
		r.If.Or = append(r.If.Or, genStrongVersion(t))
	}
	if yes("strong id") {
		r.StrongID = genStrongID(t)
	}
	if r.Op != protocol.OpList && yes("increment") {
		r.Op = protocol.OpIncrement
	}
	if r.Op != protocol.OpList && yes("expire") {
		r.Op = protocol.OpExpire
	}
}

func genStrongReply(t *rapid.T, r *step.Reply) {
	r.Strong = &step.StrongReply{
		Version: genStrongVersion(t),
		Count:   rapid.Int64().Draw(t, "count"),
		Level:   protocol.Level(rapid.IntRange(0, int(protocol.LevelLease)).Draw(t, "level")),
		Applied: rapid.Uint64().Draw(t, "applied"),
		Again:   rapid.Bool().Draw(t, "again"),
		TTL:     genLasting(t, "ttl"),
	}
	if rapid.Bool().Draw(t, "value there") {
		r.Strong.Value = genStrongValue(t)
	} else if rapid.Bool().Draw(t, "batch") {
		r.Strong.Values = []*strong.Value{nil, genStrongValue(t)}
	}
	for i := range r.Inspect {
		r.Inspect[i].Version = genStrongVersion(t)
	}
	if r.List != nil {
		for i := range r.List.Rows {
			r.List.Rows[i].Strong = genStrongValue(t)
		}
	}
}

// Every kind of strong message survives a round trip.
func TestStrongRoundTrip(t *testing.T) {
	for k := strong.MessageKind(1); k < strong.MessageKindCount; k++ {
		t.Run(k.String(), func(t *testing.T) {
			rapid.Check(t, func(t *rapid.T) {
				want := &step.StrongParcel{
					Header:   step.Header{Partition: 3},
					Messages: []*strong.Message{genStrong(t, k), {Kind: strong.MsgConfirm, Epoch: 1}},
				}
				b := AppendMessage(nil, want)
				got, err := DecodeMessage(b)
				if err != nil || !reflect.DeepEqual(got, want) {
					t.Fatalf("sent %+v\ngot  %+v, %v", want.Messages[0], got.(*step.StrongParcel).Messages, err)
				}
				if again := AppendMessage(nil, got); !bytes.Equal(again, b) {
					t.Fatalf("encodes to %x, then to %x", b, again)
				}
			})
		})
	}
}

// A store that catches up is sent little more than the keys and values that it has missed.
func TestEntriesTravelCompactly(t *testing.T) {
	const count, keyBytes, valueBytes = 1000, 20, 100
	for name, c := range map[string]struct {
		keyOf  func(i int) []byte
		hasIDs bool
		most   float64
	}{
		"numbered keys": {func(i int) []byte { return fmt.Appendf(nil, "key-%016d", i*7919%1_000_000) }, false, 1.1},
		"random keys with request ids": {
			func(i int) []byte { return fmt.Appendf(nil, "%x", md5.Sum(fmt.Append(nil, i)))[:keyBytes] },
			true,
			1.45,
		},
	} {
		m := &strong.Message{Kind: strong.MsgAppend, Epoch: 9, History: true}
		for i := range count {
			version := strong.Version{Incarnation: 1 << 60, Epoch: 9, Index: uint64(i + 1)}
			value := &strong.Value{Version: version, Data: make([]byte, valueBytes), ContentType: "application/json", Sum: 1}
			e := &strong.Entry{Epoch: 9, Index: version.Index, Kind: strong.Effect, Bucket: 1 << 50, Key: c.keyOf(i), Value: value, Old: 1}
			e.TimeMS = 1_800_000_000_000 + int64(i)
			if c.hasIDs {
				e.Done = &strong.Completion{ID: strong.RequestID{StampMS: e.TimeMS - 3}, Version: version}
			}
			m.Entries = append(m.Entries, e)
		}
		want := &step.StrongParcel{Messages: []*strong.Message{m}}
		b := AppendMessage(nil, want)
		if got, err := DecodeMessage(b); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: the entries do not survive a round trip: %v", name, err)
		}
		ratio := float64(len(b)) / (count * (keyBytes + valueBytes))
		t.Logf("%s: %.2f", name, ratio)
		if ratio > c.most {
			t.Errorf("%s: got %.2f bytes for each byte of keys and values, want at most %.2f", name, ratio, c.most)
		}
	}
}

// Stored strong rows survive a round trip, and every flipped bit is detected.
func TestStrongRowsRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		row := func(b []byte, want any, decode func([]byte) (any, error)) {
			got, err := decode(b)
			if err != nil || !reflect.DeepEqual(got, want) {
				t.Fatalf("stored %+v\ngot    %+v, %v", want, got, err)
			}
			flipped := bytes.Clone(b)
			flipped[rapid.IntRange(0, len(b)-1).Draw(t, "at")] ^= 1 << rapid.IntRange(0, 7).Draw(t, "bit")
			if _, err := decode(flipped); !errors.Is(err, step.ErrCorrupt) {
				t.Fatalf("a flipped bit: %v", err)
			}
			newer := append([]byte{StrongFormat + 1}, b[1:len(b)-4]...)
			var v *VersionError
			if _, err := decode(sealed(newer)); !errors.As(err, &v) || errors.Is(err, step.ErrCorrupt) {
				t.Fatalf("a newer format: %v", err)
			}
		}
		e := genEntry(t, genPosition(t))
		v := genStrongValue(t)
		c := genCompletion(t)
		h := strong.Hard{
			Promised:   7,
			Base:       genPosition(t),
			Commit:     rapid.Uint64().Draw(t, "commit"),
			Applied:    3,
			LogTimeMS:  rapid.Int64().Draw(t, "time"),
			Generation: 9,
			Buckets:    strong.Counts{{Bucket: 2, Sum: 1, Keys: rapid.Int64().Draw(t, "keys")}, {Bucket: 5, Bytes: 300}},
			Sum:        rapid.Uint64().Draw(t, "sum"),
			Diverged:   rapid.Bool().Draw(t, "diverged"),
			Lease:      genLasting(t, "lease"),
			Expires:    rapid.Bool().Draw(t, "expires"),
		}
		if rapid.Bool().Draw(t, "installs") {
			h.Install = &strong.Install{
				Generation: 10,
				Position:   bytesOf(t, "position", 1, 60),
				Rows:       5,
				LogTimeMS:  6,
				Sum:        7,
				Buckets:    h.Buckets,
			}
		}
		row(AppendStrongEntry(nil, e), e, func(b []byte) (any, error) { return DecodeStrongEntry(b) })
		row(AppendStrongValue(nil, v), v, func(b []byte) (any, error) { return DecodeStrongValue(b) })
		row(AppendCompletion(nil, c), c, func(b []byte) (any, error) { return DecodeCompletion(b) })
		row(AppendHard(nil, &h), h, func(b []byte) (any, error) { return DecodeHard(b) })
	})
}

// Strong messages that are well formed but invalid are rejected.
func TestStrongRefused(t *testing.T) {
	entry := func(change func(*strong.Entry)) *strong.Entry {
		e := goldenEntry(8)
		change(e)
		return e
	}
	appended := func(entries ...*strong.Entry) *strong.Message {
		return &strong.Message{Kind: strong.MsgAppend, Epoch: 9, Prev: strong.Position{Epoch: 8, Index: 7}, Entries: entries}
	}
	last := appended(entry(func(*strong.Entry) {}))
	last.Prev.Index = math.MaxUint64
	longCursor := &bulk.Message[strong.Slice]{Kind: bulk.Ack, At: make([]byte, MaxCursor+1)}
	for name, m := range map[string]*strong.Message{
		"no key in a peek":       {Kind: strong.MsgPeek},
		"epochs fall":            appended(entry(func(e *strong.Entry) { e.Epoch = 9 }), entry(func(e *strong.Entry) { e.Epoch = 8 })),
		"entry without kind":     appended(entry(func(e *strong.Entry) { e.Kind = 0 })),
		"refusal without answer": appended(&strong.Entry{Epoch: 8, Index: 8, Kind: strong.Refusal}),
		"barrier with answer":    appended(&strong.Entry{Epoch: 8, Index: 8, Kind: strong.Barrier, Done: &strong.Completion{}}),
		"effect without key":     appended(entry(func(e *strong.Entry) { e.Key = nil })),
		"key too long":           appended(entry(func(e *strong.Entry) { e.Key = make([]byte, protocol.MaxKey+1) })),
		"value too large":        appended(entry(func(e *strong.Entry) { e.Value.Data = make([]byte, protocol.MaxValue+1) })),
		"negative stamp":         appended(entry(func(e *strong.Entry) { e.Done.ID.StampMS = -1 })),
		"unknown code":           appended(entry(func(e *strong.Entry) { e.Done.Code = strong.CodeCount })),
		"cursor too long":        {Kind: strong.MsgSnapshotAck, Copy: longCursor},
		"behind the last index":  last,
	} {
		b := AppendMessage(nil, &step.StrongParcel{Messages: []*strong.Message{m}})
		if m, err := DecodeMessage(b); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: got %+v, %v; want ErrMalformed", name, m, err)
		}
	}
	head := AppendMessage(nil, &step.StrongParcel{})
	head = head[:len(head)-1]
	for name, tail := range map[string][]byte{
		"no messages":   {0},
		"kind 0":        {1, 0, 1},
		"unknown kind":  {1, byte(strong.MessageKindCount), 1},
		"unknown flag":  {1, byte(strong.MsgConfirmAck), 1, smOpen, 1},
		"asked at zero": {1, byte(strong.MsgAppend), 1, smHasAsked, 0, 0, 0, 0, 0, 0, 0},
		"lent for ever": {1, byte(strong.MsgAppendAck), 1, smHasAsked, 0, 0, 0, 0, 0, 0, 1, 255, 255, 255, 255,
			255, 255, 255, 255, 255, 1},
		"tombstone with a type": {1, byte(strong.MsgPeekReply), 1, smHasValue, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1,
			1, 1, valTombstone | valCounter},
		"too many": binary.AppendUvarint(nil, MaxStrongMessages+1),
	} {
		if m, err := DecodeMessage(append(bytes.Clone(head), tail...)); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: got %+v, %v; want ErrMalformed", name, m, err)
		}
	}
}

// This fails when a field is added to an encoded type, as a reminder to update the codec. Reply.AtMS and
// Row.Leaf are not sent.
func TestFieldsAreKnown(t *testing.T) {
	for _, c := range []struct {
		of     any
		fields int
	}{
		{strong.Message{}, 31},
		{strong.Slice{}, 6},
		{strong.Install{}, 6},
		{strong.Entry{}, 12},
		{strong.Change{}, 5},
		{strong.Value{}, 9},
		{strong.Completion{}, 5},
		{strong.Row{}, 4},
		{strong.Hard{}, 12},
		{strong.Condition{}, 4},
		{step.ScanRequest{}, 9},
		{step.Slice{}, 10},
		{step.Cut{}, 5},
		{step.Bookmark{}, 7},
		{step.Restore{}, 3},
		{step.Position{}, 9},
		{protocol.Request{}, 22},
		{step.Request{}, 23},
		{step.Reply{}, 23},
		{step.StrongReply{}, 9},
		{step.InspectRow{}, 9},
		{step.ListRow{}, 3},
		{step.Row{}, 10},
		{step.Header{}, 6},
	} {
		if got := reflect.TypeOf(c.of).NumField(); got != c.fields {
			t.Errorf("%T has %d fields, the codec was made for %d", c.of, got, c.fields)
		}
	}
	fields := 0
	for _, m := range goldenOfEachKind(func(byte) hashring.SID { return hashring.SID{} }) {
		fields += reflect.TypeOf(m).Elem().NumField() - 1 // without the header
	}
	if want := 96; fields != want {
		t.Errorf("the messages have %d fields together, the codec was made for %d", fields, want)
	}
}

// A full Append plus the largest value fits into a message. Size, which selects the connection, is close
// to the encoded size, although it does not know what neighbouring entries share.
func TestStrongMessageSize(t *testing.T) {
	small, large := appendOf(1000, 150), appendOf(1, protocol.MaxValue)
	large.Entries[0].Key = make([]byte, protocol.MaxKey)
	m := &step.StrongParcel{Messages: []*strong.Message{small, large}}
	b := AppendMessage(nil, m)
	if _, err := DecodeMessage(b); err != nil {
		t.Fatalf("a parcel of %d bytes with the largest key and value does not decode: %v", len(b), err)
	}
	for _, x := range m.Messages {
		got := len(unsplit.appendStrongMessage(nil, x))
		if size := x.Size(); size < got || size > got*2 {
			t.Errorf("%v of %d entries: %d bytes, its size says %d", x.Kind, len(x.Entries), got, size)
		}
	}
	if hint := SizeHint(m); hint < len(b) {
		t.Errorf("%d bytes, the hint said %d", len(b), hint)
	}
}

// appendOf is an Append of n writes with values of a size.
func appendOf(n, size int) *strong.Message {
	m := &strong.Message{
		Kind:   strong.MsgAppend,
		Epoch:  300,
		Prev:   strong.Position{Epoch: 300, Index: 1_000_000},
		Commit: 1_000_000,
		Safe:   999_000,
	}
	for i := range n {
		at := m.Prev.Index + 1 + uint64(i)
		m.Entries = append(m.Entries, &strong.Entry{
			Epoch:  300,
			Index:  at,
			Kind:   strong.Effect,
			TimeMS: 1_700_000_000_000,
			Bucket: 12,
			Key:    []byte("a-key-of-usual-length"),
			Value: &strong.Value{
				Version:     strong.Version{Incarnation: 1, Epoch: 300, Index: at},
				Data:        make([]byte, size),
				ContentType: "application/json",
				Sum:         5,
			},
		})
	}
	return m
}

// A length that exceeds the input is rejected.
func TestStrongLengthsAreNotBelieved(t *testing.T) {
	m := &step.StrongParcel{Messages: []*strong.Message{{Kind: strong.MsgAppend}}}
	b := AppendMessage(nil, m)
	b = append(b[:len(b)-1], 0xff, 0xff, 0x03) // 65,535 entries
	r := testing.Benchmark(func(b2 *testing.B) {
		for b2.Loop() {
			_, _ = DecodeMessage(b)
		}
	})
	if r.AllocedBytesPerOp() > 4000 {
		t.Errorf("%d bytes allocated for an input of %d", r.AllocedBytesPerOp(), len(b))
	}
}

func goldenEntry(index uint64) *strong.Entry {
	v := strong.Version{Incarnation: 1, Epoch: 8, Index: index}
	return &strong.Entry{
		Epoch:  8,
		Index:  index,
		Kind:   strong.Effect,
		TimeMS: 1_700_000_000_000,
		Bucket: 12,
		Key:    []byte("key"),
		Old:    0xf00d,
		Value:  &strong.Value{Version: v, Data: []byte("value"), ContentType: "text/plain", Sum: 99},
		Done:   goldenCompletion(v),
	}
}

func goldenCompletion(v strong.Version) *strong.Completion {
	return &strong.Completion{
		ID:      strong.RequestID{StampMS: 1_700_000_000_001, Nonce: [16]byte{1, 15: 2}},
		Digest:  0xfeed,
		Version: v,
		Count:   -3,
	}
}

// goldenStrong has every field set in each kind; a kind takes those that it carries.
func goldenStrong() (all []*strong.Message) {
	refused := goldenCompletion(strong.Version{Incarnation: 1, Epoch: 2, Index: 3})
	refused.Code = strong.PreconditionFailed
	gone := &strong.Value{Version: strong.Version{Incarnation: 2, Epoch: 8, Index: 301}, Tombstone: true}
	counter := &strong.Value{Version: strong.Version{Incarnation: 1, Epoch: 2, Index: 3}, Counter: true, Data: []byte("42")}
	slice := strong.Slice{
		Rows:      []strong.Row{{Bucket: 12, Key: []byte("key"), Value: counter}, {Done: refused}},
		LogTimeMS: 1_700_000_000_005,
		First:     true,
	}
	snapshot := &bulk.Message[strong.Slice]{
		Kind:   bulk.Data,
		Stream: 7,
		Seq:    1,
		Batch:  bulk.Batch[strong.Slice]{Rows: slice, Next: []byte("next")},
	}
	for k := strong.MessageKind(1); k < strong.MessageKindCount; k++ {
		all = append(all, &strong.Message{
			Kind:      k,
			Partition: 130,
			Epoch:     9,
			Prev:      strong.Position{Epoch: 8, Index: 299},
			Last:      strong.Position{Epoch: 8, Index: 400},
			Entries: []*strong.Entry{goldenEntry(300), {
				Epoch:  8,
				Index:  301,
				Kind:   strong.Effect,
				TimeMS: 1_700_000_000_002,
				Bucket: 12,
				Key:    []byte("k"),
				Value:  gone,
			},
				{
					Epoch:  9,
					Index:  302,
					Kind:   strong.Refusal,
					TimeMS: 1_700_000_000_003,
					Done:   refused,
				}, {Epoch: 9, Index: 303, Kind: strong.Barrier, TimeMS: 1_700_000_000_004}},
			Commit:    298,
			Safe:      200,
			Round:     5,
			Match:     299,
			Applied:   290,
			Promised:  9,
			ID:        0x0100000000000007,
			Bucket:    12,
			Key:       []byte("key"),
			Value:     gone,
			Copy:      snapshot,
			SumAt:     290,
			Sum:       0xbeef,
			Differs:   true,
			LogIntact: true,
			Reject:    true,
			Open:      true,
			History:   true,
			Scrubbing: true,
			Urgent:    true,
			Gone:      true,
		})
	}
	return all
}

// goldenLease is what leases have added, in messages of older kinds.
func goldenLease() []*strong.Message {
	return []*strong.Message{{Kind: strong.MsgAppend, Epoch: 9, Round: 5, Asked: 77 * time.Second},
		{Kind: strong.MsgAppendAck, Epoch: 9, Round: 5, Match: 299, Asked: 77 * time.Second, Lease: time.Second}}
}
