package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
)

// changeEvent is the data of a put or delete event.
type changeEvent struct {
	listRow
	ETag      string `json:"etag,omitempty"` // a delete in an eventual bucket has none
	Partition uint32 `json:"partition"`
	Index     uint64 `json:"index,omitempty"` // strong buckets: in the partition's log; absent for an initial key
}

// progressEvent is the data of a progress or synced event.
type progressEvent struct {
	Unavailable int `json:"unavailable"` // partitions whose changes are held up
}

// eventBuffer collects server-sent events.
type eventBuffer struct{ bytes.Buffer }

// add appends an event. id is nil if the event leaves the client's last event id as it is.
func (b *eventBuffer) add(name string, id *string, data any) {
	b.WriteString("event: " + name + "\n")
	if id != nil {
		b.WriteString("id: " + *id + "\n")
	}
	b.WriteString("data: ")
	_ = json.NewEncoder(b).Encode(data) // these types always encode, as one line
	b.WriteByte('\n')
}

// write writes the events for ch. If it returns a fault, the watcher's positions still match what was written.
func (w *watcher) write(ch *step.Changes) (gone bool, f *render.Fault) {
	var b eventBuffer
	if ch.Reset {
		w.req.From, w.open, w.synced, w.cursor = nil, false, false, ""
		w.c.a.metrics.watchResets.Inc()
		b.add("reset", new(string), struct{}{})
	}
	w.req.History = ch.History
	progress := progressEvent{ch.Unavailable}
	for i := 0; i < len(ch.Updates) && f == nil; i++ {
		u := &ch.Updates[i]
		if len(u.Rows) > 0 && !w.open { // a client that has an event must have a cursor too
			w.open = true
			w.progress(&b, "progress", progress)
		}
		f = w.update(&b, u)
	}
	switch {
	case f != nil:
	case ch.Synced && !w.synced:
		w.open, w.synced = true, true
		w.progress(&b, "synced", progress)
	case ch.Open && !w.open, ch.Open && w.held != (ch.Unavailable > 0), w.cursorDue() <= 0:
		w.open = w.open || ch.Open
		w.progress(&b, "progress", progress)
	}
	return !w.send(&b), f
}

// update appends the events of one partition, all or none, and advances its position.
func (w *watcher) update(b *eventBuffer, u *step.Update) (f *render.Fault) {
	before := b.Len()
	for i := 0; i < len(u.Rows) && f == nil; i++ {
		f = w.change(b, u.Partition, &u.Rows[i])
	}
	if f == nil {
		f = w.c.chargeAnswer(b.Len() - before)
	}
	if f != nil {
		b.Truncate(before)
		return f
	}
	if w.req.From == nil {
		w.req.From = make([]step.Position, len(w.c.a.b.Ring().Partitions))
	}
	w.req.From[u.Partition], w.unsent = u.To, w.unsent+b.Len()-before
	w.c.a.metrics.watchEvents.Add(float64(len(u.Rows)))
	return nil
}

// change appends the event for one key. A put shows what a list would.
func (w *watcher) change(b *eventBuffer, partition uint32, r *step.Row) *render.Fault {
	l := lister{bucket: w.bucket, req: step.Request{List: step.ListRequest{Values: w.req.Values}}}
	row, live, f := l.row(&step.ListRow{Key: r.Key, Object: r.Object, Strong: r.Strong}, w.nowMS)
	if f != nil {
		return f
	}
	name, e := "put", changeEvent{listRow: row, ETag: row.ETag, Partition: partition, Index: r.Gen}
	if !live {
		name = "delete"
		if e.Key, e.Key64 = keyJSON(r.Key); r.Strong != nil {
			e.ETag = render.VersionETag(r.Strong.Version)
		}
	}
	if live {
		e.ExpiresMS = expiryOf(r, w.nowMS)
	}
	if e.Stripes != 0 { // most of its sum is in other keys
		e.Value = nil
	}
	b.add(name, nil, e)
	return nil
}

// expiryOf returns when a live key's last value expires, in Unix milliseconds, or 0 if it never does.
func expiryOf(r *step.Row, nowMS int64) int64 {
	last := r.Strong.Expiry()
	for _, s := range r.Object.Live(nowMS) {
		if s.ExpiryMS == 0 {
			return 0
		}
		last = max(last, s.ExpiryMS)
	}
	return last
}

// progress appends an event that has the current cursor as its id, unless the client has that one already.
func (w *watcher) progress(b *eventBuffer, name string, data any) {
	var id *string
	if w.open {
		cursor := watchCursor{clusterTag(w.c.a.b.Ring().Cluster), w.bucket.ID, w.req.From, w.req.History}.text(w.bucket.Name, w.req.Prefix)
		if cursor != w.cursor || name != "progress" {
			w.cursor, id = cursor, &cursor
		}
	}
	if p, ok := data.(progressEvent); ok {
		w.held = p.Unavailable > 0
		w.countUse()
	}
	w.unsent, w.sentAt = 0, w.c.a.Now()
	b.add(name, id, data)
}

// countUse shows in the metrics that the watch's token is still in use, so that nobody revokes it for being idle.
func (w *watcher) countUse() {
	if w.c.who != nil {
		w.c.who.CountUse()
	}
}

// end writes the last event of a stream, which says why it ends and where.
func (w *watcher) end(f *render.Fault) {
	var b eventBuffer
	w.c.code = f.Code
	w.progress(&b, "end", w.c.problem(f))
	w.send(&b)
}

// send writes events. It returns false if the client is gone or reads too slowly.
func (w *watcher) send(b *eventBuffer) (ok bool) {
	if b.Len() == 0 {
		return true
	}
	w.c.deliver(b.Len()/2, func() {
		stream := http.NewResponseController(w.c.w)
		defer context.AfterFunc(w.c.a.stopping, func() { _ = stream.SetWriteDeadline(time.Now().Add(stopGrace)) })()
		_, err := w.c.Write(b.Bytes())
		ok = err == nil && stream.Flush() == nil
	})
	return ok
}
