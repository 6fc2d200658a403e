package httpapi

import (
	"fmt"
	"slices"
	"testing"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

const mixedBatch = `{"atomic":true,"operations":[
	{"op":"put","key":"{t}a","value":"AA==","if_none_match":"*"},
	{"op":"delete","key":"{t}b"},
	{"op":"check","key":"{t}c","if_match":"\"1.7.3\""},
	{"op":"get","key":"{t}d","if_match":"*"},
	{"op":"get","key":"{t}e"}]}`

func TestAtomicResults(t *testing.T) {
	for again, missing := range map[bool]string{false: "404  ", true: "409  "} {
		r := newStrongRig(t)
		r.b.answer(strongReply(&step.StrongReply{
			Version: strongVersion(9),
			Again:   again,
			Values:  []*strong.Value{3: held(4, "x").Strong.Value, 4: nil},
		}))
		var got []string
		for _, res := range decodeInto[protocol.BatchReply](t,
			r.want(200, "", "POST", "/v1/kv/s:batch", mixedBatch, "Idempotency-Key: 1600000000000-all")).Results {
			got = append(got, fmt.Sprintf("%d %s %s", res.Status, res.ETag, res.Value))
			if res.Problem != nil && res.Problem.Outcome != "" {
				t.Errorf("a get of an applied batch has the outcome %s", res.Problem.Outcome)
			}
		}
		if want := []string{`201 "1.7.9" `, `204 "1.7.9" `, "204  ", `200 "1.7.4" x`, missing}; !slices.Equal(got, want) {
			t.Errorf("again=%v: got the results %q, want %q", again, got, want)
		}
		sent := r.b.requests()
		if len(sent) != 1 || sent[0].StrongID.StampMS != 1600000000000 ||
			sent[0].Steps[2].If.IfMatch != strongVersion(3) || !sent[0].Steps[3].If.IfPresent {
			t.Errorf("unexpected request %+v", sent)
		}
	}
}

func TestInvalidAtomicOperations(t *testing.T) {
	r := newStrongRig(t)
	for _, op := range []string{`"op":"increment"`, `"op":"get","value":""`, `"op":"check"`,
		`"op":"delete","idempotency_key":"1700000000000-own"`, `"op":"get","if_match":"x"`} {
		a := r.want(400, "invalid_argument", "POST", "/v1/kv/s:batch",
			`{"atomic":true,"operations":[{"op":"delete","key":"{t}a"},{"key":"{t}b",`+op+`}]}`)
		if p := decodeInto[protocol.Problem](t, a); p.Operation == nil || *p.Operation != 1 || len(r.b.requests()) != 0 {
			t.Errorf("%s: unexpected body %s", op, a.body)
		}
	}
	r.want(422, "not_supported", "PATCH", "/v1/buckets/s", `{"tags":true}`)
}
