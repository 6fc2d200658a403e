package terabyte

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// order returns a JSON document of about 1 KiB: an order of a shop. As in real ones, its field names repeat, its ids
// and numbers are random, and its text comes from a large vocabulary.
func order(r *rand.Rand) []byte {
	doc := fmt.Appendf(nil, `{"id":"%s","created_at":"%s","status":"%s","customer":{"id":"%s","name":"%s","email":"%s@%s.example"},`,
		uuid(r), timestamp(r), oneOf(r, "open", "paid", "shipped", "returned"), uuid(r), words(r, 2), words(r, 1), words(r, 1))
	doc = fmt.Appendf(doc, `"address":{"street":"%s %d","city":"%s","postal_code":"%05d","country":"%s"},"note":"%s","items":[`,
		words(r, 2), r.IntN(200), words(r, 1), r.IntN(100_000), oneOf(r, "DE", "FR", "JP", "US", "BR"), words(r, 1+r.IntN(20)))
	const itemBytes = 130
	for len(doc) < largeValue-itemBytes/2 {
		doc = fmt.Appendf(doc, `{"sku":"%08X","title":"%s","quantity":%d,"unit_price_cents":%d,"currency":"EUR","in_stock":%t},`,
			r.Uint32(), words(r, 3), 1+r.IntN(5), r.IntN(50_000), r.IntN(9) > 0)
	}
	return append(doc[:len(doc)-1], "]}"...)
}

func oneOf(r *rand.Rand, choices ...string) string { return choices[r.IntN(len(choices))] }

func uuid(r *rand.Rand) string {
	return fmt.Sprintf("%08x-%04x-%04x-%04x-%012x", r.Uint32(), r.IntN(1<<16), r.IntN(1<<16), r.IntN(1<<16), r.Uint64()>>16)
}

func timestamp(r *rand.Rand) string {
	return fmt.Sprintf("2026-%02d-%02dT%02d:%02d:%02d.%03dZ", 1+r.IntN(12), 1+r.IntN(28), r.IntN(24), r.IntN(60), r.IntN(60), r.IntN(1000))
}

// words returns n made-up words of two to four syllables.
func words(r *rand.Rand, n int) string {
	const consonants, vowels = "bcdfghklmnprstvw", "aeiou"
	var text strings.Builder
	for i := range n {
		if i > 0 {
			text.WriteByte(' ')
		}
		for range 2 + r.IntN(3) {
			text.WriteByte(consonants[r.IntN(len(consonants))])
			text.WriteByte(vowels[r.IntN(len(vowels))])
		}
	}
	return text.String()
}
