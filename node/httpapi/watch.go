package httpapi

import (
	"bytes"
	"cmp"
	"encoding/json"

	"github.com/quoratedb/quorate/node/httpapi/internal/web"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/watcher"
	"github.com/quoratedb/quorate/protocol"
)

// watch serves a watch as server-sent events.
func (s *Server) watch(c *web.Call) *render.Fault {
	open := s.watches.Add(1)
	defer s.watches.Add(-1)
	if open > int64(s.opts.MaxWatches) {
		return s.port.Shed("the limit of open watches has been reached")
	}
	req, from, fault := parseWatch(c)
	if fault != nil {
		return fault
	}
	if fault := c.Permit(req); fault != nil {
		return fault
	}
	// A bucket's id is the ring version that created it, so the client has seen that version.
	bucket, _, fault := c.FindSince(req.Bucket, max(req.RingVersion, uint64(from.Bucket)))
	if fault != nil {
		return fault
	}

	w := watcher.New(c.Context(), watcher.Config{
		Gate:    s.gate,
		Visit:   &c.Visit,
		Metrics: s.watchMetrics,
		Bucket:  bucket,
		Prefix:  req.Watch.Prefix,
		Initial: req.Watch.Initial,
		Values:  req.Watch.Values,
		From:    from,
	})
	defer w.Close()
	c.Visit.Leave() // watches have their own limit
	if fault := w.Begin(req.Timeout); fault != nil {
		return fault
	}
	c.Answer.BeginEvents()
	if !c.IsHead() {
		c.Answer.Open()
		w.Follow(&eventStream{Answer: &c.Answer})
	}
	return nil
}

// parseWatch returns the request, and its cursor, which is zero if there is none.
func parseWatch(c *web.Call) (req *step.Request, from watcher.Cursor, fault *render.Fault) {
	req, fault = parseForManyKeys(c, protocol.OpWatch, c.Var("bucket"))
	if fault != nil {
		return nil, from, fault
	}
	req.Watch, fault = parseWatchQuery(&c.Query)
	if fault != nil {
		return nil, from, fault
	}
	lastEvent, _, fault := c.SingleHeader(web.HeaderLastEventID)
	if fault != nil {
		return nil, from, fault
	}
	cursor, inQuery := c.Query.Get(web.ParamCursor)
	if lastEvent != "" || inQuery {
		// The header comes first, because a browser reconnects with its original URL.
		from, fault = watcher.ParseCursor(cmp.Or(lastEvent, cursor), req.Bucket, req.Watch.Prefix)
	}
	return req, from, fault
}

func parseWatchQuery(q *web.Query) (*step.WatchRequest, *render.Fault) {
	prefix, _ := q.Get(web.ParamPrefix)
	if len(prefix) > protocol.MaxKey {
		return nil, render.Refuse(protocol.KeyTooLong, "the prefix is longer than any key")
	}
	initial, fault := q.Bool(web.ParamInitial)
	if fault != nil {
		return nil, fault
	}
	values, fault := q.Bool(web.ParamValues)
	if fault != nil {
		return nil, fault
	}
	return &step.WatchRequest{Prefix: []byte(prefix), Initial: initial, Values: values || !q.Has(web.ParamValues)}, nil
}

// eventStream implements watcher.Stream with server-sent events.
type eventStream struct {
	*web.Answer
	queued bytes.Buffer
}

func (s *eventStream) Add(event watcher.Event) {
	s.queued.WriteString("event: " + event.Name + "\n")
	if event.Cursor != nil {
		s.queued.WriteString("id: " + *event.Cursor + "\n")
	}
	s.queued.WriteString("data: ")
	_ = json.NewEncoder(&s.queued).Encode(event.Data) // the documents of a watch always encode, as one line
	s.queued.WriteByte('\n')
}

func (s *eventStream) AddAll(events []watcher.Event) (int, *render.Fault) {
	before := s.queued.Len()
	for _, event := range events {
		s.Add(event)
	}
	size := s.queued.Len() - before
	if fault := s.Charge(size); fault != nil {
		s.queued.Truncate(before)
		return 0, fault
	}
	return size, nil
}

func (s *eventStream) Send() bool {
	if s.queued.Len() == 0 {
		return true
	}
	delivered := s.DeliverEvents(s.queued.Bytes())
	s.queued = bytes.Buffer{} // an idle watch must not keep a large buffer
	s.Open()
	return delivered
}
