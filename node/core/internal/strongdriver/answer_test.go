package strongdriver

import (
	"strings"
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kerneltest"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// Every replica code and outcome maps to the right API reply, for writes and for reads.
func TestStrongVerdicts(t *testing.T) {
	state := kerneltest.State("abc")
	state.Partitions[0].Strong = &hashring.StrongConfig{Epoch: 5, Sets: [][]hashring.SID{state.Partitions[0].Replicas}}
	c := New(kerneltest.New("a", state).Kernel)
	sp := &partition{c: c}
	held := &strong.Value{Version: strong.Version{Incarnation: 1, Epoch: 6, Index: 9}, Data: []byte("v")}
	for _, k := range []struct {
		code    strong.Code
		outcome strong.Outcome
		write   string
		read    string // "": never an answer to a read
	}{
		{strong.Done, strong.OK, "applied", "v"},
		{strong.PreconditionFailed, strong.No, "precondition_failed not_applied", ""},
		{strong.NotCounter, strong.No, "conflict not_applied", ""},
		{strong.CounterRange, strong.No, "conflict not_applied", ""},
		{strong.IDMismatch, strong.No, "idempotency_mismatch not_applied", ""},
		{strong.IDStamp, strong.No, "invalid_argument not_applied", ""},
		{strong.IDExpired, strong.Unknown, "idempotency_expired unknown", ""},
		{strong.Contention, strong.No, "hot_key_throttled not_applied", ""},
		{strong.Overloaded, strong.No, "overloaded not_applied", "overloaded"},
		{strong.Timeout, strong.Unknown, "write_quorum_timeout unknown", ""},
		{strong.Timeout, strong.No, "primary_unavailable not_applied", "read_quorum_timeout"},
		{strong.PrimaryChanged, strong.Unknown, "primary_changed unknown", ""},
		{strong.PrimaryChanged, strong.No, "primary_unavailable not_applied", "primary_changed"},
		{strong.NotPrimary, strong.No, "primary_unavailable not_applied", "primary_unavailable"},
		{strong.Corrupt, strong.No, "primary_unavailable not_applied", "primary_unavailable"},
		{strong.Redirect, strong.No, "primary_unavailable not_applied", "primary_unavailable"},
	} {
		reply := &strong.Reply{Code: k.code, Outcome: k.outcome, Epoch: 6, Members: 3, Acks: 2, Value: held, Version: held.Version}
		write := &clientOp{c: c, req: &step.Request{Request: protocol.Request{Op: protocol.OpPut}}, sp: sp, level: protocol.LevelLeader}
		r := write.outcome(reply)
		if got := show(r); got != k.write {
			t.Errorf("a write with %v: got %q, want %q", k.code, got, k.write)
		}
		if tells := r.Strong != nil; tells != (k.code == strong.Done || k.code == strong.PreconditionFailed) ||
			tells && r.Strong.Version != held.Version {
			t.Errorf("%v: got %+v, want the version exactly if the write is done or its condition failed", k.code, r.Strong)
		}
		if retry := r.RetryAfter != 0; retry != (r.Code == protocol.Overloaded || r.Code == protocol.HotKeyThrottled ||
			r.Code == protocol.PrimaryUnavailable) {
			t.Errorf("%v: Retry-After is %v, want one exactly if a retry can help", k.code, r.RetryAfter)
		}
		if k.read != "" {
			read := &clientOp{c: c, req: &step.Request{Request: protocol.Request{Op: protocol.OpGet}}, sp: sp, level: protocol.LevelLeader}
			if got := show(read.outcome(reply)); got != k.read {
				t.Errorf("a read with %v: got %q, want %q", k.code, got, k.read)
			}
		}
	}
	for code := range strong.CodeCount {
		if code != strong.Done && verdicts[code].detail == "" {
			t.Errorf("%v has no detail", code)
		}
	}
}

// show formats the value that was read, the outcome of a write, or the error.
func show(r *step.Reply) string {
	switch {
	case r.Code != protocol.OK:
		return strings.TrimSpace(r.Code.String() + " " + r.Outcome.String())
	case r.Outcome != protocol.OutcomeNone:
		return r.Outcome.String()
	}
	return string(r.Strong.Value.Data)
}
