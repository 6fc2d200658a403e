package httpapi

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/batch"
	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/gate/validate"
	"github.com/quoratedb/quorate/node/httpapi/internal/web"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

var (
	// batchBody fits 24 MiB of values as base64.
	batchBody = web.BodyRules{MaxBytes: 32 << 20, AllowNull: true}
	// multiGetBody fits the most keys, of the greatest length, with every byte escaped.
	multiGetBody = web.BodyRules{MaxBytes: 8 << 20, AllowNull: true}
)

// resultsBuffer joins small writes; net/http would send a chunk for every 2 KiB.
const resultsBuffer = 32 << 10

// batchCall is a :get or a :batch. It implements batch.Operations.
type batchCall struct {
	call   *web.Call
	gate   *gate.Gate
	bucket *hashring.Bucket
	ring   *hashring.Ring
	shared *step.Request // what the headers and the query say, for all operations; not validated

	ops     []protocol.BatchOperation
	results []protocol.BatchResult
}

func (s *Server) multiGet(c *web.Call) *render.Fault {
	c.SetWrite(false) // it is a POST only because the keys do not fit a URL
	b, fault := s.parseBatch(c, protocol.OpGet)
	if fault != nil {
		return fault
	}
	var body protocol.MultiGet
	if fault := c.DecodeBy(multiGetBody, &body); fault != nil {
		return fault
	}
	if fault := b.setOperations(getsOf(&body), "keys"); fault != nil {
		return fault
	}
	if body.Atomic {
		return b.runAtomic()
	}
	b.streamResults(s.newRun(b))
	return nil
}

// getsOf returns the keys as the operations of a batch.
func getsOf(body *protocol.MultiGet) []protocol.BatchOperation {
	ops := make([]protocol.BatchOperation, 0, len(body.Keys)+len(body.Keys64))
	for i := range body.Keys {
		ops = append(ops, protocol.BatchOperation{Op: "get", Key: &body.Keys[i]})
	}
	for _, key := range body.Keys64 {
		ops = append(ops, protocol.BatchOperation{Op: "get", Key64: key})
	}
	return ops
}

func (s *Server) batch(c *web.Call) *render.Fault {
	b, fault := s.parseBatch(c, protocol.OpPut)
	if fault != nil {
		return fault
	}
	var body protocol.Batch
	if fault := c.DecodeBy(batchBody, &body); fault != nil {
		return fault
	}
	if fault := b.setOperations(body.Operations, "operations"); fault != nil {
		return fault
	}
	if body.Atomic {
		return b.runAtomic()
	}
	run := s.newRun(b)
	run.OrderByKey(func(i int) []byte {
		key, _ := keyOf(&b.ops[i]) // Request reports the fault
		return key
	})
	run.NextPart(c.Context())
	return c.JSON(http.StatusOK, protocol.BatchReply{Results: b.results})
}

// parseBatch reads all but the body, and finds the bucket. op says whether the batch reads or writes.
func (s *Server) parseBatch(c *web.Call, op protocol.Op) (*batchCall, *render.Fault) {
	name, _ := web.SplitAction(c.Var("bucket"))
	shared, fault := parseForManyKeys(c, op, name)
	if fault != nil {
		return nil, fault
	}
	if c.HasHeader(web.HeaderContext) || c.HasHeader(web.HeaderReadAfter) {
		return nil, invalid("a causal token applies to one key, not to a batch")
	}
	if c.HasHeader(web.HeaderIfNoneMatch) {
		return nil, invalid("If-None-Match applies to one key, not to a batch")
	}
	if fault := parseParameters(c, shared); fault != nil {
		return nil, fault
	}
	bucket, ring, fault := c.FindSince(shared.Bucket, shared.RingVersion)
	if fault != nil {
		return nil, fault
	}
	if c.Strong() {
		if shared.IfMatch != "" {
			return nil, invalid("If-Match applies to one key, not to a batch; use if_match on each operation")
		}
		if fault := refuseVoidParameters(c, shared); fault != nil {
			return nil, fault
		}
	}
	trial := *shared // a parameter that every operation would refuse fails the whole batch
	if fault := validate.ForBucket(&trial, bucket, ring); fault != nil {
		return nil, fault
	}
	c.ID() // the operations use it concurrently
	return &batchCall{call: c, gate: s.gate, bucket: bucket, ring: ring, shared: shared}, nil
}

// setOperations takes the operations of the body. what names them in an error.
func (b *batchCall) setOperations(ops []protocol.BatchOperation, what string) *render.Fault {
	if len(ops) == 0 || len(ops) > validate.MaxBatch {
		return invalid(fmt.Sprintf("a batch must have 1 to %d %s; this one has %d", validate.MaxBatch, what, len(ops)))
	}
	b.call.Visit.Charge(len(ops)-1, 0) // each key counts as a request, and the call itself was one
	b.ops = ops
	b.results = make([]protocol.BatchResult, len(ops))
	for i := range ops {
		b.clearResult(i)
	}
	return nil
}

func (s *Server) newRun(b *batchCall) *batch.Run {
	return batch.New(batch.Config{
		Visit:     &b.call.Visit,
		Now:       s.gate.Now,
		RoundTrip: s.opts.RoundTrip(),
		Count:     len(b.ops),
		Reads:     !b.shared.Op.Writes(),
		Started:   b.call.Started(),
		Timeout:   b.shared.Timeout,
	}, b)
}

// streamResults reads the keys and sends the response in parts.
func (b *batchCall) streamResults(run *batch.Run) {
	answer := &b.call.Answer
	answer.Open()
	for {
		part := run.NextPart(b.call.Context())
		began := b.gate.Now()
		delivered := answer.Deliver(part.ValueBytes, func() error { return b.writePart(part) })
		if !delivered || run.Done() {
			return
		}
		refusal := answer.Resume()
		run.Resume(b.gate.Now().Sub(began), refusal)
	}
}

// writePart writes a part of a protocol.BatchReply.
func (b *batchCall) writePart(part batch.Part) error {
	answer := &b.call.Answer
	out := bufio.NewWriterSize(answer, resultsBuffer) // it keeps its first error for Flush
	if part.From == 0 {
		answer.Begin(web.TypeJSON)
		_, _ = out.WriteString(`{"results":[`)
	}
	encoder := json.NewEncoder(out)
	for i := part.From; i < part.To; i++ {
		if i > 0 {
			_ = out.WriteByte(',')
		}
		if err := encoder.Encode(&b.results[i]); err != nil {
			return err
		}
		b.clearResult(i) // frees the value
	}
	if part.To == len(b.results) {
		_, _ = out.WriteString("]}\n")
		return out.Flush()
	}
	if err := out.Flush(); err != nil {
		return err
	}
	return answer.Flush()
}
