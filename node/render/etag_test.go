package render

import (
	"math"
	"slices"
	"testing"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

func TestVersionETags(t *testing.T) {
	for _, v := range []strong.Version{{Incarnation: 1, Epoch: 2, Index: 3}, {Incarnation: 1}, {Index: math.MaxUint64}} {
		tag := VersionETag(v)
		if want := `"` + v.String() + `"`; tag != want {
			t.Errorf("%s, want %s", tag, want)
		}
		if got, ok := ParseVersionETag(tag); !ok || got != v {
			t.Errorf("parsing %s: got %v, %v; want %v, true", tag, got, ok, v)
		}
	}
	for _, bad := range []string{"", `"`, `""`, `1.2.3`, `"1.2"`, `"1.2.3.4"`, `"1.2.x"`, `"+1.2.3"`, `"1.02.3"`, `"0.0.0"`, `W/"1.2.3"`,
		`"18446744073709551616.1.1"`, `"18446744073709551615.18446744073709551615.18446744073709551615"`} {
		if v, ok := ParseVersionETag(bad); ok {
			t.Errorf("%s is taken as %v", bad, v)
		}
	}
	if VersionETag(strong.Version{}) != "" {
		t.Error("no version has an ETag")
	}
}

// Any header value either becomes a condition or is refused. It is never silently dropped.
func FuzzCondition(f *testing.F) {
	for _, list := range []string{"*", `"1.2.3"`, `W/"1.2.3", "4.5.6"`, `"a,b" , `, `,"1.2.3"`, `"`, ` * `, `"1.2.3",,"1.2.3"`} {
		f.Add(list, "")
		f.Add("", list)
	}
	f.Fuzz(func(t *testing.T, match, none string) {
		c, fault := Condition(match, none)
		if fault != nil || match == "" && none == "" {
			return
		}
		if c.IfMatch.IsZero() && !c.IfPresent && !c.IfNoneMatch && (len(trimmed(match)) > 0 || len(trimmed(none)) > 0) {
			t.Errorf("%q %q: no condition", match, none)
		}
		if c.IfNoneMatch && (c.IfPresent || !c.IfMatch.IsZero()) || c.IfPresent && !c.IfMatch.IsZero() || len(c.Or) >= strong.MaxMatches {
			t.Errorf("If-Match %q, If-None-Match %q: the condition %+v is of more than one kind or has too many versions", match, none, c)
		}
		for _, v := range append(slices.Clone(c.Or), c.IfMatch) {
			if got, ok := ParseVersionETag(VersionETag(v)); !v.IsZero() && v != unmatchable && (!ok || got != v) {
				t.Errorf("If-Match %q: the version %v does not survive printing and parsing", match, v)
			}
		}
	})
}

func trimmed(list string) (out []byte) {
	for i := range len(list) {
		if c := list[i]; c != ' ' && c != '\t' && c != ',' {
			out = append(out, c)
		}
	}
	return out
}

func TestLookStrong(t *testing.T) {
	v := &strong.Value{Version: strong.Version{Incarnation: 1, Epoch: 2, Index: 3}, Data: []byte("x"), Sum: protocol.Checksum([]byte("x"))}
	damaged := *v
	damaged.Sum++
	for _, c := range []struct {
		name        string
		value       *strong.Value
		match, none string
		status      int
		code        protocol.Code
	}{
		{"held", v, "", "", 200, protocol.OK},
		{"known", v, "", `"1.2.3"`, 304, protocol.OK},
		{"known, and as asked", v, `"1.2.3"`, `"1.2.3"`, 304, protocol.OK},
		{"another one", v, "", `"1.2.4"`, 200, protocol.OK},
		{"as asked", v, `"1.2.3"`, "", 200, protocol.OK},
		{"not as asked", v, `"1.2.4"`, "", 0, protocol.PreconditionFailed},
		{"malformed", v, `1.2.4`, "", 0, protocol.InvalidArgument},
		{"damaged", &damaged, "", "", 0, protocol.Internal},
		{"absent", nil, "", "", 0, protocol.KeyNotFound},
		{"deleted", &strong.Value{Tombstone: true}, "", "*", 0, protocol.KeyNotFound},
		{"absent, and asked for", nil, "*", "", 0, protocol.PreconditionFailed},
	} {
		got, f := PresentStrong(&step.Reply{Strong: &step.StrongReply{Value: c.value}}, c.match, c.none)
		if (f == nil) != (c.code == protocol.OK) || f != nil && f.Code != c.code ||
			f == nil && (got.Status != c.status || got.Version != v.Version || (got.Value == nil) != (c.status == 304)) {
			t.Errorf("%s: got %+v, fault %v; want status %d, code %v, the value's version, and the value unless 304",
				c.name, got, f, c.status, c.code)
		}
	}
	if _, f := PresentStrong(&step.Reply{Code: protocol.ReadQuorumTimeout}, "", ""); f == nil || f.Code != protocol.ReadQuorumTimeout {
		t.Errorf("got the fault %v, want ReadQuorumTimeout", f)
	}
	if _, f := PresentStrong(&step.Reply{}, "", ""); f == nil || f.Code != protocol.KeyNotFound {
		t.Errorf("got the fault %v, want KeyNotFound", f)
	}
}
