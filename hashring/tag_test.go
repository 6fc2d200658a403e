package hashring

import (
	"cmp"
	"errors"
	"testing"
)

// These cases are part of the storage format.
func TestTags(t *testing.T) {
	tagged, plain := Bucket{Name: "b", Tags: true}, Bucket{Name: "b"}
	for key, want := range map[string]string{
		"{a}": "a", "x{a}y": "a", "{a}{b}": "a", "{{a}}": "{a", "}{a}": "a", "{\x00\xff}": "\x00\xff",
		"a": "", "{a": "", "a}": "", "{}": "", "{}{a}": "", StripePrefix + "\x01{a}": "",
	} {
		if got := Tag([]byte(key)); string(got) != want || (got == nil) != (want == "") {
			t.Errorf("the tag of %q is %q, want %q", key, got, want)
		}
		if tagged.Placement([]byte(key)) != Hash("b", []byte(cmp.Or(want, key))) || plain.Placement([]byte(key)) != Hash("b", []byte(key)) {
			t.Errorf("%q is misplaced", key)
		}
	}
}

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
