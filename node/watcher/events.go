package watcher

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// Event is one message to the client.
type Event struct {
	Name   string  // put, delete, progress, synced, reset or end
	Cursor *string // nil leaves the client's cursor as it is, and "" voids it
	Data   any     // a JSON document
}

// Stream is a port's side of a watch.
type Stream interface {
	// Add queues a small event.
	Add(Event)
	// AddAll queues events and returns their encoded size in bytes. If they do not fit the node's memory, it queues none.
	AddAll([]Event) (int, *render.Fault)
	// Send writes the queued events and frees them. It returns false if the client is gone or reads too slowly.
	Send() bool
	// Owed charges what has been sent to the caller's token, and returns how long the stream must now pause.
	Owed() time.Duration
	// EndsWith notes why the stream ends, and returns the document that says so.
	EndsWith(*render.Fault) *protocol.Problem
}

// Metrics counts what all watches of a node send.
type Metrics struct {
	events prometheus.Counter
	resets prometheus.Counter
}

// NewMetrics registers the metrics.
func NewMetrics(registry prometheus.Registerer) *Metrics {
	m := &Metrics{
		events: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "quorate_watch_events_total",
			Help: "Puts and deletes sent to watchers.",
		}),
		resets: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "quorate_watch_resets_total",
			Help: "Times that a watcher was told that it had missed changes.",
		}),
	}
	registry.MustRegister(m.events, m.resets)
	return m
}

// addChanges queues the events of one pull. After a fault, the positions still match what was queued.
func (w *Watcher) addChanges(changes *step.Changes) *render.Fault {
	if changes.Reset {
		w.addReset()
	}
	w.req.History = changes.History
	for i := range changes.Updates {
		update := &changes.Updates[i]
		if len(update.Rows) > 0 && !w.open { // a client that has an event must have a cursor too
			w.open = true
			w.addProgress("progress", changes.Unavailable)
		}
		if fault := w.addUpdate(update); fault != nil {
			return fault
		}
	}

	availabilityChanged := w.heldUp != (changes.Unavailable > 0)
	hasNews := changes.Open && (!w.open || availabilityChanged)
	switch {
	case changes.Synced && !w.synced:
		w.open = true
		w.synced = true
		w.addProgress("synced", changes.Unavailable)
	case hasNews || w.untilCursorIsDue() <= 0:
		w.open = w.open || changes.Open
		w.addProgress("progress", changes.Unavailable)
	}
	return nil
}

// addReset tells the client that it has missed changes.
func (w *Watcher) addReset() {
	w.req.From = nil
	w.open = false
	w.synced = false
	w.cursor = ""
	w.cfg.Metrics.resets.Inc()
	w.stream.Add(Event{Name: "reset", Cursor: new(""), Data: struct{}{}})
}

// addUpdate queues the events of one partition, all or none, and advances its position.
func (w *Watcher) addUpdate(update *step.Update) *render.Fault {
	events := make([]Event, len(update.Rows))
	for i := range update.Rows {
		var fault *render.Fault
		events[i], fault = w.eventOf(update.Partition, &update.Rows[i])
		if fault != nil {
			return fault
		}
	}
	bytes, fault := w.stream.AddAll(events)
	if fault != nil {
		return fault
	}
	if w.req.From == nil {
		w.req.From = make([]step.Position, len(w.cfg.Gate.Ring().Partitions))
	}
	w.req.From[update.Partition] = update.To
	w.bytesSince += bytes
	w.cfg.Metrics.events.Add(float64(len(events)))
	return nil
}

// eventOf returns the event for one key. A put shows what a list would.
func (w *Watcher) eventOf(partition uint32, row *step.Row) (Event, *render.Fault) {
	listed := step.ListRow{Key: row.Key, Object: row.Object, Strong: row.Strong}
	entry, fault := render.Entry(w.cfg.Bucket, &listed, w.req.Values, w.nowMS)
	if fault != nil {
		return Event{}, fault
	}
	change := &protocol.WatchChange{Partition: partition, Index: row.Gen}
	if entry == nil {
		change.Key, change.Key64 = protocol.KeyJSON(row.Key)
		if row.Strong != nil {
			change.ETag = render.VersionETag(row.Strong.Version)
		}
		return Event{Name: "delete", Data: change}, nil
	}
	change.ListEntry = *entry
	change.ExpiresMS = expiryOf(row, w.nowMS)
	if change.Stripes != 0 { // most of its sum is in other keys
		change.Value = nil
	}
	return Event{Name: "put", Data: change}, nil
}

// expiryOf returns when a live key's last value expires, in Unix milliseconds, or 0 if it never does.
func expiryOf(row *step.Row, nowMS int64) int64 {
	last := row.Strong.Expiry()
	for _, s := range row.Object.Live(nowMS) {
		if s.ExpiryMS == 0 {
			return 0
		}
		last = max(last, s.ExpiryMS)
	}
	return last
}

// addProgress queues a progress or synced event.
func (w *Watcher) addProgress(name string, unavailable int) {
	w.heldUp = unavailable > 0
	if caller := w.cfg.Visit.Caller(); caller != nil {
		caller.CountUse() // so that nobody revokes the token for being idle
	}
	w.addWithCursor(name, protocol.WatchProgress{Unavailable: unavailable})
}

// addWithCursor queues an event with the current cursor. A progress event leaves out one that the client has.
func (w *Watcher) addWithCursor(name string, data any) {
	event := Event{Name: name, Data: data}
	if w.open {
		cursor := w.currentCursor()
		if cursor != w.cursor || name != "progress" {
			w.cursor = cursor
			event.Cursor = &cursor
		}
	}
	w.bytesSince = 0
	w.progressAt = w.cfg.Gate.Now()
	w.stream.Add(event)
}

func (w *Watcher) currentCursor() string {
	cursor := Cursor{
		Cluster:   ClusterTag(w.cfg.Gate.Ring().Cluster),
		Bucket:    w.cfg.Bucket.ID,
		Positions: w.req.From,
		History:   w.req.History,
	}
	return cursor.Text(w.cfg.Bucket.Name, w.req.Prefix)
}
