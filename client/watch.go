package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"iter"
	"slices"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

// WatchOptions selects what Watch reports. The zero value reports the whole bucket's changes from now on.
type WatchOptions struct {
	Prefix string // only keys with this prefix
	// Initial first reports every key that exists, and does so again after an EventReset. Unlike a List before or
	// after Watch, it leaves no gap.
	Initial  bool
	KeysOnly bool // omit values
	// Cursor continues an earlier watch of the same bucket and prefix.
	Cursor string
}

// EventKind is the type of an Event.
type EventKind string

// The kinds of event.
const (
	EventPut    EventKind = "put"    // the key has a value
	EventDelete EventKind = "delete" // the key has none
	// EventSynced means that the watch has caught up, and has reported all initial keys. It comes once, and once
	// after each EventReset.
	EventSynced EventKind = "synced"
	// EventReset means that changes were missed. Forget all keys: the watch begins anew.
	EventReset EventKind = "reset"
	// EventProgress only updates Cursor, Unavailable and Disconnected. It comes at least every few seconds.
	EventProgress EventKind = "progress"
)

// Event is one event of a watch.
type Event struct {
	Kind EventKind
	Item // EventPut; an EventDelete has Key and, in a strong bucket, ETag
	// Expires is when the key expires; zero: never. An eventual bucket may not report that as an EventDelete.
	Expires time.Time
	// Cursor lets another Watch continue without missing what follows this event. It lags by up to a second, so
	// that watch may repeat events. It is empty in an EventReset.
	Cursor string
	// Unavailable counts the partitions whose changes are held up, in an EventProgress or EventSynced. While it is
	// above 0, what the watch has reported may be out of date.
	Unavailable int
	// Disconnected is set in an EventProgress while the watch has no connection, and says why. Unavailable is then above 0.
	Disconnected error
}

// Watch iterates over the changes of a bucket's keys, at least once and in order for each key. A strong bucket
// reports every write. An eventual one reports a key's newest state, and may skip those in between.
//
// Watch connects to any node, and tries again for as long as it takes; an EventProgress reports each failure. It leaves
// a node that is silent, or that reaches fewer partitions than another one. After SetToken it continues with the new
// token. It ends with an error when ctx ends, the client is closed, the bucket is deleted, or the options or the
// credentials are refused. A loop that falls too far behind gets an EventReset.
func (b *Bucket) Watch(ctx context.Context, o WatchOptions) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		w := &watch{b: b, o: o, yield: yield, seen: map[uint32]uint64{}}
		if err := w.run(ctx); !w.stopped {
			yield(Event{}, err)
		}
	}
}

// watch is the state of one Watch across its connections.
type watch struct {
	b         *Bucket
	o         WatchOptions // Cursor is the newest
	yield     func(Event, error) bool
	stopped   bool // the caller has left its loop
	connected bool // at some time
	synced    bool

	prefer   *node   // for the next connection; may be nil
	left     *node   // the node of the last connection, if that has failed
	refusers []*node // those that have refused the watch since then, with an error that does not pass

	// seen is the newest log index reported for each partition of a strong bucket. A new connection begins at
	// the cursor, and would report older versions again.
	seen map[uint32]uint64
}

// run follows the watch from connection to connection. It returns the error that ends it, or nil if the caller has.
func (w *watch) run(ctx context.Context) error {
	c := w.b.c
	for pause := minBackoff; !w.stopped; pause = min(2*pause, maxBackoff) {
		began := time.Now()
		f, again := w.connectAndFollow(ctx)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case c.ctx.Err() != nil:
			return &Error{Op: "watch", Bucket: w.b.name, Code: codeClosed, Err: ErrClosed}
		case f == nil:
			continue
		case !again:
			return f
		}
		if time.Since(began) > maxBackoff {
			pause = minBackoff
		}
		if f.Code != protocol.Draining.String() { // another node takes over at once
			w.reportFailure(f)
		}
		if !w.stopped {
			c.pause(ctx, max(jitter(pause), f.RetryAfter/2))
		}
	}
	return nil
}

// report passes an event to the caller.
func (w *watch) report(e Event) {
	w.stopped = w.stopped || !w.yield(e, nil)
}

// reportFailure tells the caller that no partition is being followed for now.
func (w *watch) reportFailure(f *Error) {
	partitions := 1
	if v := w.b.c.ring.Load(); v != nil {
		partitions = max(partitions, len(v.owners))
	}
	w.report(Event{Kind: EventProgress, Cursor: w.o.Cursor, Unavailable: partitions, Disconnected: f})
}

// connectAndFollow makes one connection and reports its events. It returns why that has failed, or nil if the watch has
// left it of its own accord. again says whether another connection may help.
func (w *watch) connectAndFollow(ctx context.Context) (f *Error, again bool) {
	s, f := w.b.openStream(ctx, w.o, w.prefer, append(slices.Clip(w.refusers), w.left)...)
	w.prefer = nil
	switch {
	case f != nil && w.mayPass(f):
		return f, true
	case f != nil:
		w.refusers = append(w.refusers, s.node)
		return f, w.connected && len(w.refusers) < watchRefusals
	}
	w.connected = true
	w.refusers = nil
	w.left = nil
	f = w.follow(ctx, s)
	if f == nil {
		return nil, true
	}
	w.left = s.node
	f.Op = "watch"
	f.Bucket = w.b.name
	// The stream's token or certificate has ended, but the client may have a new one by now.
	return f, w.mayPass(f) || f.Is(ErrUnauthenticated)
}

// follow reports the events of a stream, and closes it. It returns nil if the caller has stopped the iteration, or
// the watch is to continue with another token or at a better node.
func (w *watch) follow(ctx context.Context, s *stream) *Error {
	c := w.b.c
	defer s.close()
	defer context.AfterFunc(c.ctx, s.stop)()
	look := &lookout{b: w.b, options: w.o, current: s}
	looking, cancel := context.WithCancel(ctx)
	stopLooking := func() {
		cancel()
		look.running.Wait()
	}
	defer stopLooking()

	for s.events.Scan() {
		e, f := w.event(parseEvent(s.events.Bytes()))
		if f != nil {
			return f
		}
		if e.Kind != "" {
			w.report(e)
		}
		if w.stopped {
			return nil
		}
		if e.Kind != EventProgress && e.Kind != EventSynced {
			continue
		}
		if c.cfg.creds.bearer() != s.token { // at these events the cursor is up to date, so nothing is repeated
			w.prefer = s.node
			return nil
		}
		look.note(looking, &e)
	}

	stopLooking()
	switch {
	case look.better != nil:
		w.prefer = look.better
		return nil
	case !s.silent.Load():
		return &Error{Code: codeUnreachable, Retryable: true, Err: cmp.Or(s.events.Err(), io.ErrUnexpectedEOF)}
	case s.node != nil:
		c.failed(s.node)
	}
	return &Error{Code: codeUnreachable, Retryable: true, Err: errSilent}
}

// eventEnd is the last event of a stream. Its data is a problem document.
const eventEnd EventKind = "end"

// rawEvent is a server-sent event.
type rawEvent struct {
	name  EventKind
	id    string
	hasID bool
	data  []byte
}

func parseEvent(text []byte) (raw rawEvent) {
	for line := range bytes.Lines(text) {
		field, value, _ := bytes.Cut(bytes.TrimSuffix(line, []byte("\n")), []byte(":"))
		value = bytes.TrimPrefix(value, []byte(" "))
		switch string(field) {
		case "event":
			raw.name = EventKind(value)
		case "id":
			raw.id, raw.hasID = string(value), true
		case "data":
			raw.data = value
		}
	}
	return raw
}

// event decodes an event. Its Kind is empty if it is not to be reported.
func (w *watch) event(raw rawEvent) (Event, *Error) {
	if raw.hasID {
		w.o.Cursor = raw.id
	}
	e, data := Event{Kind: raw.name}, raw.data
	e.Cursor = w.o.Cursor
	var err error
	switch e.Kind {
	case EventPut, EventDelete:
		err = w.change(&e, data)
	case EventReset:
		w.synced = false
		clear(w.seen)
	case EventSynced, EventProgress:
		var v protocol.WatchProgress
		err = json.Unmarshal(data, &v)
		e.Unavailable = v.Unavailable
		if w.synced {
			e.Kind = EventProgress
		}
		w.synced = w.synced || e.Kind == EventSynced
	case eventEnd:
		var v protocol.Problem
		if err = json.Unmarshal(data, &v); err == nil {
			return e, parseProblem(v.Status, data)
		}
	default: // from a newer node
		e.Kind = ""
	}
	if err != nil {
		return e, &Error{Code: codeBadAnswer, Err: errors.Join(errBadAnswer, err)}
	}
	return e, nil
}

// change completes the event of a put or delete from its data.
func (w *watch) change(e *Event, data []byte) (err error) {
	var change protocol.WatchChange
	if err := json.Unmarshal(data, &change); err != nil {
		return err
	}
	e.Item, err = itemOf(&change.ListEntry)
	if err != nil {
		return err
	}
	if change.ExpiresMS != 0 {
		e.Expires = time.UnixMilli(change.ExpiresMS)
	}
	if e.Kind == EventDelete {
		e.Siblings = 0
	}
	switch {
	case change.Index == 0: // an initial key, or an eventual bucket
	case change.Index < w.seen[change.Partition]:
		e.Kind = ""
	default:
		w.seen[change.Partition] = change.Index
	}
	return nil
}

// splitEvents is a bufio.SplitFunc. It drops an event that the stream ends within.
func splitEvents(data []byte, _ bool) (advance int, event []byte, err error) {
	if i := bytes.Index(data, []byte("\n\n")); i >= 0 {
		return i + 2, data[:i+1], nil
	}
	return 0, nil, nil
}
