// Package listing walks a bucket page by page for one client's request, and makes the cursor from which its next
// request continues. It knows no syntax.
//
// The node keeps nothing between requests. A cursor has the last key seen, and whether a page so far has lacked a
// partition, so that the last page can say whether the whole listing was complete.
package listing

import (
	"bytes"
	"context"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

const (
	// NoLimit, as a limit, asks for the rest of the bucket.
	NoLimit = -1
	// rowsWithValues is how many rows with values are requested at a time. Each request reads every partition, so pages
	// should be large. The shard shortens a page of large values.
	rowsWithValues = 128
)

// Listing is a walk in progress. It is for one goroutine.
type Listing struct {
	visit  *gate.Visit
	bucket *hashring.Bucket
	req    step.Request // List.After is the last key seen
	wanted int          // entries, or NoLimit

	atEnd         bool
	paused        bool // the last page has stopped among dead keys
	partial       bool // a page of this walk has lacked a partition
	partialBefore bool // so has one before its cursor
	nowMS         int64
}

// New returns a walk that continues at a cursor, which may be zero. req is a permitted OpList, and limit the most
// entries to return.
func New(visit *gate.Visit, bucket *hashring.Bucket, req *step.Request, from Cursor, limit int) *Listing {
	l := &Listing{visit: visit, bucket: bucket, req: *req, wanted: limit, partialBefore: from.Partial}
	l.req.List.After = from.Last
	return l
}

// Page is some entries, in the listing's order.
type Page struct {
	Entries    []protocol.ListEntry
	ValueBytes int
}

// Next returns the next page, which may be empty. It must not be called once the walk is Done.
func (l *Listing) Next(ctx context.Context) (Page, *render.Fault) {
	req := l.req // a copy, because the shard keeps the request
	req.ID = gate.RandomID()
	req.List.Limit = l.pageSize()
	rep := l.visit.Do(ctx, &req)
	if fault := render.FromReply(rep); fault != nil {
		return Page{}, fault
	}
	if rep.List == nil {
		return Page{}, render.Refuse(protocol.Internal, "the listing returned no page")
	}
	l.partial = l.partial || !rep.List.Complete
	l.req.List.After = rep.List.Next
	l.atEnd = rep.List.Next == nil
	l.paused = !l.atEnd && !endsWithRow(rep.List)
	l.nowMS = rep.AtMS

	page := Page{Entries: make([]protocol.ListEntry, 0, len(rep.List.Rows))}
	for i := range rep.List.Rows {
		entry, fault := render.Entry(l.bucket, &rep.List.Rows[i], req.List.Values, rep.AtMS)
		if fault != nil {
			return Page{}, fault
		}
		if entry != nil {
			page.Entries = append(page.Entries, *entry)
			page.ValueBytes += render.ValueBytes(entry.Value, entry.Values)
		}
	}
	if l.wanted != NoLimit {
		l.wanted = max(0, l.wanted-len(page.Entries))
	}
	return page, nil
}

func endsWithRow(page *step.ListPage) bool {
	return len(page.Rows) > 0 && bytes.Equal(page.Rows[len(page.Rows)-1].Key, page.Next)
}

func (l *Listing) pageSize() int {
	size := protocol.MaxListLimit
	if l.req.List.Values {
		size = rowsWithValues
	}
	if l.wanted == NoLimit {
		return size
	}
	return min(size, l.wanted)
}

// Done reports whether the walk has reached its limit or the end of the listing.
func (l *Listing) Done() bool { return l.atEnd || l.wanted == 0 }

// Paused reports whether the last page has stopped among deleted or expired keys. The walk may go on, but any number of
// such pages may follow, so a caller that owes its client an answer gives it now.
func (l *Listing) Paused() bool { return l.paused }

// NowMS returns the cluster time by which the last page has omitted expired values, in Unix milliseconds.
func (l *Listing) NowMS() int64 { return l.nowMS }

// Status says where the walk stands after its last page.
func (l *Listing) Status() protocol.ListStatus {
	status := protocol.ListStatus{Partial: l.partial}
	missedKeys := l.partial || l.partialBefore
	if l.atEnd {
		status.Complete = new(!missedKeys)
	} else {
		status.Cursor = Cursor{Last: l.req.List.After, Partial: missedKeys}.Text(l.bucket.ID, &l.req.List)
	}
	return status
}
