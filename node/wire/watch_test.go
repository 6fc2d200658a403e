package wire

import (
	"bytes"
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

func genWatchPosition(t *rapid.T) *step.Position {
	p := &step.Position{Open: rapid.Bool().Draw(t, "open"), Era: rapid.Uint64Max(2).Draw(t, "era"), Index: rapid.Uint64().Draw(t, "index"),
		Scan: step.ScanSet(rapid.ByteMax(3).Draw(t, "scan")), After: bytesOf(t, "after", 0, 20)}
	if store := rapid.ByteMax(2).Draw(t, "store"); store != 0 {
		p.Store, p.Boot, p.Purged = hashring.SID{store}, rapid.Uint64Max(1).Draw(t, "boot"), rapid.Uint64().Draw(t, "purged")
	}
	return p
}

func TestPositionsRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		all := make([]step.Position, rapid.IntRange(0, 40).Draw(t, "partitions"))
		for i := range all {
			all[i] = *genWatchPosition(t)
			all[i].Open, all[i].After = true, nil
		}
		if got, err := DecodePositions(AppendPositions(nil, all)); err != nil || !reflect.DeepEqual(got, all) {
			t.Fatalf("%+v, %v; want %+v", got, err, all)
		}
	})
}

// busyPositions are those of an old and busy cluster.
func busyPositions(partitions, stores int) []step.Position {
	all := make([]step.Position, partitions)
	for i := range all {
		all[i] = step.Position{Open: true, Index: 1 << 33, Store: hashring.SID{1 + byte(i%stores)}, Boot: 1 << 63, Purged: 1 << 20}
	}
	return all
}

// In base64, a cursor must fit the 8 KiB that proxies allow a header with the default partitions, and a node's
// 64 KiB with the most.
func TestPositionsFitAHeader(t *testing.T) {
	for _, c := range []struct{ partitions, stores, most int }{{256, 30, 8 << 10}, {hashring.MaxPartitions, 200, 60 << 10}} {
		if n := len(AppendPositions(nil, busyPositions(c.partitions, c.stores))) * 4 / 3; n > c.most {
			t.Errorf("%d partitions on %d stores take %d bytes in a header, want at most %d", c.partitions, c.stores, n, c.most)
		}
	}
}

func FuzzDecodePositions(f *testing.F) {
	f.Add(AppendPositions(nil, busyPositions(5, 2)))
	f.Add(AppendPositions(nil, []step.Position{{Era: 1, Index: 300, Scan: step.ScanLive}, {Era: 2}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		if all, err := DecodePositions(b); err == nil && !bytes.Equal(AppendPositions(nil, all), b) {
			t.Fatalf("%x decodes to %+v, which is %x", b, all, AppendPositions(nil, all))
		}
	})
}
