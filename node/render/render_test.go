package render

import (
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

func TestFault(t *testing.T) {
	for _, c := range []struct {
		f     *Fault
		write bool
		fate  protocol.Outcome
		retry time.Duration
	}{
		{Refuse(protocol.Overloaded, ""), true, protocol.NotApplied, ShedRetryAfter},
		{Refuse(protocol.Overloaded, ""), false, protocol.NotApplied, ShedRetryAfter},
		{Refuse(protocol.KeyNotFound, ""), false, protocol.OutcomeNone, 0},
		{Refuse(protocol.BucketNotFound, ""), false, protocol.OutcomeNone, 0},
		{Refuse(protocol.BucketNotFound, ""), true, protocol.NotApplied, 0},
		{Refuse(protocol.Internal, ""), false, protocol.OutcomeNone, 0},
		{Refuse(protocol.Starting, ""), true, protocol.NotApplied, DefaultRetryAfter},
		{FromReply(&step.Reply{Code: protocol.ReplicaFailure, Outcome: protocol.Unknown, RetryAfter: 3 * time.Second}), true, protocol.Unknown, 3 * time.Second},
		{FromReply(&step.Reply{Code: protocol.QuorumUnavailable, RetryAfter: time.Nanosecond}), true, protocol.NotApplied, time.Millisecond},
	} {
		if got := c.f.Outcome(c.write); got != c.fate {
			t.Errorf("%v of a write=%v: %v", c.f, c.write, got)
		}
		if got := c.f.RetryAfter(); got != c.retry {
			t.Errorf("%v: retry after %v", c.f, got)
		}
	}
	if FromReply(&step.Reply{}) != nil {
		t.Error("a success is a fault")
	}
}

// Valid parameters become the expected core request. The front ends' shared suite covers refusals.
func TestRequest(t *testing.T) {
	token := version.Context{Bucket: 1, Seen: version.Vector{{Actor: 1, Counter: 2}}}.Token()
	p := Params{Op: protocol.OpPut, Bucket: "b", Key: []byte("k"), Context: token, W: 300, PW: 1, Sloppy: protocol.No, TTL: time.Hour, Timeout: time.Second, OwnerOnly: true, IdempotencyKey: "1-a"}
	var req step.Request
	eventual := &hashring.Bucket{Mode: hashring.Eventual}
	if f := p.Request(&req, version.RequestID{1}); f != nil {
		t.Fatal(f)
	}
	if f := p.For(&req, eventual, nil); f != nil {
		t.Fatal(f)
	}
	if f := PutValue(&req, nil, "", p.IdempotencyKey, 10); f != nil || req.Value == nil || req.ContentType != protocol.TypeOctets {
		t.Errorf("%v: %+v", f, req)
	}
	if req.W != protocol.MaxCount || req.PW != 1 || req.Sloppy != protocol.No || !req.HasContext || req.Context.Token() != token || !req.OwnerOnly || req.ID == HashID("1-a") || req.ID[0] != HashID("1-a")[0] {
		t.Errorf("%+v", req)
	}
	get := Params{Op: protocol.OpGet, Bucket: "b", Key: []byte("k"), ReadAfter: token, Context: "not of a read", IdempotencyKey: "not of a read"}
	req = step.Request{}
	if f := get.Request(&req, version.RequestID{1}); f != nil || get.For(&req, eventual, nil) != nil || !req.HasAfter || req.HasContext || req.ID != (version.RequestID{1}) {
		t.Errorf("%v: %+v", f, req)
	}
	for _, bad := range []Params{{Op: protocol.OpList, Bucket: "b", Key: []byte("k")}, {Bucket: "b", Key: []byte("k")}} {
		if f := bad.Request(&req, version.RequestID{}); f == nil || f.Code != protocol.NotSupported {
			t.Errorf("op %d: %v", bad.Op, f)
		}
	}
}

func TestBucket(t *testing.T) {
	if _, retry, f := Bucket(nil, "b"); !retry || f.Code != protocol.Starting {
		t.Error(f)
	}
	ring := hashring.NewRing(&hashring.State{Version: 1, Buckets: map[string]hashring.Bucket{"e": {Name: "e", Mode: hashring.Eventual}, "s": {Name: "s", Mode: hashring.Strong}, "x": {Name: "x", Mode: "other"}}})
	for name, want := range map[string]protocol.Code{"e": protocol.OK, "s": protocol.OK, "x": protocol.NotSupported, "none": protocol.BucketNotFound} {
		_, retry, f := Bucket(ring, name)
		if (f == nil) != (want == protocol.OK) || f != nil && f.Code != want || retry != (want == protocol.BucketNotFound) {
			t.Errorf("%s: %v, retry %v", name, f, retry)
		}
	}
}

func TestLook(t *testing.T) {
	at := func(actor uint64, value string, expiry int64) version.Sibling {
		return version.Sibling{Dot: version.Dot{Actor: version.Actor(actor), Counter: 1}, HLC: version.HLC(actor), Value: []byte(value), Sum: protocol.Checksum([]byte(value)), ExpiryMS: expiry}
	}
	object := func(all ...version.Sibling) *version.Object {
		o := &version.Object{Siblings: all}
		for _, s := range all {
			o.Context = o.Context.With(s.Dot)
		}
		return o
	}
	one, two := object(at(1, "a", 0)), object(at(1, "a", 0), at(2, "b", 0))
	damaged := object(at(1, "a", 0))
	damaged.Siblings[0].Sum++
	brief := object(at(1, "a", 0), at(2, "b", 50))
	for _, c := range []struct {
		name   string
		o      *version.Object
		none   string
		newest bool
		status int
		shown  string
		code   protocol.Code
	}{
		{"one", one, "", false, 200, "a", protocol.OK},
		{"two", two, "", false, 0, "ba", protocol.Siblings},
		{"two, known", two, protocol.ETag(two.Hash()), false, 0, "ba", protocol.Siblings},
		{"newest, known", two, protocol.ETag(two.Hash()), true, 304, "", protocol.OK},
		{"newest", two, "", true, 200, "b", protocol.OK},
		{"known", one, protocol.ETag(one.Hash()), false, 304, "", protocol.OK},
		{"known among others", one, `"x", W/` + protocol.ETag(one.Hash()), false, 304, "", protocol.OK},
		{"not known", one, `"x"`, false, 200, "a", protocol.OK},
		{"one has run out", brief, protocol.ETag(brief.Hash()), false, 200, "a", protocol.OK},
		{"damaged", damaged, "", false, 0, "", protocol.Internal},
		{"nothing", nil, "", false, 0, "", protocol.KeyNotFound},
		{"run out", object(at(1, "a", 50)), "", false, 0, "", protocol.KeyNotFound},
	} {
		var scratch Scratch
		v, f := Present(&step.Reply{Object: c.o, Context: version.Context{Bucket: 1}}, 100, c.none, c.newest, &scratch)
		var shown strings.Builder
		if v.Value != nil {
			shown.Write(v.Value.Value)
		}
		if f != nil {
			for _, s := range f.Siblings {
				shown.Write(s.Value)
			}
			if lacks := f.Reply != nil && f.Reply.Context.IsZero(); lacks != f.Damaged {
				t.Errorf("%s: a context where nothing is shown, or none: %v", c.name, f)
			}
		}
		if v.Status != c.status || shown.String() != c.shown || (f == nil) != (c.code == protocol.OK) || f != nil && (f.Code != c.code || f.Damaged != (c.code == protocol.Internal)) {
			t.Errorf("%s: %d %q, %v", c.name, v.Status, shown.String(), f)
		}
	}
	if _, f := Present(&step.Reply{Code: protocol.ReadQuorumTimeout}, 0, "", false, &Scratch{}); f == nil || f.Code != protocol.ReadQuorumTimeout {
		t.Error(f)
	}
}
