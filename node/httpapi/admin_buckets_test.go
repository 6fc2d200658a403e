package httpapi

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
)

// wantBucket checks that a response describes the given bucket.
func (a *answer) wantBucket(t *testing.T, want protocol.Bucket) {
	t.Helper()
	if got := decodeInto[protocol.Bucket](t, a); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestBucketLife(t *testing.T) {
	r := newRig(t)
	const settings = `{"name":"orders","conflict":"lww","n":2,"r":1,"w":2,"sloppy":false,"ttl_ms":60000}`
	want := protocol.Bucket{Name: "orders", Mode: "eventual", Conflict: "lww", N: 2, R: 1, W: 2, TTLMS: 60000}
	created := r.want(201, "", "POST", "/v1/buckets", settings)
	created.wantBucket(t, want)
	if got := created.Header.Get("Location"); got != "/v1/buckets/orders" {
		t.Errorf("got the Location %q, want /v1/buckets/orders", got)
	}
	r.want(200, "", "POST", "/v1/buckets", settings).wantBucket(t, want)
	r.want(409, "conflict", "POST", "/v1/buckets", `{"name":"orders"}`)
	r.want(200, "", "GET", "/v1/buckets/orders", "").wantBucket(t, want)

	want = protocol.Bucket{Name: "orders", Mode: "eventual", Conflict: "lww", N: 2, W: 1, Sloppy: true}
	r.want(200, "", "PATCH", "/v1/buckets/orders", `{"r":0,"w":1,"sloppy":true,"ttl_ms":0}`).wantBucket(t, want)
	r.want(200, "", "PATCH", "/v1/buckets/orders", `{"w":1}`).wantBucket(t, want) // no change

	var names []string
	for _, bucket := range document[protocol.BucketList](r, 200, "GET", "/v1/buckets", "").Buckets {
		names = append(names, bucket.Name)
	}
	if got := strings.Join(names, " "); got != "default fixed orders" {
		t.Errorf("got the buckets %s, want default, fixed and orders", got)
	}
	r.want(204, "", "DELETE", "/v1/buckets/orders", "")
	r.want(404, "bucket_not_found", "GET", "/v1/buckets/orders", "")
	r.want(404, "bucket_not_found", "DELETE", "/v1/buckets/orders", "")
	r.want(404, "bucket_not_found", "PATCH", "/v1/buckets/orders", `{"r":1}`)
}

func TestNewBucketDefaults(t *testing.T) {
	want := protocol.Bucket{Name: "b", Mode: "eventual", Conflict: "siblings", N: 3, Sloppy: true}
	newRig(t).want(201, "", "POST", "/v1/buckets", `{"name":"b"}`).wantBucket(t, want)
}

func TestStrongBuckets(t *testing.T) {
	r := newRig(t)
	want := protocol.Bucket{Name: "b", Mode: "strong", Conflict: "siblings", N: 3}
	r.want(201, "", "POST", "/v1/buckets", `{"name":"b","mode":"strong"}`).wantBucket(t, want)
	shown := r.want(200, "", "GET", "/v1/buckets/b", "")
	shown.wantBucket(t, want)
	r.want(200, "", "POST", "/v1/buckets", string(shown.body)) // as it is shown, it can be sent again
	r.want(200, "", "POST", "/v1/buckets", `{"name":"b","mode":"strong","n":3}`)
	r.want(409, "conflict", "POST", "/v1/buckets", `{"name":"b"}`)

	r.want(200, "", "PATCH", "/v1/buckets/b", `{"r":0,"sloppy":false}`)
	r.want(400, "invalid_argument", "PATCH", "/v1/buckets/b", `{"w":2}`)
	r.want(400, "invalid_argument", "PATCH", "/v1/buckets/b", `{"sloppy":true}`)
	r.want(400, "invalid_argument", "PATCH", "/v1/buckets/b", `{"ttl_ms":-5}`)
	r.want(422, "not_supported", "PATCH", "/v1/buckets/b", `{"n":2}`)
	r.want(204, "", "DELETE", "/v1/buckets/b", "")
}

func TestBucketRefusals(t *testing.T) {
	r := newRig(t)
	before := r.b.ring.Version
	for _, test := range []struct {
		status               int
		code, method, target string
		body                 string
	}{
		{400, "invalid_argument", "POST", "", `{}`},
		{400, "invalid_argument", "POST", "", `{"name":"No"}`},
		{400, "invalid_argument", "POST", "", `{"name":"b","mode":"weak"}`},
		{400, "invalid_argument", "POST", "", `{"name":"b","conflict":"mine"}`},
		{400, "invalid_argument", "POST", "", `{"name":"b","n":0}`},
		{400, "invalid_argument", "POST", "", `{"name":"b","r":-1}`},
		{400, "invalid_argument", "POST", "", `{"name":"b","ttl_ms":-1}`},
		{400, "invalid_argument", "POST", "", `{"name":"b","cache_ms":-1}`},
		{400, "invalid_argument", "POST", "", `{"name":"b","cache_ms":60001}`},
		{400, "invalid_argument", "POST", "", `{"name":"b","ttl_ms":9223372036854775807}`},
		{400, "invalid_argument", "POST", "", `{"name":"b","replicas":3}`},
		{400, "invalid_argument", "POST", "", `{"name":7}`},
		{400, "invalid_argument", "POST", "", `name=b`},
		{413, "value_too_large", "POST", "", `{"name":"` + strings.Repeat("b", 64<<10) + `"}`},
		{422, "not_supported", "POST", "", `{"name":"b","tags":true}`},
		{422, "not_supported", "POST", "", `{"name":"b","limits":{"ops":1}}`},
		{422, "quorum_impossible", "POST", "", `{"name":"b","n":4}`},
		{422, "quorum_impossible", "POST", "", `{"name":"b","n":2,"w":3}`},

		{422, "not_supported", "POST", "", `{"name":"b","mode":"strong","n":2}`},
		{422, "not_supported", "POST", "", `{"name":"b","mode":"strong","n":5}`},
		{422, "not_supported", "POST", "", `{"name":"b","mode":"strong","cache_ms":5}`},
		{422, "not_supported", "POST", "", `{"name":"b","mode":"strong","limits":{}}`},
		{400, "invalid_argument", "POST", "", `{"name":"b","mode":"strong","ttl_ms":-5}`},
		{400, "invalid_argument", "POST", "", `{"name":"b","mode":"strong","n":0}`},
		{400, "invalid_argument", "POST", "", `{"name":"b","mode":"strong","r":1}`},
		{400, "invalid_argument", "POST", "", `{"name":"b","mode":"strong","w":3}`},
		{400, "invalid_argument", "POST", "", `{"name":"b","mode":"strong","sloppy":true}`},
		{400, "invalid_argument", "POST", "", `{"name":"b","mode":"strong","conflict":"lww"}`},
		{400, "invalid_argument", "POST", "", `{"name":"b","mode":"strong","conflict":"mine"}`},
		{400, "invalid_argument", "POST", "", `{"name":"B","mode":"strong"}`},

		{422, "quorum_impossible", "PATCH", "/fixed", `{"r":4}`},
		{422, "quorum_impossible", "PATCH", "/fixed", `{"n":2}`}, // its w is 3
		{422, "not_supported", "PATCH", "/fixed", `{"mode":"strong"}`},
		{422, "not_supported", "PATCH", "/fixed", `{"conflict":"lww"}`},
		{422, "not_supported", "PATCH", "/fixed", `{"name":"x"}`},
		{400, "invalid_argument", "PATCH", "/fixed", `{}`},
		{400, "invalid_argument", "PATCH", "/fixed", `{"w":-2}`},
		{400, "invalid_argument", "DELETE", "/fixed", `{}`},
		{400, "invalid_argument", "GET", "/Fixed", ``},
		{405, "method_not_allowed", "PUT", "/fixed", `{}`},
	} {
		r.want(test.status, test.code, test.method, "/v1/buckets"+test.target, test.body)
	}
	r.want(422, "not_supported", "DELETE", "/v1/buckets/fixed", "", `If-Match: "1"`)
	r.want(400, "invalid_argument", "POST", "/v1/buckets", `{"name":"b"}`, "Quorate-Timeout: soon")
	if r.b.ring.Version != before {
		t.Error("a refused request changed the ring")
	}
}

func TestProposeFailures(t *testing.T) {
	for _, test := range []struct {
		err     error
		status  int
		code    string
		outcome string
	}{
		{fmt.Errorf("no leader: %w", hashring.ErrNotProposed), 503, "quorum_unavailable", "not_applied"},
		{context.DeadlineExceeded, 504, "write_quorum_timeout", "unknown"},
		{fmt.Errorf("%w: leadership lost", hashring.ErrMaybeProposed), 504, "write_quorum_timeout", "unknown"},
		{hashring.ErrNoCluster, 503, "starting", "not_applied"},
		{hashring.ErrTooMany, 409, "limit_reached", "not_applied"},
		{hashring.ErrNotSupported, 422, "not_supported", "not_applied"},
		{hashring.ErrUnknownBucket, 404, "bucket_not_found", "not_applied"},
		{errors.New("the disk is gone"), 500, "internal", "unknown"},
	} {
		r := newRig(t)
		r.b.propose = test.err
		got := r.want(test.status, test.code, "PATCH", "/v1/buckets/fixed", `{"r":2}`).problem(t).Outcome
		if got != test.outcome {
			t.Errorf("after the error %q: got the outcome %s, want %s", test.err, got, test.outcome)
		}
	}
}

// The cluster's limits have an error of their own, which says what to do.
func TestTooManyBuckets(t *testing.T) {
	r := newRig(t)
	full := *r.b.ring.State
	full.Buckets = maps.Clone(full.Buckets)
	for i := range hashring.MaxBuckets {
		full.Buckets[fmt.Sprint("b", i)] = hashring.Bucket{}
	}
	create := hashring.Command{Kind: hashring.KindCreateBucket, CreateBucket: &hashring.Bucket{Name: "more"}}
	_, r.b.propose = full.Apply(full.Version+1, create)
	refusal := r.want(409, "limit_reached", "POST", "/v1/buckets", `{"name":"more"}`)
	refusal.wantDetail(t, "1024")
	refusal.wantDetail(t, "delete one")
}

func TestChangeNOfABucket(t *testing.T) {
	r := newRig(t)
	r.want(201, "", "POST", "/v1/buckets", `{"name":"b","n":2,"w":2}`)
	r.want(400, "invalid_argument", "PATCH", "/v1/buckets/b", `{"n":0}`)
	r.want(422, "quorum_impossible", "PATCH", "/v1/buckets/b", `{"n":4}`)
	r.want(422, "quorum_impossible", "PATCH", "/v1/buckets/b", `{"n":1}`) // w is 2
	r.want(409, "conflict", "PATCH", "/v1/buckets/b", `{"n":3,"w":3}`)
	for range 2 {
		if got := document[protocol.Bucket](r, 200, "PATCH", "/v1/buckets/b", `{"n":3}`); got.N != 3 || got.Resizing != 8 {
			t.Errorf("got %+v, want n=3 with 8 partitions resizing", got)
		}
	}
	r.want(409, "conflict", "PATCH", "/v1/buckets/default", `{"n":2}`) // one bucket at a time
	moves := document[protocol.Operation](r, 200, "GET", "/v1/operations/moves", "")
	if moves.State != "running" || !strings.Contains(moves.Note, "n=3: 8 partitions") {
		t.Errorf("got %+v, want running moves with a note on the change of n", moves)
	}
	if got := document[protocol.Bucket](r, 200, "PATCH", "/v1/buckets/b", `{"n":2}`); got.N != 2 || got.Resizing != 0 {
		t.Errorf("got %+v, want the change taken back", got)
	}
}
