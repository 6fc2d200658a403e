package snapshot

import (
	"encoding/binary"
	"encoding/hex"
	"hash/crc32"
	"math"
	"reflect"
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

var sample = Record{Key: []byte("key"), Fingerprint: 0x0102030405060708, Values: []Value{
	{Data: []byte("value"), ContentType: "text/plain", ExpiryMS: 300},
	{Counter: true, Sum: version.Sum{Low: -3, Wraps: 1}, Stripes: 4},
}}

// Backups must stay readable, and docs/BACKUP.md describes these bytes.
func TestRecordFormat(t *testing.T) {
	const want = "036b6579" + "0102030405060708" + "02" + "00ac020a746578742f706c61696e0576616c7565" + "01050204"
	b := AppendRecord(nil, &sample)
	if got := hex.EncodeToString(b); got != want {
		t.Errorf("the record is encoded as %s, want %s", got, want)
	}
	if r, rest, err := DecodeRecord(b); err != nil || len(rest) > 0 || !reflect.DeepEqual(r, sample) {
		t.Errorf("decoded %+v with the rest %x, error %v; want %+v and no rest", r, rest, err, sample)
	}
	for n := range b {
		if _, _, err := DecodeRecord(b[:n]); err == nil {
			t.Errorf("%d of %d bytes were accepted", n, len(b))
		}
	}
}

func TestMessageDetectsEveryFlippedBit(t *testing.T) {
	m := &Message{
		Bucket:  7,
		After:   []byte("a"),
		Limit:   3,
		Since:   step.Cut{Incarnation: 1, Index: 2},
		Known:   []uint64{9},
		Records: []Record{sample},
		Log:     []Record{{Key: []byte("k")}},
	}
	b := m.Encode()
	if got, err := Decode(b); err != nil || !reflect.DeepEqual(got, m) {
		t.Fatalf("decoded %+v, error %v; want %+v", got, err, m)
	}
	for i := range 8 * len(b) {
		b[i/8] ^= 1 << (i % 8)
		if _, err := Decode(b); err == nil {
			t.Errorf("flipping bit %d went unnoticed", i)
		}
		b[i/8] ^= 1 << (i % 8)
	}
}

func FuzzDecode(f *testing.F) {
	b := (&Message{Limit: 3, Known: []uint64{9}, Records: []Record{sample}, Log: []Record{sample}}).Encode()
	f.Add(b[:len(b)-crc32.Size])
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := Decode(binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli)))
		if err != nil {
			return
		}
		if again, err := Decode(m.Encode()); err != nil || !reflect.DeepEqual(again.Records, m.Records) {
			t.Fatalf("encoding and decoding turned %+v into %+v (error %v), want the same records", m, again, err)
		}
		for _, r := range m.Records {
			if len(r.Values) > 0 && !objectOf(r.Values, 1).Valid() {
				t.Fatalf("%+v is not a valid object", r)
			}
		}
	})
}

// R3: two copies of a restored counter are one counter, however large.
func TestRestoredCounterJoinsToItsSum(t *testing.T) {
	for _, sum := range []version.Sum{{}, {Low: math.MinInt64}, {Low: 5, Wraps: 1}, {Low: math.MaxInt64, Wraps: -maxWraps}} {
		v := Value{Counter: true, Sum: sum, Stripes: 3}
		if c := counterOf(v, hashring.MaxIncarnation).Join(counterOf(v,
			hashring.MaxIncarnation)); c.Sum() != sum || !c.Exists() || c.Stripes != 3 {
			t.Errorf("the sum %v was restored as %+v, want an existing counter with that sum and 3 stripes", sum, c)
		}
	}
}

func TestServeRefuses(t *testing.T) {
	b := &hashring.Bucket{ID: 7, Name: "b", Mode: hashring.Strong, Restore: hashring.Restore{Incarnation: 5, Left: 1}}
	rotten := &strong.Value{Data: []byte("value"), Sum: 1}
	shards := func(*step.Request) *step.Reply {
		return &step.Reply{Strong: &step.StrongReply{Value: rotten}, Slice: &step.Slice{Log: []step.Row{{Strong: rotten}}}}
	}
	for name, c := range map[string]struct {
		call Call
		m    Message
		want protocol.Code
	}{
		"an earlier bucket of that name": {Scan, Message{Bucket: 6}, protocol.BucketNotFound},
		"a later one":                    {Scan, Message{Bucket: 8}, protocol.Starting},
		"a damaged value in a slice":     {Scan, Message{Bucket: 7}, protocol.Internal},
		"a damaged value in a read":      {Read, Message{Bucket: 7, Records: []Record{sample}}, protocol.Internal},
		"an earlier restore":             {Restore, Message{Bucket: 7, Incarnation: 4}, protocol.Conflict},
		"a later restore":                {Restore, Message{Bucket: 7, Incarnation: 6}, protocol.Starting},
		"a key twice": {
			Restore,
			Message{Bucket: 7, Incarnation: 5, Records: []Record{sample, sample}},
			protocol.InvalidArgument,
		},
		"a record without values": {Restore, Message{
			Bucket:      7,
			Incarnation: 5,
			Records:     []Record{{Key: []byte("k")}},
		}, protocol.InvalidArgument},
	} {
		if _, failed := Serve(c.call, b, &c.m, shards); failed == nil || failed.Code != c.want {
			t.Errorf("%s: unexpected failure %+v", name, failed)
		}
	}
}
