package httpapi

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/httpapi/internal/web"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
)

// later lists the codes that nothing can produce yet, with the issue that brings
// each. A code must be here or be produced below, never both.
var later = map[protocol.Code]string{
	protocol.Unauthenticated:     "security and tenancy: authentication",
	protocol.IdempotencyInFlight: "nothing: a repeat waits for the first one instead",
	protocol.RateLimited:         "limits: quotas per bucket",
}

// want is the row of the contract (API.md), written down again so that a slip in
// the table is seen.
var wantRows = map[string]struct {
	status    int
	outcome   protocol.Outcome
	retryable bool
}{
	"invalid_argument":         {400, protocol.NotApplied, false},
	"unknown_parameter":        {400, protocol.NotApplied, false},
	"context_invalid":          {400, protocol.NotApplied, false},
	"digest_mismatch":          {400, protocol.NotApplied, false},
	"unauthenticated":          {401, protocol.NotApplied, false},
	"permission_denied":        {403, protocol.NotApplied, false},
	"key_not_found":            {404, protocol.OutcomeNone, false},
	"bucket_not_found":         {404, protocol.NotApplied, false},
	"not_found":                {404, protocol.NotApplied, false},
	"method_not_allowed":       {405, protocol.NotApplied, false},
	"unsupported_media":        {415, protocol.NotApplied, false},
	"siblings":                 {409, protocol.OutcomeNone, false},
	"conflict":                 {409, protocol.NotApplied, false},
	"sibling_limit":            {409, protocol.NotApplied, false},
	"idempotency_in_flight":    {409, protocol.NotApplied, false},
	"idempotency_expired":      {409, protocol.Unknown, false},
	"precondition_failed":      {412, protocol.NotApplied, false},
	"value_too_large":          {413, protocol.NotApplied, false},
	"key_too_long":             {414, protocol.NotApplied, false},
	"not_owner":                {421, protocol.NotApplied, true},
	"conditional_needs_strong": {422, protocol.NotApplied, false},
	"atomic_needs_tag":         {422, protocol.NotApplied, false},
	"quorum_impossible":        {422, protocol.NotApplied, false},
	"idempotency_mismatch":     {422, protocol.NotApplied, false},
	"not_supported":            {422, protocol.NotApplied, false},
	"rate_limited":             {429, protocol.NotApplied, true},
	"hot_key_throttled":        {429, protocol.NotApplied, true},
	"overloaded":               {503, protocol.NotApplied, true},
	"draining":                 {503, protocol.NotApplied, true},
	"starting":                 {503, protocol.NotApplied, true},
	"quorum_unavailable":       {503, protocol.NotApplied, true},
	"primary_unavailable":      {503, protocol.NotApplied, true},
	"stale_replica":            {503, protocol.OutcomeNone, true},
	"read_quorum_timeout":      {504, protocol.OutcomeNone, true},
	"write_quorum_timeout":     {504, protocol.Unknown, true},
	"replica_failure":          {503, protocol.Unknown, true},
	"primary_changed":          {503, protocol.Unknown, true},
	"insufficient_storage":     {507, protocol.NotApplied, false},
	"internal":                 {500, protocol.Unknown, false},
	"limit_reached":            {409, protocol.NotApplied, false},
	"clock_skew":               {503, protocol.NotApplied, true},
}

func TestErrorTableIsTheContract(t *testing.T) {
	seen := map[string]bool{}
	for c := protocol.OK + 1; c < protocol.CodeCount; c++ {
		row := c.Info()
		want, ok := wantRows[row.Name]
		if !ok || seen[row.Name] || row.Title == "" {
			t.Errorf("row %d: %+v is not in the contract, or stands twice", c, row)
			continue
		}
		seen[row.Name] = true
		if row.Status != want.status || row.Outcome != want.outcome || row.Retryable != want.retryable {
			t.Errorf("%s: %d %v retryable=%v, want %+v", row.Name, row.Status, row.Outcome, row.Retryable, want)
		}
	}
	if len(seen) != len(wantRows) {
		t.Errorf("%d of %d codes", len(seen), len(wantRows))
	}
	c, err := loadContract()
	if err != nil {
		t.Fatal(err)
	}
	enum := c.doc.Components.Schemas["Problem"].Value.Properties["code"].Value.Enum
	for _, v := range enum {
		delete(seen, v.(string))
	}
	if len(enum) != len(wantRows) || len(seen) != 0 {
		t.Errorf("the API document has %d codes, lacks %v", len(enum), seen)
	}
}

// Every code that can happen is produced over HTTP.
func TestEveryCodeIsProduced(t *testing.T) {
	produced := map[protocol.Code]bool{}
	for c := protocol.OK + 1; c < protocol.CodeCount; c++ {
		if later[c] != "" {
			continue
		}
		build, ok := producers[c.Info().Name]
		if !ok {
			build = byCore(c)
		}
		if build == nil {
			t.Errorf("%s: neither produced here nor listed with the issue that brings it", c.Info().Name)
			continue
		}
		r := newRig(t)
		a := build(r)
		produced[c] = true
		checkProblem(t, c, a)
	}
	for c := range later {
		if produced[c] {
			t.Errorf("%s is produced: take it off the list of later codes", c.Info().Name)
		}
	}
	if len(produced)+len(later) != int(protocol.CodeCount)-1 {
		t.Errorf("%d produced, %d later, %d in all", len(produced), len(later), protocol.CodeCount-1)
	}
}

func checkProblem(t *testing.T, c protocol.Code, a *answer) {
	t.Helper()
	row := c.Info()
	p := a.problem(t)
	if a.StatusCode != row.Status || p.Status != row.Status || p.Code != row.Name || p.Retryable != row.Retryable || p.Title != row.Title {
		t.Errorf("%s: status %d, problem %+v", row.Name, a.StatusCode, p)
	}
	if p.Type != "urn:quorate:error:"+row.Name || p.Detail == "" ||
		p.Instance != "urn:quorate:request:"+a.Header.Get("Quorate-Request-Id") {
		t.Errorf("%s: unexpected problem %+v", row.Name, p)
	}
	if a.Header.Get("Content-Type") != web.TypeProblem || a.Header.Get("Quorate-Served-By") == "" {
		t.Errorf("%s: got the headers %v, want a problem's Content-Type and Quorate-Served-By", row.Name, a.Header)
	}
	if row.Status == 503 || row.Status == 429 {
		// The header only where a whole second or more is meant: clients sleep for it.
		after, _ := strconv.ParseInt(a.Header.Get("Retry-After"), 10, 64)
		if p.RetryAfterMS < 1 || p.RetryAfterMS >= 1000 && after != (p.RetryAfterMS+999)/1000 ||
			p.RetryAfterMS < 1000 && a.Header.Get("Retry-After") != "" {
			t.Errorf("%s: Retry-After %q, %d ms", row.Name, a.Header.Get("Retry-After"), p.RetryAfterMS)
		}
	}
	if a.Request == nil && p.Outcome == "" && row.Outcome == protocol.Unknown {
		t.Errorf("%s: a write without an outcome", row.Name)
	}
}

// producers make one real request for each code that this package finds itself.
var producers = map[string]func(*rig) *answer{
	"unknown_parameter":        func(r *rig) *answer { return r.do("GET", "/keys/k?rr=2", "") },
	"digest_mismatch":          func(r *rig) *answer { return r.do("PUT", "/keys/k", "x", "Content-Digest: sha-256=:AAAA:") },
	"permission_denied":        func(r *rig) *answer { return r.do("PUT", "/keys/k", "x", "Sec-Fetch-Site: cross-site") },
	"not_found":                func(r *rig) *answer { return r.do("GET", "/v2/kv", "") },
	"method_not_allowed":       func(r *rig) *answer { return r.do("POST", "/keys/k", "") },
	"unsupported_media":        func(r *rig) *answer { return r.do("PUT", "/keys/k", "x", "Content-Encoding: gzip") },
	"key_too_long":             func(r *rig) *answer { return r.do("GET", "/keys/"+strings.Repeat("k", 1025), "") },
	"conditional_needs_strong": func(r *rig) *answer { return r.do("PUT", "/keys/k", "x", "If-None-Match: *") },
	"siblings": func(r *rig) *answer {
		r.b.answer(okReply(object(sibling(1, 1, 1, "", "a"), sibling(2, 1, 2, "", "b"))))
		return r.do("GET", "/keys/k", "")
	},
	"limit_reached": func(r *rig) *answer {
		r.b.propose = &hashring.Refusal{Code: "too_many", Detail: "1024 buckets is the most"}
		return r.do("POST", "/v1/buckets", `{"name":"b"}`)
	},
	"conflict": func(r *rig) *answer {
		r.do("POST", "/v1/buckets", `{"name":"b","n":2}`)
		return r.do("POST", "/v1/buckets", `{"name":"b","n":3}`)
	},
}

// byCore scripts the shard's reply. It returns nil if no shard gives the code.
func byCore(c protocol.Code) func(*rig) *answer {
	if !c.FromShard() {
		return nil
	}
	return func(r *rig) *answer {
		method := http.MethodPut
		if c.Info().Outcome == protocol.OutcomeNone {
			method = http.MethodGet
		}
		r.b.answer(failure(c, method == http.MethodPut))
		a := r.do(method, "/keys/k", "")
		if len(r.b.requests()) != 1 {
			r.t.Errorf("%v: the backend was not asked", c)
		}
		return a
	}
}

func failure(k protocol.Code, write bool) *step.Reply {
	rep := &step.Reply{
		Code:        k,
		Detail:      "scripted",
		RingVersion: 60,
		Epoch:       3,
		Partition:   7,
		ServedBy:    testSID(2),
		Receipt:     protocol.Receipt{N: 3, Need: 2, Acks: 1, Owners: 1, Synced: 1},
		Failed: []quorum.Failure{
			{Store: testSID(3), Reason: quorum.ReasonTimeout},
			{Store: testSID(77), Reason: quorum.ReasonUnreachable},
		},
	}
	if write {
		rep.Outcome = k.Info().Outcome
	}
	if k == protocol.NotOwner {
		rep.Owners = []hashring.SID{testSID(3), testSID(1)}
	}
	return rep
}

func TestProblemMembers(t *testing.T) {
	r := newRig(t)
	rep := failure(protocol.WriteQuorumTimeout, true)
	rep.RetryAfter = 1500 * time.Millisecond
	r.b.answer(rep)
	p := r.want(504, "write_quorum_timeout", "PUT", "/keys/k", "v").problem(t)
	if p.Outcome != "unknown" || p.RingVersion != 60 || p.Epoch != 3 || *p.Partition != 7 || p.Detail != "scripted" {
		t.Errorf("unexpected problem %+v", p)
	}
	q := p.Quorum
	if q.N != 3 || q.Need != 2 || q.Acks != 1 || q.Owners != 1 || q.Fallbacks != 0 || len(q.Failed) != 2 ||
		q.Failed[0] != (protocol.ProblemReplica{Node: "n3", Reason: "timeout"}) ||
		q.Failed[1] != (protocol.ProblemReplica{Node: testSID(77).String(), Reason: "unreachable"}) {
		t.Errorf("unexpected quorum %+v", q)
	}
	rep = failure(protocol.QuorumUnavailable, true)
	rep.RetryAfter = 1500 * time.Millisecond
	r.b.answer(rep)
	a := r.want(503, "quorum_unavailable", "PUT", "/keys/k", "v")
	p = a.problem(t)
	if p.RetryAfterMS != 1500 || a.Header.Get("Retry-After") != "2" {
		t.Errorf("%d ms, header %s", p.RetryAfterMS, a.Header.Get("Retry-After"))
	}
	r.b.answer(failure(protocol.NotOwner, false))
	p = r.want(421, "not_owner", "GET", "/keys/k", "", "Quorate-Route: owner").problem(t)
	if fmt.Sprint(p.Owners) != "[n3 n1]" {
		t.Errorf("got the owners %v, want [n3 n1]", p.Owners)
	}
	// The outcome that the core reports overrides the table.
	rep = failure(protocol.ReplicaFailure, true)
	rep.Outcome = protocol.NotApplied
	r.b.answer(rep)
	p = r.want(503, "replica_failure", "PUT", "/keys/k", "v").problem(t)
	if p.Outcome != "not_applied" {
		t.Errorf("got the outcome %q, want not_applied", p.Outcome)
	}
	// A read that fails internally has no outcome.
	r.b.answer(failure(protocol.Internal, false))
	p = r.want(500, "internal", "GET", "/keys/k", "").problem(t)
	if p.Outcome != "" {
		t.Errorf("a failed read has the outcome %q, want none", p.Outcome)
	}
}
