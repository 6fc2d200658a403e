//go:build s3

package backup

import (
	"errors"
	"fmt"
	"os"
	"testing"
	"time"
)

// TestS3 runs against a real server. QUORATE_TEST_S3 is s3://BUCKET of an existing bucket, and the AWS_
// variables say where it is.
//
//	go test -tags s3 ./cmd/quorate/internal/backup -run TestS3
func TestS3(t *testing.T) {
	location := os.Getenv("QUORATE_TEST_S3")
	if location == "" {
		t.Fatal("QUORATE_TEST_S3 is not set")
	}
	r := newRig(t)
	var err error
	r.store, err = Open(fmt.Sprintf("%s/test/%d", location, time.Now().UnixNano()), os.Getenv)
	r.must(err)
	if _, _, err := Find(r.ctx, r.store, ""); !errors.Is(err, ErrNotFound) {
		t.Fatal(err)
	}
	r.create(40)
	r.each("DELETE", "k1", "")
	r.create(2)
	removed, err := r.job().Prune(r.ctx, 1, 0)
	r.must(err)
	m, _, err := Find(r.ctx, r.store, "")
	r.must(err)
	r.must(r.job().Restore(r.ctx, m, targets(m, "2"), false))
	if len(removed) != 1 || !r.equal(m, "2") {
		t.Errorf("pruning removed %v; want one backup removed, and a restore equal to the latest", removed)
	}
	r.must(r.store.Remove(r.ctx, m.Buckets[0].Chunks()[0].Name+dataSuffix))
	if _, err := r.job().Check(r.ctx, &m.Buckets[0]); !errors.Is(err, ErrDamaged) {
		t.Error(err)
	}
}
