package httpapi

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

func TestGetOneValue(t *testing.T) {
	r := newRig(t)
	o := object(sibling(1, 4, 1000, "text/html; charset=utf-8", "<b>hi</b>"))
	r.b.answer(okReply(o))
	a := r.want(200, "", "GET", "/v1/kv/default/k", "")
	if string(a.body) != "<b>hi</b>" {
		t.Errorf("got the body %q, want the stored value unchanged", a.body)
	}
	for name, want := range map[string]string{
		"Content-Type": "text/html; charset=utf-8", "Content-Length": "9", "Etag": protocol.ETag(o.Hash()),
		"Quorate-Receipt": "n=3, need=2, acks=2, owners=2, fallbacks=0, synced=2", "Quorate-Context": okReply(o).Context.Token(),
		"Quorate-Ring": "60", "Quorate-Epoch": "1", "Quorate-Partition": "5", "Quorate-Served-By": "n2", "Quorate-Siblings": "",
		"X-Content-Type-Options": "nosniff", "Content-Security-Policy": "sandbox; default-src 'none'",
	} {
		if got := a.Header.Get(name); got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
	got := r.b.last(t)
	if got.Op != protocol.OpGet || got.Bucket != "default" || string(got.Key) != "k" ||
		got.ID.String() != a.Header.Get("Quorate-Request-Id") {
		t.Errorf("the backend got %+v, want a get of default/k with the answer's request id", got)
	}
	if got.R != 0 || got.Sloppy != protocol.Unset || got.Timeout != 0 || got.OwnerOnly || got.HasAfter {
		t.Errorf("a plain GET carries options: %+v", got)
	}
}

func TestGetAbsentAndDeleted(t *testing.T) {
	r := newRig(t)
	a := r.want(404, "key_not_found", "GET", "/v1/kv/default/k", "")
	nothing := a.Header.Get("Quorate-Context")
	if c, err := version.ParseContext(nothing); err != nil || c.IsZero() || len(c.Seen) != 0 || a.problem(t).Context != nothing {
		t.Errorf("where nothing was ever written, the context is %+v (%v)", c, err)
	}
	r.do("PUT", "/v1/kv/default/k", "v", "Quorate-Context: "+nothing)
	if got := r.b.last(t); !got.HasContext || len(got.Context.Seen) != 0 || got.Context.Token() != nothing {
		t.Errorf("passed back, it is %+v", got.Context)
	}
	grave := sibling(1, 4, 1000, "", "")
	grave.Tombstone = true
	rep := okReply(object(grave))
	rep.Code = protocol.KeyNotFound
	r.b.answer(rep)
	a = r.want(404, "key_not_found", "GET", "/v1/kv/default/k", "")
	if a.Header.Get("Quorate-Context") != rep.Context.Token() || a.Header.Get("Quorate-Receipt") == "" {
		t.Errorf("got the headers %v, want the reply's context and a receipt", a.Header)
	}
	if p := a.problem(t); p.Outcome != "" || p.Retryable || p.Quorum == nil || p.Quorum.Acks != 2 {
		t.Errorf("got the problem %+v, want no outcome, not retryable, and a quorum with 2 acks", p)
	}
}

func TestExpiredSiblingIsNotShown(t *testing.T) {
	r := newRig(t)
	old, fresh := sibling(1, 4, 1000, "", "old"), sibling(2, 1, 900, "", "fresh")
	old.ExpiryMS = 5000
	rep := okReply(object(old, fresh))
	rep.AtMS = 5000 // by the cluster's time, whatever this machine's clock shows
	r.b.answer(rep)
	a := r.want(200, "", "GET", "/keys/k", "")
	if string(a.body) != "fresh" {
		t.Errorf("got the body %q, want fresh", a.body)
	}
	// The version is the one a client may have seen with two values: no 304.
	r.want(200, "", "GET", "/keys/k", "", "If-None-Match: "+a.Header.Get("ETag"))
}

// Whether a value has expired is judged by the cluster's time (E8), in each kind of read; this
// machine's clock shows decades more.
func TestExpiryByTheClustersTime(t *testing.T) {
	r := newRig(t)
	value := sibling(1, 4, 1000, "", "value")
	value.ExpiryMS = 5000
	for _, at := range []struct {
		ms         int64
		status, in int
	}{{4999, 200, 1}, {5000, 404, 0}} {
		rep := okReply(object(value))
		rep.AtMS = at.ms
		rep.List = &step.ListPage{Rows: []step.ListRow{{Key: []byte("k"), Object: rep.Object}}, Complete: true}
		r.b.answer(rep)
		r.want(at.status, "", "GET", "/keys/k", "")
		if got := decodeInto[protocol.BatchReply](t,
			r.want(200, "", "POST", "/v1/kv/default:get", `{"keys":["k"]}`)).Results; got[0].Status != at.status {
			t.Errorf("at %d :get shows %+v", at.ms, got)
		}
		if got := decodeInto[protocol.ListPage](t, r.want(200, "", "GET", "/v1/kv/default", "")).Keys; len(got) != at.in {
			t.Errorf("at %d the list has %+v", at.ms, got)
		}
	}
}

func TestSiblings(t *testing.T) {
	r := newRig(t)
	rep := okReply(object(sibling(1, 4, 1000, "text/plain", "one"), sibling(2, 1, 3000, "image/png", "two\x00")))
	r.b.answer(rep)
	a := r.want(409, "siblings", "GET", "/v1/kv/default/k", "")
	got := a.problem(t)
	if len(got.Siblings) != 2 || string(got.Siblings[0].Value) != "two\x00" || got.Siblings[0].ContentType != "image/png" ||
		got.Siblings[0].HLC != "196608000" || got.Siblings[1].ETag != `"0000000000000001-4"` {
		t.Errorf("got %+v, want both siblings, the newest first, with their values, types, HLCs and ETags", got)
	}
	tag := a.Header.Get("ETag")
	if got.Context != rep.Context.Token() || a.Header.Get("Quorate-Context") != got.Context || a.Header.Get("Quorate-Siblings") != "2" ||
		tag != protocol.ETag(rep.Object.Hash()) || got.ETag != tag || a.Header.Get("Quorate-Receipt") == "" ||
		got.Outcome != "" || got.Retryable {
		t.Errorf("got %+v with the headers %v; want the reply's context and ETag in both, 2 siblings, a receipt, no outcome and no retry",
			got, a.Header)
	}
	// RFC 9110, 13.2.1: a condition is for what would be a 200. The newest value, read before,
	// has this ETag too.
	r.want(409, "siblings", "GET", "/v1/kv/default/k", "", "If-None-Match: "+tag)
	r.want(409, "siblings", "GET", "/v1/kv/default/k", "", "If-None-Match: *")
	r.want(304, "", "GET", "/v1/kv/default/k?resolve=newest", "", "If-None-Match: "+tag)
	a = r.want(200, "", "GET", "/v1/kv/default/k?resolve=newest", "")
	if string(a.body) != "two\x00" || a.Header.Get("Quorate-Siblings") != "2" ||
		a.Header.Get("Quorate-Context") != got.Context || a.Header.Get("Content-Type") != "image/png" {
		t.Errorf("resolve=newest: got %q with the headers %v, want the PNG sibling, a count of 2 and the context of both", a.body, a.Header)
	}
}

func TestResentWriteShowsAsOne(t *testing.T) {
	r := newRig(t)
	x, y := sibling(1, 4, 1000, "", "same"), sibling(2, 1, 3000, "", "same")
	x.Request, y.Request = version.RequestID{7}, version.RequestID{7}
	r.b.answer(okReply(object(x, y)))
	a := r.want(200, "", "GET", "/v1/kv/default/k", "")
	if a.Header.Get("Quorate-Siblings") != "" {
		t.Error("one request counted as two siblings")
	}
}

func TestDamagedValueIsNotShown(t *testing.T) {
	r := newRig(t)
	bad := sibling(1, 4, 1000, "", "value")
	bad.Sum ^= 1
	for _, o := range []*version.Object{object(bad), object(bad, sibling(2, 1, 1, "", "good"))} {
		r.b.answer(okReply(o))
		a := r.want(500, "internal", "GET", "/v1/kv/default/k", "")
		if bytes.Contains(a.body, []byte("value\"")) || bytes.Contains(a.body, []byte("dmFsdWU")) {
			t.Errorf("bad bytes were shown: %s", a.body)
		}
		if a.Header.Get("Quorate-Context") != "" || a.problem(t).Context != "" {
			t.Error("a context to replace what was not shown")
		}
	}
	a := r.want(200, "", "POST", "/v1/kv/default:get", `{"keys":["k"]}`)
	if res := decodeInto[protocol.BatchReply](t, a).Results[0]; res.Status != 500 || res.Value != nil || res.Problem.Code != "internal" {
		t.Errorf("unexpected response %+v", res)
	}
	r.b.answer(&step.Reply{List: &step.ListPage{Rows: []step.ListRow{{Key: []byte("k"), Object: object(bad)}}, Complete: true}})
	r.want(500, "internal", "GET", "/v1/kv/default?values=true", "")
}

func TestHeadEqualsGet(t *testing.T) {
	r := newRig(t)
	for _, o := range []*version.Object{nil, object(sibling(1, 4, 1000, "text/plain", "hello")),
		object(sibling(1, 4, 1000, "", "a"), sibling(2, 4, 1000, "", "b"))} {
		r.b.answer(okReply(o))
		get, head := r.do("GET", "/v1/kv/default/k", ""), r.do("HEAD", "/v1/kv/default/k", "")
		if get.StatusCode != head.StatusCode {
			t.Errorf("GET %d, HEAD %d", get.StatusCode, head.StatusCode)
		}
		for name := range get.Header {
			if name != "Quorate-Request-Id" && get.Header.Get(name) != head.Header.Get(name) {
				t.Errorf("%s: GET %q, HEAD %q", name, get.Header.Get(name), head.Header.Get(name))
			}
		}
	}
}

func TestIfNoneMatchOnRead(t *testing.T) {
	r := newRig(t)
	o := object(sibling(1, 4, 1000, "text/plain", "hello"))
	r.b.answer(okReply(o))
	tag := protocol.ETag(o.Hash())
	for list, want := range map[string]int{tag: 304, `"x", ` + tag: 304, "W/" + tag: 304, "*": 304, `"0000000000000001"`: 200} {
		a := r.want(want, "", "GET", "/v1/kv/default/k", "", "If-None-Match: "+list)
		if a.Header.Get("ETag") != tag || want == 304 && (len(a.body) != 0 || a.Header.Get("Quorate-Context") == "") {
			t.Errorf("%s: unexpected headers %v, body %q", list, a.Header, a.body)
		}
	}
	r.b.answer(okReply(nil))
	r.want(404, "key_not_found", "GET", "/v1/kv/default/k", "", "If-None-Match: *")
}

func TestPut(t *testing.T) {
	r := newRig(t)
	brief := object(sibling(1, 4, 1000, "text/plain", "")) // the core leaves the values out
	rep := okReply(brief)
	rep.Outcome = protocol.Applied
	r.b.answer(rep)
	a := r.want(204, "", "PUT", "/v1/kv/default/k", "hello", "Content-Type: text/x")
	if a.Header.Get("ETag") != protocol.ETag(brief.Hash()) || a.Header.Get("Quorate-Context") == "" ||
		a.Header.Get("Quorate-Served-By") != "n2" {
		t.Errorf("got the headers %v, want the object's ETag, a context and Quorate-Served-By n2", a.Header)
	}
	got := r.b.last(t)
	if got.Op != protocol.OpPut || string(got.Value) != "hello" || got.ContentType != "text/x" ||
		got.Sum != protocol.Checksum([]byte("hello")) || got.HasContext {
		t.Errorf("the backend got %+v, want a put of hello as text/x with its checksum and no context", got)
	}
	token := rep.Context.Token()
	r.want(204, "", "PUT", "/v1/kv/default/k?w=3&pw=1&ttl=90s&sloppy=false",
		"", "Quorate-Context: "+token, "Quorate-Timeout: 250ms", "Quorate-Route: owner")
	got = r.b.last(t)
	if got.W != 3 || got.PW != 1 || got.TTL != 90*time.Second || got.Sloppy != protocol.No || !got.HasContext ||
		got.Context.Token() != token ||
		got.Timeout != 250*time.Millisecond || !got.OwnerOnly || got.ContentType != "application/octet-stream" || got.Value == nil {
		t.Errorf("the backend got %+v, want every query parameter and header of the put, and the default content type", got)
	}
}

func TestTTLOfZeroIsForEver(t *testing.T) {
	r := newRig(t)
	r.b.answer(okReply(object(sibling(1, 4, 1000, "text/plain", ""))))
	for text, want := range map[string]time.Duration{"": 0, "?ttl=0": step.Forever, "?ttl=0s": step.Forever, "?ttl=5s": 5 * time.Second} {
		r.want(204, "", "PUT", "/v1/kv/default/k"+text, "v")
		if got := r.b.last(t).TTL; got != want {
			t.Errorf("%q: unexpected result %v", text, got)
		}
	}
	for text, want := range map[string]time.Duration{"": 0, `,"ttl_ms":0`: step.Forever, `,"ttl_ms":5000`: 5 * time.Second} {
		r.want(200, "", "POST", "/v1/kv/default:batch", `{"operations":[{"op":"put","key":"k","value":"AA=="`+text+`}]}`)
		if got := r.b.last(t).TTL; got != want {
			t.Errorf("%q: unexpected result %v", text, got)
		}
	}
}

func TestDelete(t *testing.T) {
	r := newRig(t)
	rep := okReply(nil)
	rep.NothingWritten = true
	rep.Outcome = protocol.Applied
	rep.Context = version.Context{Bucket: 7, KeyHash: 9}
	r.b.answer(rep)
	a := r.want(204, "", "DELETE", "/v1/kv/default/k?w=2&sloppy=true", "")
	if a.Header.Get("ETag") != `"0000000000000000"` {
		t.Errorf("got the headers %v, want an ETag of zeros", a.Header)
	}
	if got := a.Header.Get("Quorate-Context"); got != rep.Context.Token() {
		t.Errorf("context %q: not that of a client that has seen nothing", got)
	}
	if got := r.b.last(t); got.Op != protocol.OpDelete || got.W != 2 || got.Sloppy != protocol.Yes || len(got.Value) != 0 {
		t.Errorf("the backend got %+v, want a sloppy delete with W 2 and no value", got)
	}
	r.want(400, "invalid_argument", "DELETE", "/v1/kv/default/k", "body")
}

// The key is what stands after the bucket, unescaped once; nothing is cleaned.
func TestKeys(t *testing.T) {
	r := newRig(t)
	for path, key := range map[string]string{
		"a//b":                      "a//b",
		"..":                        "..",
		"../..":                     "../..",
		".":                         ".",
		"/":                         "/",
		"a%2Fb":                     "a/b",
		"%252F":                     "%2F",
		"%00%ff":                    "\x00\xff",
		"a+b":                       "a+b",
		"a%20b":                     "a b",
		"k?":                        "k",
		"%3F":                       "?",
		"a;b=c":                     "a;b=c",
		"%0A":                       "\n",
		"a:get":                     "a:get",
		strings.Repeat("%61", 1024): strings.Repeat("a", 1024),
	} {
		r.do("GET", "/v1/kv/default/"+path, "")
		if got := r.b.last(t); string(got.Key) != key || got.Bucket != "default" {
			t.Errorf("%s: got the key %q in bucket %s, want %q in default", path, got.Key, got.Bucket, key)
		}
		r.do("GET", "/keys/"+path, "")
		if got := r.b.last(t); string(got.Key) != key || got.Bucket != "default" {
			t.Errorf("alias %s: key %q", path, got.Key)
		}
		k64 := base64.RawURLEncoding.EncodeToString([]byte(key))
		for _, target := range []string{"/v1/kv/fixed/?key64=" + k64, "/v1/kv/fixed?key64=" + k64} {
			r.do("GET", target, "")
			if got := r.b.last(t); string(got.Key) != key || got.Bucket != "fixed" {
				t.Errorf("%s: got the key %q in bucket %s, want %q in fixed", target, got.Key, got.Bucket, key)
			}
		}
		for _, target := range []string{"/keys/?key64=" + k64, "/keys?key64=" + k64} {
			r.do("GET", target, "")
			if got := r.b.last(t); string(got.Key) != key || got.Bucket != "default" {
				t.Errorf("%s: got the key %q in bucket %s, want %q in default", target, got.Key, got.Bucket, key)
			}
		}
	}
	n := len(r.b.requests())
	r.want(400, "invalid_argument", "GET", "/v1/kv/default/", "")
	r.want(400, "invalid_argument", "PUT", "/keys/", "v")
	r.want(400, "invalid_argument", "GET", "/keys", "")
	r.want(400, "invalid_argument", "GET", "/v1/kv/default/a?key64=YQ", "")
	r.want(400, "invalid_argument", "GET", "/v1/kv/default/?key64=@@", "")
	r.want(400, "invalid_argument", "GET", "/v1/kv/default/?key64=", "")
	r.want(414, "key_too_long", "GET", "/v1/kv/default/"+strings.Repeat("a", 1025), "")
	r.want(414, "key_too_long", "GET", "/v1/kv/default?key64="+strings.Repeat("YWFh", 342), "")
	r.want(414, "key_too_long", "GET", "/v1/kv/default?key64="+strings.Repeat("YWFh", 3000), "")
	if len(r.b.requests()) != n {
		t.Error("a refused key reached the backend")
	}
	// 1,025 bytes of escape sequences are a short key.
	r.do("GET", "/v1/kv/default/"+url.PathEscape(strings.Repeat("ä", 512)), "")
	if got := r.b.last(t); len(got.Key) != 1024 {
		t.Errorf("got a key of %d bytes, want 1024", len(got.Key))
	}
}

func TestBuckets404And400(t *testing.T) {
	r := newRig(t)
	for _, name := range []string{"Default", "-a", "a%2Fb", "a%20", "", strings.Repeat("a", 64), "%zz"} {
		if name == "%zz" {
			continue // net/http refuses it before any handler
		}
		r.want(400, "invalid_argument", "GET", "/v1/kv/"+name+"/k", "")
	}
	r.want(404, "bucket_not_found", "GET", "/v1/kv/none/k", "")
	r.want(404, "bucket_not_found", "PUT", "/v1/kv/none/k", "v")
	if len(r.b.requests()) != 0 {
		t.Error("something reached the backend")
	}
	if r.b.refreshed != 2 {
		t.Errorf("%d ring fetches, want one for each unknown bucket", r.b.refreshed)
	}
}

// A bucket that another node has just created is found by fetching the ring.
func TestNewBucketIsFound(t *testing.T) {
	r := newRig(t)
	next, err := r.b.ring.State.Apply(r.b.ring.Version+1, hashring.Command{
		Kind:         hashring.KindCreateBucket,
		CreateBucket: &hashring.Bucket{Name: "fresh"},
	})
	if err != nil {
		t.Fatal(err)
	}
	r.b.newer = hashring.NewRing(next)
	r.want(404, "key_not_found", "GET", "/v1/kv/fresh/k", "")
	if r.b.last(t).Bucket != "fresh" {
		t.Error("not asked")
	}
}

func TestClientWithNewerRing(t *testing.T) {
	r := newRig(t)
	r.do("GET", "/keys/k", "", fmt.Sprintf("Quorate-Ring: %d", r.b.ring.Version))
	if r.b.refreshed != 0 {
		t.Error("fetched for a version that is known")
	}
	r.do("GET", "/keys/k", "", fmt.Sprintf("Quorate-Ring: %d", r.b.ring.Version+1))
	if r.b.refreshed != 1 {
		t.Error("not fetched for a newer version")
	}
}

func TestConsistency(t *testing.T) {
	r := newRig(t)
	for _, c := range []struct {
		method, target, header string
		r, w                   protocol.Count
	}{
		{"GET", "/v1/kv/default/k", "", 0, 0},
		{"GET", "/v1/kv/default/k?r=2", "one", 2, 0}, // query beats header
		{"GET", "/v1/kv/default/k?consistency=all", "one", protocol.All, 0},
		{"GET", "/v1/kv/default/k", "one", 1, 0},
		{"GET", "/v1/kv/default/k", "all", protocol.All, 0},
		{"GET", "/v1/kv/default/k", "quorum", 0, 0}, // the bucket's default is a majority
		{"GET", "/v1/kv/fixed/k", "quorum", 2, 0},   // its default is r=1
		{"GET", "/v1/kv/default/k?r=100000", "", 127, 0},
		{"PUT", "/v1/kv/default/k", "all", 0, protocol.All},
		{"PUT", "/v1/kv/fixed/k", "quorum", 0, 2},
		{"PUT", "/v1/kv/default/k?consistency=one", "", 0, 1},
		{"PUT", "/v1/kv/fixed/k?consistency=2", "", 0, 2},
		{"GET", "/v1/kv/default/k", "3", 3, 0},
		{"DELETE", "/v1/kv/default/k?w=1", "all", 0, 1},
	} {
		var headers []string
		if c.header != "" {
			headers = append(headers, "Quorate-Consistency: "+c.header)
		}
		r.do(c.method, c.target, "", headers...)
		if got := r.b.last(t); got.R != c.r || got.W != c.w {
			t.Errorf("%s %s with %q: r=%d w=%d, want %d and %d", c.method, c.target, c.header, got.R, got.W, c.r, c.w)
		}
	}
}

func TestReadAfter(t *testing.T) {
	r := newRig(t)
	token := version.Context{Bucket: 10, KeyHash: 7, Seen: version.Vector{{Actor: 1, Counter: 2}}}.Token()
	r.do("GET", "/keys/k", "", "Quorate-Read-After: "+token)
	if got := r.b.last(t); !got.HasAfter || got.After.Token() != token || got.HasContext {
		t.Errorf("unexpected result %+v", got)
	}
}

func TestIdempotencyKey(t *testing.T) {
	r := newRig(t)
	key := "Idempotency-Key: 1760000000000-abc"
	first := r.do("PUT", "/keys/k", "v", key).Header.Get("Quorate-Request-Id")
	if again := r.do("PUT", "/keys/k", "v", key).Header.Get("Quorate-Request-Id"); again != first {
		t.Error("a retry has another id")
	}
	if got := r.b.last(t).ID.String(); got != first {
		t.Errorf("the core got %s, the client %s", got, first)
	}
	// The same key for other bytes is another write: readers must see both.
	if other := r.do("PUT", "/keys/k", "w", key).Header.Get("Quorate-Request-Id"); other == first {
		t.Error("two values share an id")
	}
	random := r.do("PUT", "/keys/k", "v").Header.Get("Quorate-Request-Id")
	if r.do("PUT", "/keys/k", "v").Header.Get("Quorate-Request-Id") == random {
		t.Error("random ids meet")
	}
}

func TestContentDigest(t *testing.T) {
	r := newRig(t)
	sum := sha256.Sum256([]byte("hello"))
	good := base64.StdEncoding.EncodeToString(sum[:])
	r.want(204, "", "PUT", "/keys/k", "hello", "Content-Digest: sha-256=:"+good+":")
	r.want(204, "", "PUT", "/keys/k", "hello", "Content-Digest: md5=:AAAA:, sha-256=:"+good+":")
	n := len(r.b.requests())
	r.want(400, "digest_mismatch", "PUT", "/keys/k", "hellO", "Content-Digest: sha-256=:"+good+":")
	r.want(400, "invalid_argument", "PUT", "/keys/k", "hello", "Content-Digest: sha-256="+good)
	r.want(400, "invalid_argument", "PUT", "/keys/k", "hello", "Content-Digest: md5=:AAAA:")
	if len(r.b.requests()) != n {
		t.Error("a refused body reached the backend")
	}
}

func TestValueLimits(t *testing.T) {
	r := newRig(t, func(o *rigOptions) { o.MaxValue = 10 })
	r.want(204, "", "PUT", "/keys/k", "0123456789")
	n := len(r.b.requests())
	a := r.want(413, "value_too_large", "PUT", "/keys/k", "0123456789a")
	if p := a.problem(t); p.Outcome != "not_applied" || !strings.Contains(p.Detail, "11") || !strings.Contains(p.Detail, "10") {
		t.Errorf("unexpected problem %+v", p)
	}
	req := r.request("PUT", "/keys/k", "0123456789a", nil)
	req.ContentLength = -1 // chunked
	rec := &discard{h: http.Header{}}
	r.h.ServeHTTP(rec, req)
	if rec.status != 413 || len(r.b.requests()) != n {
		t.Errorf("got status %d and %d backend requests, want 413 and none", rec.status, len(r.b.requests())-n)
	}
	req = r.request("PUT", "/keys/k", "0123456789", nil)
	req.ContentLength = -1
	r.h.ServeHTTP(rec, req)
	if got := r.b.last(t); string(got.Value) != "0123456789" {
		t.Errorf("unexpected value %q", got.Value)
	}
}

// A request before there is a ring is told that the node is starting.
func TestNoRingYet(t *testing.T) {
	r := newRig(t)
	r.b.ring = nil
	for _, target := range []string{"/keys/k", "/v1/kv/default", "/v1/buckets", "/v1/cluster/ring",
		"/v1/cluster/locate?bucket=default&key=a"} {
		a := r.want(503, "starting", "GET", target, "")
		if a.Header.Get("Retry-After") != "1" || a.Header.Get("Quorate-Served-By") != "n1" {
			t.Errorf("%s: unexpected headers %v", target, a.Header)
		}
	}
	r.want(200, "", "GET", "/v1/cluster", "")
	r.want(200, "", "GET", "/livez", "")
}
