package wire

import (
	"errors"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/bulk"
	"github.com/quoratedb/quorate/node/step"
)

func genBulk[T any](t *rapid.T, genRows func(*rapid.T) T) *bulk.Message[T] {
	number := func(name string) uint64 { return rapid.Uint64().Draw(t, name) }
	m := &bulk.Message[T]{Kind: bulk.Kind(rapid.ByteMax(byte(bulk.KindCount-1)).Draw(t, "bulk kind")), Stream: number("stream")}
	switch m.Kind {
	case bulk.Ack:
		m.Seq = number("seq")
		m.Stored = number("stored")
		m.At = bytesOf(t, "at", 0, 30)
	case bulk.Data:
		m.Seq = number("seq")
		m.Sum = number("sum")
		m.At = bytesOf(t, "at", 0, 30)
		m.Batch = bulk.Batch[T]{Rows: genRows(t), Next: bytesOf(t, "next", 0, 30), Last: rapid.Bool().Draw(t, "last")}
	}
	return m
}

func genCopiedRows(t *rapid.T) (rows []step.Row) {
	for range rapid.IntRange(0, 5).Draw(t, "rows") {
		rows = append(rows, step.Row{
			Bucket: hashring.BucketID(rapid.Uint64Max(2).Draw(t, "bucket")),
			Key:    rapid.SliceOfN(rapid.ByteMax(1), 1, 4).Draw(t, "key"), // so that keys share prefixes
			Object: genObject(t),
		})
	}
	slices.SortFunc(rows, step.CompareRows)
	return slices.CompactFunc(rows, func(a, b step.Row) bool { return step.CompareRows(a, b) == 0 })
}

func copyOf(keys ...string) *step.Copy {
	batch := bulk.Batch[[]step.Row]{Next: []byte("next"), Last: true}
	for _, key := range keys {
		batch.Rows = append(batch.Rows, step.Row{Bucket: 12, Key: []byte(key), Object: sample(3)})
	}
	return &step.Copy{Body: &bulk.Message[[]step.Row]{Kind: bulk.Data, Stream: 7, Seq: 300, Sum: 0xfeed, At: []byte("at"), Batch: batch}}
}

// The receiver searches a batch for the keys that it has. If they were out of order, it would overwrite them.
func TestACopysRowsMustAscend(t *testing.T) {
	for _, keys := range [][]string{{"b", "a"}, {"a", "a"}, {"ab", "a"}} {
		if _, err := DecodeMessage(AppendMessage(nil, copyOf(keys...))); !errors.Is(err, ErrMalformed) {
			t.Errorf("keys %q: got error %v, want %v", keys, err, ErrMalformed)
		}
	}
}

// The two limits are set apart, and a batch above this one would be refused by every receiver.
func TestAFullBatchFitsAMessage(t *testing.T) {
	if rows := bulk.DefaultLimits.BatchRows; rows > MaxRows {
		t.Errorf("a batch has up to %d rows, but a message at most %d", rows, MaxRows)
	}
}
