package compression

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"testing"
)

func noise(rng *rand.Rand, size int) []byte {
	b := make([]byte, size)
	for i := range b {
		b[i] = byte(rng.Uint32())
	}
	return b
}

// order returns a JSON document of about 1 KiB.
func order(rng *rand.Rand) []byte {
	b := fmt.Appendf(nil, `{"id":"%016x","customer":%d,"items":[`, rng.Uint64(), rng.IntN(1e7))
	for len(b) < 1000 {
		colour := []string{"dark green", "light blue", "orange", "violet"}[rng.IntN(4)]
		b = fmt.Appendf(b, `{"article":%d,"colour":%q,"quantity":%d,"warehouse":"north-%d"},`,
			rng.IntN(1e6), colour, rng.IntN(9), rng.IntN(9))
	}
	return append(b, "{}]}"...)
}

func newCodec(t *testing.T, dictionaries ...[]byte) *Codec {
	t.Helper()
	c, err := New(dictionaries)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func orders(rng *rand.Rand, n int) (values []Value) {
	for range n {
		values = append(values, Value{Key: noise(rng, 8), Plain: order(rng)})
	}
	return values
}

func TestPromising(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for range 100 {
		random := noise(rng, 256+rng.IntN(2000))
		if Promising(random) || Promising(base64.StdEncoding.AppendEncode(nil, random)) {
			t.Fatalf("%d random bytes, or their base64, would be compressed", len(random))
		}
		if document := order(rng); !Promising(document) {
			t.Fatalf("%s would not be compressed", document)
		}
	}
}

func TestValuesNeedOnlyTheirDictionary(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	c := newCodec(t)
	before := orders(rng, sampleCount)
	c.Compress(before)
	samples := <-c.Samples()
	dictionary, err := c.Train(samples)
	if dictionary == nil || c.Add(dictionary) != nil {
		t.Fatal("no dictionary was learned:", err)
	}
	if again, _ := c.Train(samples); again != nil {
		t.Error("a second dictionary was learned for the same values")
	}
	after := append(orders(rng, 10), Value{Plain: bytes.Repeat(order(rng), 1000)})
	c.Compress(after)
	restarted := newCodec(t, dictionary)
	for _, v := range append(before, after...) {
		if plain, err := restarted.Expand(v.Compressed); !bytes.Equal(plain, v.Plain) {
			t.Fatalf("got %.50q, %v; want %.50q", plain, err, v.Plain)
		}
	}
	if _, err := newCodec(t).Expand(after[0].Compressed); err == nil {
		t.Error("a value was expanded without its dictionary")
	}
}

func TestUselessCompressionIsDropped(t *testing.T) {
	values := []Value{{Plain: noise(rand.New(rand.NewPCG(1, 1)), 1000)}}
	newCodec(t).Compress(values)
	if values[0].Compressed != nil {
		t.Errorf("1000 random bytes became %d", len(values[0].Compressed))
	}
}

// However often one key is written, what only its value holds stays out of the dictionary.
func TestDictionaryKeepsNoSecret(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	c := newCodec(t)
	for _, v := range orders(rng, sampleCount) {
		c.Compress([]Value{{Key: []byte("hot"), Plain: append([]byte("swordfish"), order(rng)...)}, v})
	}
	samples := <-c.Samples()
	samples[0], samples[1] = samples[1], samples[0] // the first is kept for judging the result
	if dictionary, err := c.Train(samples); dictionary == nil || bytes.Contains(dictionary, []byte("swordf")) {
		t.Errorf("got the dictionary %.100q, %v; want one without the secret", dictionary, err)
	}
}
