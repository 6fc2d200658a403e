package client

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"iter"
	"net/url"
	"strconv"
	"time"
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
	// EventProgress only updates Cursor and Unavailable. It comes at least every few seconds.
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
	// Unavailable counts the partitions whose changes are held up, in an EventProgress.
	Unavailable int
}

const (
	// watchSilence is how long a stream may be silent: three of the node's progress events.
	watchSilence = 15 * time.Second
	// eventMax bounds an event. It fits the largest object that replicas can merge, in base64.
	eventMax = 48 << 20
)

// Watch iterates over the changes of a bucket's keys, at least once and in order for each key. A strong bucket
// reports every write. An eventual one reports a key's newest state, and may skip those in between.
//
// If the first connection fails, Watch ends with that error. Later it reconnects to any node for as long as it
// takes. It ends with an error when ctx ends, the client is closed, the bucket is deleted or the credentials are
// refused. A loop that falls too far behind gets an EventReset.
func (b *Bucket) Watch(ctx context.Context, o WatchOptions) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		w := &watch{b: b, o: o, yield: yield, seen: map[uint32]uint64{}}
		for pause := minBackoff; ; pause = min(2*pause, maxBackoff) {
			began := time.Now()
			f := w.follow(ctx)
			if f == nil {
				return
			}
			if time.Since(began) > maxBackoff {
				pause = minBackoff
			}
			again := w.connected && (f.Retryable || decide(opMulti, false, f).again)
			if again {
				b.c.pause(ctx, max(jitter(pause), f.RetryAfter/2))
			}
			switch {
			case ctx.Err() != nil:
				yield(Event{}, ctx.Err())
			case !again:
				yield(Event{}, f)
			default:
				continue
			}
			return
		}
	}
}

// watch is the state of one Watch across its connections.
type watch struct {
	b                 *Bucket
	o                 WatchOptions // Cursor is the newest
	yield             func(Event, error) bool
	connected, synced bool
	// seen is the newest log index reported for each partition of a strong bucket. A new connection begins at
	// the cursor, and would report older versions again.
	seen map[uint32]uint64
}

// follow reports the events of one connection. It returns nil if the caller has stopped the iteration.
func (w *watch) follow(ctx context.Context) *Error {
	body, stop, f := w.connect(ctx)
	if f != nil {
		return f
	}
	defer stop()
	defer body.Close()
	defer context.AfterFunc(w.b.c.ctx, stop)()
	w.connected = true
	events := bufio.NewScanner(silenceLimit{body, stop})
	events.Buffer(nil, eventMax)
	events.Split(splitEvents)
	for events.Scan() {
		e, f := w.event(events.Bytes())
		if f != nil {
			f.Op, f.Bucket = "watch", w.b.name
			return f
		}
		if e.Kind != "" && !w.yield(e, nil) {
			return nil
		}
	}
	return &Error{Code: codeUnreachable, Retryable: true, Err: events.Err()}
}

// connect opens a stream at any node. It lasts until stop is called or ctx ends.
func (w *watch) connect(ctx context.Context) (body io.ReadCloser, stop context.CancelFunc, f *Error) {
	c := w.b.c
	q := url.Values{"prefix": {w.o.Prefix}, "initial": {strconv.FormatBool(w.o.Initial)}, "values": {strconv.FormatBool(!w.o.KeysOnly)}}
	req := &webRequest{method: "GET", path: string(appendEscaped([]byte("/v1/watch/"), w.b.name)) + "?" + q.Encode(), limit: listMax, stream: &body}
	if w.o.Cursor != "" {
		req.header = map[string]string{"Last-Event-ID": w.o.Cursor}
	}
	exchange := c.web.exchange(req, nil)
	k := &call{req: request{op: opMulti, bucket: w.b.name}, noHedge: true}
	k.exchange = func(attempt context.Context, to *target, r *request, p *response) error {
		stream, cancel := context.WithCancel(ctx)
		defer context.AfterFunc(attempt, cancel)() // the attempt limits only the wait for the headers
		err := exchange(stream, to, r, p)
		if stop = cancel; err != nil || p.fault != nil {
			cancel()
		}
		return err
	}
	within, cancel := context.WithTimeout(ctx, c.cfg.Timeout)
	defer cancel()
	if f = c.run(within, k); f != nil {
		f.Op = "watch"
	}
	return body, stop, f
}

// event decodes one server-sent event. Its Kind is empty if it is not to be reported.
func (w *watch) event(text []byte) (Event, *Error) {
	var e Event
	var data []byte
	for line := range bytes.Lines(text) {
		name, value, _ := bytes.Cut(bytes.TrimSuffix(line, []byte("\n")), []byte(":"))
		switch value = bytes.TrimPrefix(value, []byte(" ")); string(name) {
		case "event":
			e.Kind = EventKind(value)
		case "id":
			w.o.Cursor = string(value)
		case "data":
			data = value
		}
	}
	e.Cursor = w.o.Cursor
	var err error
	switch e.Kind {
	case EventPut, EventDelete:
		err = w.change(&e, data)
	case EventReset:
		w.synced = false
		clear(w.seen)
	case EventSynced, EventProgress:
		var v struct{ Unavailable int }
		err = json.Unmarshal(data, &v)
		if e.Unavailable = v.Unavailable; w.synced {
			e.Kind = EventProgress
		}
		w.synced = w.synced || e.Kind == EventSynced
	case "end":
		var v struct{ Status int }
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

func (w *watch) change(e *Event, data []byte) (err error) {
	var v struct {
		rowJSON
		Partition uint32
		Index     uint64
		Expires   int64 `json:"expires_ms"`
	}
	if err = json.Unmarshal(data, &v); err == nil {
		e.Item, err = v.item()
	}
	switch {
	case err != nil:
	case v.Index != 0 && v.Index < w.seen[v.Partition]:
		e.Kind = ""
	case v.Index != 0:
		w.seen[v.Partition] = v.Index
	}
	if v.Expires != 0 {
		e.Expires = time.UnixMilli(v.Expires)
	}
	if e.Kind == EventDelete {
		e.Siblings = 0
	}
	return err
}

// splitEvents is a bufio.SplitFunc. It drops an event that the stream ends within.
func splitEvents(data []byte, _ bool) (advance int, event []byte, err error) {
	if i := bytes.Index(data, []byte("\n\n")); i >= 0 {
		return i + 2, data[:i+1], nil
	}
	return 0, nil, nil
}

// silenceLimit stops a stream if one read takes longer than watchSilence.
type silenceLimit struct {
	r    io.Reader
	stop func()
}

func (s silenceLimit) Read(p []byte) (int, error) {
	defer time.AfterFunc(watchSilence, s.stop).Stop()
	return s.r.Read(p)
}
