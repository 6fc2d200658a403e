package render

import (
	"strings"
	"testing"
	"time"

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
		{FromReply(&step.Reply{
			Code:       protocol.ReplicaFailure,
			Outcome:    protocol.Unknown,
			RetryAfter: 3 * time.Second,
		}), true, protocol.Unknown, 3 * time.Second},
		{FromReply(&step.Reply{
			Code:       protocol.QuorumUnavailable,
			RetryAfter: time.Nanosecond,
		}), true, protocol.NotApplied, time.Millisecond},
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

func TestLook(t *testing.T) {
	at := func(actor uint64, value string, expiry int64) version.Sibling {
		return version.Sibling{
			Dot:      version.Dot{Actor: version.Actor(actor), Counter: 1},
			HLC:      version.HLC(actor),
			Value:    []byte(value),
			Sum:      protocol.Checksum([]byte(value)),
			ExpiryMS: expiry,
		}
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
		if v.Status != c.status || shown.String() != c.shown || (f == nil) != (c.code == protocol.OK) ||
			f != nil && (f.Code != c.code || f.Damaged != (c.code == protocol.Internal)) {
			t.Errorf("%s: got %d %q, fault %v; want %d %q, code %v, damaged only if internal",
				c.name, v.Status, shown.String(), f, c.status, c.shown, c.code)
		}
	}
	if _, f := Present(&step.Reply{Code: protocol.ReadQuorumTimeout}, 0, "", false,
		&Scratch{}); f == nil || f.Code != protocol.ReadQuorumTimeout {
		t.Errorf("got the fault %v, want ReadQuorumTimeout", f)
	}
}
