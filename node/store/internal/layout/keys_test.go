package layout

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// TestGoldenKeys: the layout is on disk. A change needs a new format of the directory.
func TestGoldenKeys(t *testing.T) {
	sid := hashring.SID{0: 0xaa, 15: 0xbb}
	for _, c := range []struct {
		name string
		key  []byte
		want string
	}{
		{"record", AppendRecordKey(nil, 7, 9, []byte("k\x00")), "00000007" + "01" + "0000000000000009" + "6b00"},
		{"leaf", AppendLeafKey(nil, 7, 4095, 9, []byte("k")), "00000007" + "02" + "0fff" + "0000000000000009" + "6b"},
		{"hint", AppendHintKey(nil, 7, sid, 9, []byte("k")),
			"00000007" + "03" + "aa0000000000000000000000000000bb" + "0000000000000009" + "6b"},
		{"counters", AppendCountersKey(nil, 7), "00000007" + "04"},
		{"purge index", AppendPurgeKey(nil, 7, step.PurgeSlot{Actor: 3, Rank: 258}.Pos(9, []byte("k"))),
			"00000007" + "05" + "0000000000000009" + "0000000000000003" + "0000000000000102" + "6b"},
		{"log entry", AppendEntryKey(nil, 7, 300), "00000007" + "06" + "000000000000012c"},
		{"hard row", AppendHardKey(nil, 7), "00000007" + "07"},
		{"value", AppendValueKey(nil, 7, 3, 9, []byte("k")), "00000007" + "0a" + "0000000000000003" + "0000000000000009" + "6b"},
		{"completion record", AppendDoneKey(nil, 7, 3, strong.RequestID{StampMS: 258, Nonce: [16]byte{0xaa, 15: 0xbb}}),
			"00000007" + "0b" + "0000000000000003" + "0000000000000102" + "aa0000000000000000000000000000bb"},
		{"clock bound", AppendHLCKey(nil, 258), "ffffffff" + "0f" + "68" + "0102"},
		{"owner", AppendMetaKey(nil, MetaOwner), "ffffffff" + "0f" + "6f"},
		{"ring", AppendMetaKey(nil, MetaRing), "ffffffff" + "0f" + "72"},
	} {
		if got := hex.EncodeToString(c.key); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
		if _, err := DecodeKey(c.key); err != nil {
			t.Errorf("%s: the golden key does not decode: %v", c.name, err)
		}
	}
}

func TestGoldenValues(t *testing.T) {
	c := step.Counters{
		ScrubbedMS: 300,
		Hints:      []antientropy.HintLine{{Target: hashring.SID{1}, Hints: 3, Bytes: 40, OldestMS: 300, Dirty: 1 << 20}},
	}
	for _, v := range []struct {
		name string
		got  []byte
		want string
	}{
		{"counters", AppendCounters(nil, &c),
			"01" + "ac02" + "01" + "01000000000000000000000000000000" + "03" + "28" + "ac02" +
				"808040" + "00" + "daebd8b3"},
		{"bound", AppendBound(nil, 0x0102), "01" + "0000000000000102" + "bd42566b"},
	} {
		if got := hex.EncodeToString(v.got); got != v.want {
			t.Errorf("%s: %s, want %s", v.name, got, v.want)
		}
	}
}

func drawKey(t *rapid.T, label string) Key {
	k := Key{
		Partition: rapid.Uint32Range(0, 3).Draw(t, label+"p"),
		Kind: rapid.SampledFrom([]Kind{KindRecord, KindLeaf, KindHint, KindEntry, KindHard, KindValue, KindDone}).Draw(t,
			label+"kind"),
		Bucket: hashring.BucketID(rapid.SampledFrom([]uint64{0, 1, 255, 256, 1 << 40}).Draw(t, label+"b")),
		Key:    rapid.SliceOfN(rapid.SampledFrom([]byte{0, 1, 'a', 0xff}), 1, 4).Draw(t, label+"key"),
	}
	switch k.Kind {
	case KindLeaf:
		k.Leaf = rapid.Uint16Range(0, step.Leaves-1).Draw(t, label+"leaf")
	case KindHint:
		k.Target = hashring.SID{rapid.Byte().Draw(t, label+"target")}
	case KindEntry, KindHard, KindDone:
		k.Bucket, k.Key = 0, nil
	}
	small := rapid.SampledFrom([]uint64{0, 1, 255, 256, 1 << 40})
	switch k.Kind {
	case KindEntry:
		k.Index = small.Draw(t, label+"index")
	case KindDone:
		k.Generation = small.Draw(t, label+"generation")
		k.ID = strong.RequestID{StampMS: int64(small.Draw(t, label+"stamp")), Nonce: [16]byte{rapid.Byte().Draw(t, label+"nonce")}}
	case KindValue:
		k.Generation = small.Draw(t, label+"generation")
	}
	return k
}

func (k Key) encode() []byte {
	switch k.Kind {
	case KindLeaf:
		return AppendLeafKey(nil, k.Partition, k.Leaf, k.Bucket, k.Key)
	case KindHint:
		return AppendHintKey(nil, k.Partition, k.Target, k.Bucket, k.Key)
	case KindEntry:
		return AppendEntryKey(nil, k.Partition, k.Index)
	case KindHard:
		return AppendHardKey(nil, k.Partition)
	case KindValue:
		return AppendValueKey(nil, k.Partition, k.Generation, k.Bucket, k.Key)
	case KindDone:
		return AppendDoneKey(nil, k.Partition, k.Generation, k.ID)
	case KindPurge:
		return AppendPurgeKey(nil, k.Partition, k.Slot.Pos(k.Bucket, k.Key))
	case KindPack:
		return AppendPackKey(nil, k.Index)
	case KindTally:
		return append(AppendHead(nil, k.Partition, KindTally), k.Meta...)
	case KindTallyChanges:
		return AppendTallyChangesKey(nil, k.Index)
	case KindExpiry:
		return AppendExpiryKey(nil, k.Partition, k.Generation, k.ExpiryMS, k.Bucket, k.Key)
	}
	return AppendRecordKey(nil, k.Partition, k.Bucket, k.Key)
}

// TestKeyOrder: the order of rows is (partition, kind, leaf or target, bucket, key).
func TestKeyOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a, b := drawKey(t, "a"), drawKey(t, "b")
		want := cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Leaf, b.Leaf),
			bytes.Compare(a.Target[:], b.Target[:]), cmp.Compare(a.Index, b.Index), cmp.Compare(a.Generation, b.Generation),
			cmp.Compare(a.ID.StampMS, b.ID.StampMS), bytes.Compare(a.ID.Nonce[:], b.ID.Nonce[:]),
			cmp.Compare(a.Bucket, b.Bucket), bytes.Compare(a.Key, b.Key))
		if got := bytes.Compare(a.encode(), b.encode()); got != want {
			t.Fatalf("%+v against %+v: %d, want %d", a, b, got, want)
		}
		back, err := DecodeKey(a.encode())
		if err != nil || !bytes.Equal(back.encode(), a.encode()) || back.Bucket != a.Bucket ||
			back.Target != a.Target || back.Leaf != a.Leaf {
			t.Fatalf("%+v came back as %+v, %v", a, back, err)
		}
	})
}

func TestUpper(t *testing.T) {
	for _, c := range []struct{ in, want []byte }{
		{[]byte{1, 2}, []byte{1, 3}}, {[]byte{1, 0xff}, []byte{2}}, {[]byte{0xff, 0xff}, nil}, {nil, nil},
	} {
		if got := Upper(c.in); !slices.Equal(got, c.want) {
			t.Errorf("upper(%x) = %x, want %x", c.in, got, c.want)
		}
	}
}

func FuzzDecodeKey(f *testing.F) {
	f.Add(AppendRecordKey(nil, 7, 9, []byte("k")))
	f.Add(AppendLeafKey(nil, 7, 1, 9, []byte("k")))
	f.Add(AppendHintKey(nil, 7, hashring.SID{1}, 9, []byte("k")))
	f.Add(AppendHLCKey(nil, 3))
	f.Add(AppendEntryKey(nil, 7, 1))
	f.Add(AppendHardKey(nil, 7))
	f.Add(AppendPackKey(nil, 7))
	f.Add(AppendTallyKey(nil, 7, 9))
	f.Add(AppendTallyChangesKey(nil, 7))
	f.Add(AppendValueKey(nil, 7, 1, 9, []byte("k")))
	f.Add(AppendDoneKey(nil, 7, 1, strong.RequestID{StampMS: 1}))
	f.Add(AppendExpiryKey(nil, 7, 1, 1000, 9, []byte("k")))
	f.Add([]byte{0, 0, 0, 1, byte(KindHint), 1, 2, 3})
	f.Fuzz(func(t *testing.T, b []byte) {
		k, err := DecodeKey(b)
		if err != nil || k.Kind == KindMeta || k.Kind == KindCounters {
			return
		}
		if !bytes.Equal(k.encode(), b) {
			t.Fatalf("%x decodes to %+v, which is %x", b, k, k.encode())
		}
	})
}

func FuzzValues(f *testing.F) {
	f.Add(AppendCounters(nil, &step.Counters{ScrubbedMS: 1, Hints: []antientropy.HintLine{{Hints: 2}}}))
	sibling := version.Sibling{Dot: version.Dot{Actor: 5, Counter: 1}, HLC: 1, Value: []byte("v")}
	f.Add(AppendHint(nil, 5, version.Write(nil, nil, sibling)))
	f.Add(AppendOwner(nil, hashring.SID{1}, 3))
	f.Add(AppendBound(nil, 77))
	f.Add(EndSeal([]byte{sealFormat, 0, 0, 0, 0xff, 0xff, 0xff, 0x7f}, 0))
	f.Fuzz(func(t *testing.T, b []byte) {
		// Also try a valid seal, or the checksum would keep all garbage from the decoders.
		for _, v := range [][]byte{b, EndSeal(append([]byte{sealFormat}, b...), 0)} {
			if c, err := DecodeCounters(v); err == nil && len(c.Hints)*minHintLine > len(v) {
				t.Fatalf("%d hint counts from %d bytes", len(c.Hints), len(v))
			}
			if o, _, err := DecodeHint(v); err == nil && !o.Valid() {
				t.Fatal("an invalid object")
			}
			_, _, _ = DecodeOwner(v)
			_, _ = DecodeBound(v)
		}
	})
}
