package protocol_test

import (
	"math/rand/v2"
	"testing"

	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// A session's token covers everything it was given for a key, in any order.
func TestTokensJoin(t *testing.T) {
	join := protocol.JoinAfterTokens
	r := rand.New(rand.NewPCG(3, 4))
	token := func() (string, version.Vector) {
		var v version.Vector
		for range 1 + r.IntN(3) {
			v = v.With(version.Dot{Actor: version.Actor(1 + r.IntN(4)), Counter: 1 + r.Uint64N(5)})
		}
		return version.Context{Bucket: 7, KeyHash: 9, HLC: version.HLC(r.Uint64N(100)), Seen: v}.Token(), v
	}
	for range 200 {
		a, va := token()
		b, vb := token()
		got, err := version.ParseContext(join(a, b))
		if err != nil || !got.Seen.Equal(va.Join(vb)) || got.Bucket != 7 || got.KeyHash != 9 {
			t.Fatalf("joining %v and %v gave %+v, %v; want their join, bucket 7 and key hash 9", va, vb, got, err)
		}
	}
	a, _ := token()
	newer := version.Context{Bucket: 8, KeyHash: 9, Seen: version.Vector{{Actor: 1, Counter: 1}}}.Token()
	if join(a, newer) != newer || join(newer, a) != newer || join(a, "nonsense") != a || join("nonsense", a) != a {
		t.Error("a token of another bucket, or no token, is joined")
	}
}
