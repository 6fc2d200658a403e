package client

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

// How a watch chooses its node, and when it leaves it.

const (
	// watchSilence is how long a stream may be silent: three of the node's progress events.
	watchSilence = 15 * time.Second
	// eventMax bounds an event. It fits the largest object that replicas can merge, in base64.
	eventMax = 48 << 20
	// usualHeaderMax is about the longest header that proxies accept by default.
	usualHeaderMax = 8000
	// watchRefusals is how many nodes must refuse a watch that has worked before it ends. A node that is cut off may
	// not know a new token or bucket.
	watchRefusals = 3
	// Once partitions have been unavailable for about minLookDelay, which outlasts a failover, a watch looks for a better
	// node. The delay doubles with each look that finds none.
	minLookDelay = 4 * time.Second
	maxLookDelay = 30 * time.Second
	// nodesPerLook is how many nodes one look asks. The first may be the current node again, which the client knows both
	// as an endpoint and from the ring, and the second may be cut off together with it.
	nodesPerLook = 3
)

// errSilent is why a stream was given up after watchSilence.
var errSilent = errors.New("the node has sent nothing for " + watchSilence.String())

// stream is one connection of a watch.
type stream struct {
	node   *node  // nil if it is not known
	token  string // the secret that it was opened with
	body   io.ReadCloser
	stop   context.CancelFunc // interrupts reading; safe for concurrent use
	events *bufio.Scanner
	silent atomic.Bool
}

// Read reads the body, and stops the stream if that takes longer than watchSilence.
func (s *stream) Read(p []byte) (int, error) {
	timer := time.AfterFunc(watchSilence, func() {
		s.silent.Store(true)
		s.stop()
	})
	defer timer.Stop()
	return s.body.Read(p)
}

func (s *stream) close() {
	s.stop()
	_ = s.body.Close() // nothing was written to it
}

// openStream opens a stream, which lasts until it is closed or ctx ends. It asks prefer first, if that is not nil, and
// the nodes in avoid last. With an error, the stream has only the node that was asked last.
func (b *Bucket) openStream(ctx context.Context, o WatchOptions, prefer *node, avoid ...*node) (*stream, *Error) {
	c := b.c
	s := &stream{token: c.cfg.creds.bearer()}
	query := url.Values{"prefix": {o.Prefix}, "initial": {strconv.FormatBool(o.Initial)}, "values": {strconv.FormatBool(!o.KeysOnly)}}
	path := string(appendEscaped([]byte("/v1/watch/"), b.name)) + "?" + query.Encode()
	req := &webRequest{method: "GET", path: path, limit: listMax, stream: &s.body}
	if o.Cursor != "" {
		req.header = map[string]string{"Last-Event-ID": o.Cursor}
	}
	exchange := c.web.exchange(req, nil)
	k := &call{req: protocol.Request{Op: protocol.OpRead, Bucket: b.name}, noHedge: true, prefer: prefer}
	for _, n := range avoid {
		if n != nil {
			k.try(n)
		}
	}
	k.exchange = func(attempt context.Context, to *target, r *protocol.Request, p *response) error {
		s.node = k.triedAt(to)
		lasting, cancel := context.WithCancel(ctx)
		defer context.AfterFunc(attempt, cancel)() // the attempt limits only the wait for the headers
		s.stop = cancel
		err := exchange(lasting, to, r, p)
		if err == nil && p.fault == nil && s.body == nil {
			err = badAnswer("unexpected status %d", p.Status)
		}
		if err != nil || p.fault != nil {
			cancel()
		}
		return err
	}
	// A short Timeout is meant for single keys. Opening takes several round trips between the nodes.
	within, cancel := context.WithTimeout(ctx, max(c.timeout(), DefaultTimeout))
	defer cancel()
	if f := c.run(within, k); f != nil {
		f.Op = "watch"
		explainLongCursor(f, o.Cursor)
		return s, f
	}
	s.events = bufio.NewScanner(s)
	s.events.Buffer(nil, eventMax)
	s.events.Split(splitEvents)
	return s, nil
}

// explainLongCursor names the likely cause if a request with a long cursor is refused as malformed. The proxy's own
// answer does not reach the caller, and the same watch has worked before.
func explainLongCursor(f *Error, cursor string) {
	refused := f.Status == http.StatusBadRequest || f.Status == http.StatusRequestHeaderFieldsTooLarge
	if refused && f.RequestID == "" && len(cursor) > usualHeaderMax {
		f.Detail = "a proxy seems to refuse the cursor, a header of " + strconv.Itoa(len(cursor)) +
			" bytes; raise its limit (nginx: large_client_header_buffers 4 64k)"
	}
}

// triedAt returns the node that a target belongs to, or nil if the call does not remember it.
func (k *call) triedAt(to *target) *node {
	for _, n := range k.tried[:k.nTried] {
		if &n.target == to {
			return n
		}
	}
	return nil
}

// mayPass reports whether the cause of a watch's error may go away by itself.
func (w *watch) mayPass(f *Error) bool {
	if !w.connected && errors.As(f.Err, new(*tls.CertificateVerificationError)) {
		return false // it is more likely a wrong setting
	}
	proxyRestarts := w.connected && f.Status == http.StatusNotFound && !f.Is(ErrBucketNotFound)
	return f.Retryable || proxyRestarts || decide(protocol.OpRead, false, f).again
}

// standing is how a watch stood at its last progress event.
type standing struct {
	cursor      string
	unavailable int
}

// lookout looks for a better node while a stream reports unavailable partitions. The stream's node may be the one that
// is cut off, or the partitions may be down for everybody. Only another node can tell, so the lookout opens a second stream
// at the same cursor and reads its first count. The watch keeps its own stream meanwhile, and loses nothing by the look.
type lookout struct {
	b       *Bucket
	options WatchOptions
	current *stream

	latest  atomic.Pointer[standing]
	looking atomic.Bool
	running sync.WaitGroup
	better  *node // may be read once running is done
}

// note records a progress event, and begins to look if that is called for. The search ends with ctx.
func (l *lookout) note(ctx context.Context, e *Event) {
	l.latest.Store(&standing{e.Cursor, e.Unavailable})
	if e.Unavailable == 0 || l.looking.Swap(true) {
		return
	}
	l.running.Go(func() {
		for delay := minLookDelay; l.b.c.pause(ctx, jitter(delay)); delay = min(2*delay, maxLookDelay) {
			if l.latest.Load().unavailable == 0 {
				l.looking.Store(false)
				return
			}
			if n := l.look(ctx); n != nil {
				l.better = n
				l.current.stop()
				return
			}
		}
	})
}

// look asks other nodes in turn, and returns the first that has fewer unavailable partitions than the current one.
func (l *lookout) look(ctx context.Context) *node {
	asked := []*node{l.current.node}
	for range nodesPerLook {
		n, better := l.ask(ctx, asked)
		if better {
			return n
		}
		asked = append(asked, n)
	}
	return nil
}

// ask opens a stream, at a node outside avoid if there is one, and compares its first count with the current one.
func (l *lookout) ask(ctx context.Context, avoid []*node) (n *node, better bool) {
	options := l.options
	options.Cursor = l.latest.Load().cursor
	s, f := l.b.openStream(ctx, options, nil, avoid...)
	if f != nil {
		return s.node, false
	}
	defer s.close()
	for s.events.Scan() {
		e := parseEvent(s.events.Bytes())
		if e.name != EventProgress && e.name != EventSynced { // a reset may come first
			continue
		}
		var there protocol.WatchProgress
		return s.node, json.Unmarshal(e.data, &there) == nil && there.Unavailable < l.latest.Load().unavailable
	}
	return s.node, false
}
