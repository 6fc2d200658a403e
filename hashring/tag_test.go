package hashring

import (
	"errors"
	"testing"
)

func TestTagsNeedAStrongBucket(t *testing.T) {
	b := Bucket{Name: "b", Mode: Eventual, Conflict: Siblings, N: 3, Tags: true}
	if err := b.check(3); !errors.Is(err, ErrNotSupported) {
		t.Errorf("in an eventual bucket: %v", err)
	}
}
