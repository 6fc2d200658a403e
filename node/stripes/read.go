package stripes

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// read completes the read of a head. The shards' replies may be shared, so it changes only copies.
func (c *Counters) read(ctx context.Context, req *step.Request, head *step.Reply) *step.Reply {
	call := c.begin(ctx, req)
	row, failed := call.sum(rowOf(req, head))
	if failed != nil {
		return failed
	}
	rep := *head
	rep.Receipt.AgeMS = max(rep.Receipt.AgeMS, call.ageMS)
	rep.Object = row.Object
	if head.Strong != nil {
		summed := *head.Strong
		summed.Value = row.Strong
		summed.Version = row.Strong.Version
		rep.Strong = &summed
	}
	return &rep
}

// sumRows completes a listing with values. It ends the page early when half of its time has passed.
func (c *Counters) sumRows(ctx context.Context, req *step.Request, listed *step.Reply) *step.Reply {
	page := *listed.List
	page.Rows = slices.Clone(page.Rows)
	rep := *listed
	rep.List = &page
	call := c.begin(ctx, req)
	half := time.Until(call.deadline) / 2
	for i, row := range page.Rows {
		if row.Stripes() == 0 {
			continue
		}
		if i > 0 && time.Until(call.deadline) <= half {
			page.Next = page.Rows[i-1].Key
			page.Rows = page.Rows[:i]
			break
		}
		call.req = &step.Request{Request: protocol.Request{Op: protocol.OpGet, Bucket: req.Bucket, Key: row.Key}}
		summed, failed := call.sum(row)
		if failed != nil {
			return failed
		}
		page.Rows[i] = summed
	}
	return &rep
}

// sum returns a head as if it held the whole counter, or a reply that says why it cannot. The version of
// the result is derived from the sum, so that an ETag changes when the value does.
func (c *call) sum(head step.ListRow) (step.ListRow, *step.Reply) {
	all, failed := c.askAll(head.Stripes(), func(*step.Request, uint8) {})
	if failed != nil {
		return head, failure(failed, protocol.OutcomeNone)
	}
	sum := valueOf(head)
	for _, rep := range all {
		part := valueOf(rowOf(c.req, rep))
		sum = sum.Add(part.Low)
		sum.Wraps += part.Wraps
		c.ageMS = max(c.ageMS, rep.Receipt.AgeMS)
	}
	if !sum.Fits() {
		return head, &step.Reply{Code: protocol.Conflict, Detail: "the sum of the counter's stripes exceeds 64 bits"}
	}
	if v := head.Strong; v != nil {
		tag := strong.Version{Incarnation: v.Version.Incarnation, Epoch: 1, Index: uint64(sum.Low) ^ 1<<63}
		head.Strong = &strong.Value{Version: tag, Counter: true, Stripes: v.Stripes, Data: strconv.AppendInt(nil, sum.Low, 10)}
		return head, nil
	}
	dot := version.Dot{Actor: version.Actor(sum.Low), Counter: 1}
	values := slices.DeleteFunc(slices.Clone(head.Object.Siblings), func(s version.Sibling) bool { return s.Counter != nil })
	whole := version.Sibling{Dot: dot, HLC: head.Object.MaxHLC(), Counter: new(version.Counter).Add(dot, sum.Low, head.Stripes())}
	head.Object = &version.Object{Siblings: append(values, whole)}
	return head, nil
}

// valueOf returns the value of one key's counter, or 0 if it has none.
func valueOf(row step.ListRow) version.Sum {
	if v := row.Strong; v.Live() && v.Counter {
		n, _ := strconv.ParseInt(string(v.Data), 10, 64) // the primary has formatted it
		return version.Sum{Low: n}
	}
	return row.Object.Counter().Sum()
}
