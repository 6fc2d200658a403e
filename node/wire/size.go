package wire

import (
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// messageOverhead is a generous size of a message's header and fixed fields.
const messageOverhead = 64

// SizeHint estimates the encoded size of m in bytes; the result is never less than its payload. It lets a
// sender choose a connection before encoding.
func SizeHint(m step.Message) int { return messageOverhead + bodySize(m) }

func bodySize(m step.Message) int {
	switch m := m.(type) {
	case *step.Write:
		return len(m.Key) + m.Object.Size()
	case *step.Hint:
		return len(m.Key) + m.Object.Size()
	case *step.Read:
		return len(m.Key)
	case *step.ReadReply:
		return m.Object.Size()
	case *step.Forward:
		return requestSize(m.Request)
	case *step.Forwarded:
		return replySize(m.Reply)
	case *step.Scan:
		return len(m.Prefix) + len(m.Start) + len(m.After) + len(m.End)
	case *step.ScanReply:
		return len(m.Last) + rowsSize(m.Rows)
	case *step.HintPull:
		return len(m.Cursor)
	case *step.HintPage:
		return rowsSize(m.Rows)
	case *step.HintDone:
		return rowsSize(m.Rows)
	case *step.Exchange:
		return 20 + int(m.Body.Size())
	case *step.Copy:
		return len(m.Body.At) + len(m.Body.Batch.Next) + rowsSize(m.Body.Batch.Rows)
	case *step.Replay:
		return 28 + rowsSize(m.Keys)
	case *step.ReplayReply:
		return 32 + rowsSize(m.Rows)
	case *step.RoundAsk:
		return roundSize(m.Round)
	case *step.RoundAnswer:
		return roundSize(m.Round)
	case *step.StrongParcel:
		return strongSize(m.Messages)
	case *step.Beats:
		return strongSize(m.Messages)
	case *step.SliceRead:
		return scanSize(m.Scan)
	case *step.SliceReply:
		return sliceSize(m.Slice)
	case *step.RestoreRows:
		return rowsSize(m.Batch.Rows)
	case *step.RestoreReply:
		return len(m.Detail)
	case *step.WriteRows:
		return rowsSize(m.Rows)
	case *step.Poll:
		return len(m.Prefix) + positionSize(m.Position)
	case *step.PollReply:
		return rowsSize(m.Rows) + positionSize(m.Position)
	}
	return 0
}

func requestSize(q *step.Request) (n int) {
	n += 128 + len(q.Bucket) + len(q.Key) + len(q.Value) + len(q.ContentType) + vectorSize(q.Context.Seen) + vectorSize(q.After.Seen) +
		len(q.List.Prefix) + len(q.List.Start) + len(q.List.After) + 30*len(q.If.Or) + q.Context.Counter.Size() + q.After.Counter.Size()
	n += q.Earlier.Size()
	for i := range q.Steps {
		n += messageOverhead + requestSize(&q.Steps[i])
	}
	if q.Restore != nil {
		n += 16 + q.Restore.Values.Size()
	}
	return n
}

func replySize(r *step.Reply) (n int) {
	if r == nil {
		return 0
	}
	n += 128 + len(r.Detail) + r.Object.Size() + vectorSize(r.Context.Seen) + 17*len(r.Failed) + 16*len(r.Owners) + r.Context.Counter.Size()
	for i := range r.Inspect {
		n += 56 + vectorSize(version.Vector(r.Inspect[i].Dots))
	}
	if r.Strong != nil {
		n += 64 + r.Strong.Value.Size()
		for _, v := range r.Strong.Values {
			n += 1 + v.Size()
		}
	}
	if r.List != nil {
		n += 16 + len(r.List.Next)
		for i := range r.List.Rows {
			n += 16 + len(r.List.Rows[i].Key) + r.List.Rows[i].Object.Size() + r.List.Rows[i].Strong.Size()
		}
	}
	return n
}

func strongSize(messages []*strong.Message) (n int) {
	for _, m := range messages {
		n += m.Size()
	}
	return n
}

// positionBytes is a generous size of a cut or a bookmark.
const positionBytes = 80

func scanSize(q *step.ScanRequest) int {
	n := positionBytes*(1+len(q.Bookmarks)) + len(q.After) + 8*len(q.Known)
	for _, key := range q.Keys {
		n += 2 + len(key)
	}
	return n
}

func sliceSize(s *step.Slice) int {
	if s == nil {
		return 0
	}
	return positionBytes*(1+len(s.Bookmarks)) + len(s.End) + 2*len(s.Missing) + rowsSize(s.Rows) + rowsSize(s.Log)
}

func positionSize(p *step.Position) int {
	if p == nil {
		return 0
	}
	return 96 + len(p.After) + 40*len(p.Spares)
}

func roundSize(w *step.RoundMessage) int {
	if w.Report != nil {
		return 64 + vectorSize(w.Report.Cut)
	}
	return 64 + vectorSize(w.Confirmation.Seen)
}

func vectorSize(v version.Vector) int { return 8 + 18*len(v) }
