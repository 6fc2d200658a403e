package terabyte

import (
	"encoding/json"
	"math/rand/v2"
	"testing"
)

func TestOrdersAreJSONOfAboutTheirSize(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	total := 0
	for range 100 {
		doc := order(r)
		if !json.Valid(doc) {
			t.Fatalf("this is no JSON: %s", doc)
		}
		total += len(doc)
	}
	if mean := total / 100; mean < largeValue-30 || mean > largeValue+30 {
		t.Errorf("documents have %d bytes on average, want about %d", mean, largeValue)
	}
}
