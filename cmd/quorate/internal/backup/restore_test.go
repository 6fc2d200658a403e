package backup

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/node/snapshot"
)

// R4: a bucket whose keys were all deleted is empty, whether or not their tombstones have been purged.
func TestRestoreIntoEmptiedBuckets(t *testing.T) {
	r := newRig(t)
	m := r.create(40)
	r.do("POST", "/v1/buckets", `{"name":"e2"}`)
	r.do("POST", "/v1/buckets", `{"name":"s2","mode":"strong"}`)
	for _, b := range buckets {
		r.do("PUT", "/v1/kv/"+b+"2/k1", "a trial")
		r.do("DELETE", "/v1/kv/"+b+"2/k1", "")
	}
	r.must(r.job().Restore(r.ctx, m, targets(m, "2"), false))
	r.want("2", "k1", "v1")

	r.do("DELETE", "/v1/kv/e2/k1", "")
	r.do("DELETE", "/v1/kv/s2/k1", "")
	err := r.job().Restore(r.ctx, m, targets(m, "2"), false) // it has finished before
	if !errors.Is(err, ErrDiffers) {
		t.Errorf("a second restore into buckets that lack a key: %v", err)
	}
	r.want("2", "k1", "absent")
}

// R4: a bucket's record of a restore does not count once all its keys are deleted.
func TestSecondRestoreIntoEmptiedBuckets(t *testing.T) {
	r := newRig(t)
	m := r.create(40)
	r.must(r.job().Restore(r.ctx, m, targets(m, "2"), false))
	r.must(r.job().Restore(r.ctx, m, targets(m, "2"), false)) // nothing has changed
	for _, left := range []string{`"left":0`, `"left":1`} {   // the first restore has finished, or was interrupted
		for _, b := range buckets {
			r.do("PATCH", "/v1/buckets/"+b+"2", strings.Replace(r.restoreOf(b+"2"), `"left":0`, left, 1))
			for i := range 20 {
				r.do("DELETE", fmt.Sprint("/v1/kv/", b, "2/k", i), "")
			}
		}
		r.must(r.job().Restore(r.ctx, m, targets(m, "2"), false))
		if !r.equal(m, "2") {
			t.Errorf("with %s, the second restore has left keys out", left)
		}
	}
}

// R4: a merge restores a striped counter as a whole, or leaves it as it is.
func TestMergeOfStripedCounters(t *testing.T) {
	r := newRig(t)
	add := func(key, body string) {
		for _, b := range buckets {
			r.do("POST", "/v1/counter/"+b+"/"+key, body)
		}
	}
	for range 8 {
		add("deleted", `{"delta":10,"stripes":4}`)
		add("renewed", `{"delta":10,"stripes":4}`)
	}
	m, err := r.job().Create(r.ctx, buckets, false)
	r.must(err)
	r.each("DELETE", "deleted", "")
	r.each("DELETE", "renewed", "")
	add("renewed", `{"delta":1,"stripes":4}`)
	for _, b := range m.Buckets[0].Parts { // R9: an attempt that lacks a part leaves no counter with a wrong sum
		kept := *b
		*b = Part{Layers: [][]Chunk{{{Name: m.ID + "/missing"}}}}
		if err := r.job().Restore(r.ctx, m, targets(m, "")[:1], true); !errors.Is(err, ErrDamaged) {
			t.Errorf("a merge with a missing file: %v", err)
		}
		*b = kept
		if got := r.do("GET", "/v1/kv/e/deleted", ""); got != "absent" {
			t.Fatalf("the counter was restored as %s while stripes may be missing", got)
		}
	}
	r.must(r.job().Restore(r.ctx, m, targets(m, ""), true))
	r.want("", "deleted", "80")
	r.want("", "renewed", "1")
}

func TestRestoreKeepsTags(t *testing.T) {
	r := newRig(t)
	r.do("POST", "/v1/buckets", `{"name":"t","mode":"strong","tags":true}`)
	r.do("POST", "/v1/kv/t:batch",
		`{"atomic":true,"operations":[{"op":"put","key":"{x}a","value":"YQ=="},{"op":"put","key":"{x}b","value":"Yg=="}]}`)
	m, err := r.job().Create(r.ctx, []string{"t"}, false)
	r.must(err)
	r.must(r.job().Restore(r.ctx, m, targets(m, "2"), false))
	if got := r.do("POST", "/v1/kv/t2:get",
		`{"atomic":true,"keys":["{x}a","{x}b"]}`); !strings.Contains(got, "YQ==") || !strings.Contains(got, "Yg==") {
		t.Errorf("the restored bucket has %s", got)
	}
	r.do("POST", "/v1/buckets", `{"name":"t3","mode":"strong"}`)
	if err := r.job().Restore(r.ctx, m, targets(m, "3"), false); !errors.Is(err, ErrConflict) {
		t.Errorf("into a bucket without tags: %v", err)
	}
}

func TestQuorumsFitASmallerCluster(t *testing.T) {
	from := &Bucket{Bucket: snapshot.Bucket{N: 5, R: 2, W: 4}}
	for owners, want := range map[int][2]int{1: {0, 0}, 2: {2, 0}, 4: {2, 4}} {
		b := from.Bucket
		(&Job{Note: t.Logf}).fit(&b, from, &snapshot.Source{Replicas: 5, Owners: owners})
		if got := [2]int{b.R, b.W}; got != want {
			t.Errorf("with %d nodes, r and w are %v, want %v", owners, got, want)
		}
	}
}
