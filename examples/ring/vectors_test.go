package ring

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
)

// Other people's clients are tested with these vectors, and stored keys depend on them. Add some; change none.
func TestVectors(t *testing.T) {
	var vectors []struct {
		About, Bucket string
		Tags          bool
		Key           string         `json:"key_hex"`
		Hash          string         `json:"hash_hex"`
		PartitionOf   map[int]uint32 `json:"partition_of"`
	}
	text, err := os.ReadFile("vectors.json")
	if err == nil {
		err = json.Unmarshal(text, &vectors)
	}
	if err != nil || len(vectors) == 0 {
		t.Fatalf("got %d vectors, %v; want at least one", len(vectors), err)
	}
	for _, v := range vectors {
		key, err := hex.DecodeString(v.Key)
		bucket := hashring.Bucket{Name: v.Bucket, Tags: v.Tags}
		hash := bucket.Placement(key)
		if err != nil || fmt.Sprintf("%016x", hash) != v.Hash || len(v.PartitionOf) == 0 {
			t.Errorf("%s: hash %016x, want %s: %v", v.About, hash, v.Hash, err)
		}
		for count, want := range v.PartitionOf {
			if got := protocol.PartitionOf(hash, count); got != want {
				t.Errorf("%s: partition %d of %d, want %d", v.About, got, count, want)
			}
		}
	}
}
