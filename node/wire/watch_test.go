package wire

import (
	"math"
	"math/rand/v2"
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

func genHistoryPosition(t *rapid.T) step.HistoryPosition {
	return step.HistoryPosition{Run: rapid.Uint64Max(1).Draw(t, "run"), Stamp: rapid.Uint64().Draw(t, "stamp")}
}

func genWatchPosition(t *rapid.T) *step.Position {
	p := &step.Position{Open: rapid.Bool().Draw(t, "open"), Era: rapid.Uint64Max(2).Draw(t, "era"), Index: rapid.Uint64().Draw(t, "index"),
		Scan: step.ScanSet(rapid.ByteMax(3).Draw(t, "scan")), After: bytesOf(t, "after", 0, 20)}
	if store := rapid.ByteMax(2).Draw(t, "store"); store != 0 {
		p.Store, p.Run, p.Purged = hashring.SID{store}, rapid.Uint64Max(1).Draw(t, "run"), rapid.Uint64().Draw(t, "purged")
		for i := range rapid.ByteMax(2).Draw(t, "spares") {
			p.Spares = append(p.Spares, step.Spare{Store: hashring.SID{store + 1 + i}, At: genHistoryPosition(t)})
		}
	}
	return p
}

// A cursor may make a watch repeat changes, but never skip one. A strong one must not repeat any.
func TestCursorsOnlyMovePositionsBack(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		all := make([]step.Position, rapid.IntRange(0, 40).Draw(t, "partitions"))
		for i := range all {
			all[i] = *genWatchPosition(t)
			all[i].Open, all[i].After = true, nil
		}
		limit := rapid.SampledFrom([]int{0, 400, 600, math.MaxInt}).Draw(t, "limit")
		decoded, err := DecodePositions(AppendPositions(nil, all, limit))
		if err != nil || len(decoded) != len(all) {
			t.Fatalf("got %d positions and %v, want %d", len(decoded), err, len(all))
		}
		for i, got := range decoded {
			want := all[i]
			for _, spare := range got.Spares {
				at, had := want.SpareAt(spare.Store)
				if !had || spare.At.Run != at.Run || spare.At.Stamp > at.Stamp {
					t.Fatalf("got the spares %+v, want at most %+v", got.Spares, want.Spares)
				}
			}
			if limit == math.MaxInt && len(got.Spares) != len(want.Spares) {
				t.Fatalf("got %d spares although there was room for all %d", len(got.Spares), len(want.Spares))
			}
			want.Spares = got.Spares
			if limit != math.MaxInt && !want.Store.IsZero() && got.Purged == step.PurgedUnknown {
				want.Index = min(want.Index, got.Index)
				want.Purged = step.PurgedUnknown
			}
			if !reflect.DeepEqual(got, want) {
				t.Fatalf("got %+v, want %+v", got, want)
			}
		}
	})
}

// busyPositions are those of an eventual bucket in an old and busy cluster, whose polls were answered within 20 s.
func busyPositions(partitions, stores int) []step.Position {
	const now = 1_800_000_000_000_000
	rng := rand.New(rand.NewPCG(1, 2))
	all := make([]step.Position, partitions)
	for i := range all {
		owners := rng.Perm(stores)[:3]
		p := &all[i]
		*p = step.Position{
			Open:   true,
			Index:  now + rng.Uint64N(20e6),
			Store:  hashring.SID{1, byte(owners[0])},
			Run:    1 << 63,
			Purged: 1 << 20,
		}
		for _, owner := range owners[1:] {
			p.Spares = append(p.Spares, step.Spare{Store: hashring.SID{1, byte(owner)}, At: step.HistoryPosition{Run: 1 << 63, Stamp: now}})
		}
	}
	return all
}

func TestEventualPositionsFitTheirLimit(t *testing.T) {
	const limit = 2970
	for _, c := range []struct {
		partitions, stores int
		exact, spares      bool
	}{
		{256, 5, true, true},
		{256, 20, false, true},
		{256, 50, false, false},
		{1024, 5, false, true},
		{hashring.MaxPartitions, 3, false, true},
		{hashring.MaxPartitions, 16, false, false},
	} {
		b := AppendPositions(nil, busyPositions(c.partitions, c.stores), limit)
		all, err := DecodePositions(b)
		if err != nil {
			t.Fatal(err)
		}
		exact, spares := all[0].Purged != step.PurgedUnknown, len(all[0].Spares) > 0
		if len(b) > limit || exact != c.exact || spares != c.spares {
			t.Errorf("%+v: got %d bytes, exact %v, spares %v", c, len(b), exact, spares)
		}
	}
}

// In base64, any cursor must fit the 64 KiB that a node allows a header.
func TestPositionsFitAHeader(t *testing.T) {
	strong := make([]step.Position, hashring.MaxPartitions)
	for i := range strong {
		strong[i] = step.Position{Open: true, Era: uint64(i % 50), Index: 1 << 33}
	}
	for _, all := range [][]step.Position{strong, busyPositions(hashring.MaxPartitions, 200)} {
		if n := len(AppendPositions(nil, all, 0)) * 4 / 3; n > 60<<10 {
			t.Errorf("the positions take %d bytes in a header", n)
		}
	}
}

func FuzzDecodePositions(f *testing.F) {
	f.Add(AppendPositions(nil, busyPositions(5, 3), math.MaxInt))
	f.Add(AppendPositions(nil, busyPositions(5, 3), 0))
	f.Add(AppendPositions(nil, []step.Position{{Era: 1, Index: 300, Scan: step.ScanLive}, {Era: 2}}, 0))
	f.Fuzz(func(t *testing.T, b []byte) {
		all, err := DecodePositions(b)
		if err != nil {
			return
		}
		if again, err := DecodePositions(AppendPositions(nil, all, math.MaxInt)); err != nil || len(again) != len(all) {
			t.Fatalf("%x decodes to %+v, whose encoding gives %v", b, all, err)
		}
	})
}
