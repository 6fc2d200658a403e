package hashring

import (
	"errors"
	"testing"
)

func TestTagsNeedAStrongBucketAndTheirFeatureLevel(t *testing.T) {
	b := Bucket{Name: "b", Mode: Eventual, Conflict: Siblings, N: 3, Tags: true}
	if err := b.check(3); !errors.Is(err, ErrNotSupported) {
		t.Errorf("in an eventual bucket: %v", err)
	}
	b.Mode, b.Conflict = Strong, ""
	s := State{Replicas: 3, Feature: FeatureExpiry - 1}
	if err := s.setBucket(b); !errors.Is(err, ErrNotSupported) {
		t.Errorf("below the feature level: %v", err)
	}
}
