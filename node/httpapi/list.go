package httpapi

import (
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/gorilla/mux"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

const (
	defaultListLimit = 100
	// valuesPage is how many rows with values are requested at a time. Each request reads every partition,
	// so pages should be large; the core shortens a page of large values.
	valuesPage = 128
	// valuesBytes is the size at which a JSON page with values ends early, with a cursor.
	valuesBytes = 4 << 20
)

// listRow is one key of a listing.
type listRow struct {
	Key         *string       `json:"key,omitempty"`   // if it is UTF-8
	Key64       string        `json:"key64,omitempty"` // otherwise, as base64url
	ETag        string        `json:"etag"`
	HLC         string        `json:"hlc,omitempty"`      // eventual buckets only
	Siblings    int           `json:"siblings,omitempty"` // when above 1
	ContentType string        `json:"content_type,omitempty"`
	Value       []byte        `json:"value,omitzero"`       // when there is one
	Values      []siblingJSON `json:"values,omitempty"`     // when there are several
	ExpiresMS   int64         `json:"expires_ms,omitempty"` // of Value, in Unix milliseconds
	Counter     bool          `json:"counter,omitempty"`    // Value is a counter in decimal
	Stripes     uint8         `json:"stripes,omitempty"`    // of a striped counter
	// Context covers the values shown, so a write with it replaces only those. Eventual buckets only.
	Context string `json:"context,omitempty"`
}

// listStatus says how a page or a stream ends.
type listStatus struct {
	// Cursor continues the listing. It is absent at its end.
	Cursor string `json:"cursor,omitempty"`
	// Complete takes the place of Cursor at the end. It is true if no page of the listing was partial.
	Complete *bool `json:"complete,omitempty"`
	// Partial is true if some partition could not be read for this response.
	Partial bool `json:"partial,omitempty"`
}

// listPage is the JSON form of a page.
type listPage struct {
	Keys []listRow `json:"keys"`
	listStatus
	// R is always 1: one replica of each partition was read.
	R int `json:"r"`
	// NowMS is the cluster time by which expired values were omitted, in Unix milliseconds. Only pages with
	// values have it. Nodes that do not send it do not show expiry and counters either.
	NowMS int64 `json:"now_ms,omitempty"`
}

// listEnd is the last line of a stream. A stream without it was truncated.
type listEnd struct {
	End bool `json:"end"`
	listStatus
	Problem *problem `json:"problem,omitempty"` // why the stream ends early
}

// lister walks a bucket page by page.
type lister struct {
	c       *call
	req     step.Request
	bucket  *hashring.Bucket
	left    int        // rows still wanted; below zero: all
	from    listCursor // the client's
	partial bool
	next    []byte // last key, nil at the end
	nowMS   int64  // of the last reply
}

func (c *call) list() {
	l, stream, f := c.newLister()
	if f != nil {
		c.fail(f)
		return
	}
	if stream {
		l.stream()
		return
	}
	page := listPage{Keys: []listRow{}, R: 1}
	for bytes := 0; l.left > 0 && bytes < valuesBytes; {
		rows, f := l.page()
		if f != nil {
			c.fail(f)
			return
		}
		for i := range rows {
			bytes += rows[i].size()
		}
		page.Keys = append(page.Keys, rows...)
		if l.next == nil {
			break
		}
	}
	page.listStatus = l.status()
	if l.req.List.Values {
		page.NowMS = l.nowMS
	}
	l.label()
	c.json(http.StatusOK, page)
}

// status describes the end of the response.
func (l *lister) status() listStatus {
	s := listStatus{Partial: l.partial}
	missed := l.partial || l.from.partial
	if l.next != nil {
		s.Cursor = listCursor{last: l.next, partial: missed}.text(l.bucket.ID, &l.req.List)
	}
	if l.next == nil {
		s.Complete = new(!missed)
	}
	return s
}

// label marks the listing of a strong bucket as stale: it shows what one replica of each partition has
// applied.
func (l *lister) label() {
	if l.bucket.Mode == hashring.Strong {
		l.c.w.Header()[hdrConsistency] = []string{protocol.LevelStale.String()}
	}
}

func (c *call) newLister() (l *lister, stream bool, f *render.Fault) {
	l = &lister{c: c, left: defaultListLimit}
	stream = accepts(c.h, typeNDJSON)
	if stream {
		l.left = -1
	}
	l.req = step.Request{Op: protocol.OpList}
	if l.req.Bucket, f = parseBucket(mux.Vars(c.r)["bucket"]); f != nil {
		return nil, false, f
	}
	if f = parseCommon(c.h, &l.req, &c.p); f != nil {
		return nil, false, f
	}
	l.req.OwnerOnly = false // no node owns a bucket; every node asks the others
	c.catchUp(c.p.ring)
	if l.bucket, _, f = c.find(l.req.Bucket); f != nil {
		return nil, false, f
	}
	if f = oneReplicaOnly(c.h, l.bucket.Mode); f != nil {
		return nil, false, f
	}
	c.openAnswer()
	if f = l.parse(stream); f == nil {
		f = c.permit(&l.req)
	}
	return l, stream, f
}

// oneReplicaOnly rejects consistency guarantees that a listing cannot give.
func oneReplicaOnly(h headers, mode hashring.Mode) *render.Fault {
	word := "one"
	if mode == hashring.Strong {
		word = "stale"
	}
	if v := h.Values(hdrConsistency); len(v) > 0 && !(len(v) == 1 && v[0] == word) {
		return render.Refuse(protocol.InvalidArgument, "a list reads one replica of each partition; consistency must be "+word)
	}
	if len(h.Values(hdrReadAfter)) > 0 {
		return render.Refuse(protocol.InvalidArgument, hdrReadAfter+" applies to one key, not to a list")
	}
	return nil
}

func (l *lister) parse(stream bool) (f *render.Fault) {
	q := &l.c.q
	if v, given := q.get(paramLimit); given {
		n, err := strconv.Atoi(v)
		if err != nil || n < 1 || !stream && n > protocol.MaxListLimit {
			return render.Refuse(protocol.InvalidArgument, "limit must be a number from 1 to "+strconv.Itoa(protocol.MaxListLimit))
		}
		l.left = n
	}
	prefix, _ := q.get(paramPrefix)
	start, hasStart := q.get(paramStart)
	end, _ := q.get(paramEnd)
	if max(len(prefix), len(start), len(end)) > protocol.MaxKey {
		return render.Refuse(protocol.KeyTooLong, "prefix, start and end must be at most "+strconv.Itoa(protocol.MaxKey)+" bytes")
	}
	l.req.List.Prefix, l.req.List.End = []byte(prefix), []byte(end)
	if hasStart {
		l.req.List.Start = []byte(start)
	}
	if l.req.List.Reverse, f = q.boolean(paramReverse); f != nil {
		return f
	}
	if v, given := q.get(paramCursor); given {
		if l.from, f = parseCursor(v, l.bucket.ID, &l.req.List); f != nil {
			return f
		}
		l.req.List.After = l.from.last
	}
	l.req.List.Values, f = q.boolean(paramValues)
	return f
}

// page fetches the next rows from the core and advances the cursor.
func (l *lister) page() ([]listRow, *render.Fault) {
	want := protocol.MaxListLimit
	if l.req.List.Values {
		want = valuesPage
	}
	if l.left >= 0 {
		want = min(want, l.left)
	}
	req := l.req // copy it: the core keeps the request
	req.ID = randomID()
	req.List.Limit = want
	rep := l.c.do(l.c.ctx, &req)
	if f := render.FromReply(rep); f != nil {
		return nil, f
	}
	if rep.List == nil {
		return nil, render.Refuse(protocol.Internal, "the listing returned no page")
	}
	l.partial = l.partial || !rep.List.Complete
	l.next, l.nowMS = rep.List.Next, rep.AtMS
	l.req.List.After = l.next
	rows, held := make([]listRow, 0, len(rep.List.Rows)), 0
	for i := range rep.List.Rows {
		row, live, f := l.row(&rep.List.Rows[i], rep.AtMS)
		if f != nil {
			return nil, f
		}
		if live {
			rows = append(rows, row)
			held += row.size()
		}
	}
	if f := l.c.chargeAnswer(held); f != nil {
		return nil, f
	}
	if l.left >= 0 {
		l.left = max(0, l.left-len(rows))
	}
	return rows, nil
}

// row converts one key. show is false if it has no live value.
func (l *lister) row(from *step.ListRow, nowMS int64) (row listRow, show bool, f *render.Fault) {
	if l.bucket.Mode == hashring.Strong {
		return l.strongRow(from)
	}
	var scratch [1]*version.Sibling
	seen := render.Live(from.Object, nowMS, &scratch)
	if len(seen) == 0 {
		return row, false, nil
	}
	row = listRow{ETag: protocol.ETag(from.Object.Hash()), HLC: hlcText(seen[0].HLC), ContentType: seen[0].ContentType}
	row.Key, row.Key64 = keyJSON(from.Key)
	if len(seen) > 1 {
		row.Siblings = len(seen)
	}
	if !l.req.List.Values {
		return row, true, nil
	}
	for _, s := range seen {
		if protocol.Checksum(s.Value) != s.Sum {
			return row, false, render.Refuse(protocol.Internal, "a value on this page failed its checksum and was not returned")
		}
	}
	row.Context = l.context(from)
	if len(seen) == 1 {
		row.Value, row.ExpiresMS = seen[0].Value, seen[0].ExpiryMS
		if c := seen[0].Counter; c != nil {
			row.Counter, row.Stripes = true, c.Stripes
		}
		if row.Value == nil {
			row.Value = []byte{}
		}
	} else {
		row.Values = siblingList(seen)
	}
	return row, true, nil
}

func (l *lister) context(row *step.ListRow) string {
	seen := version.Context{Bucket: uint64(l.bucket.ID), KeyHash: protocol.Hash(l.bucket.Name, row.Key), HLC: row.Object.MaxHLC(), Seen: row.Object.Context, Counter: row.Object.Counter()}
	return seen.Token()
}

// strongRow is row for a strong bucket.
func (l *lister) strongRow(from *step.ListRow) (row listRow, show bool, f *render.Fault) {
	v := from.Strong
	if !v.Live() {
		return row, false, nil
	}
	row = listRow{ETag: render.VersionETag(v.Version), ContentType: render.StrongContentType(v)}
	row.Key, row.Key64 = keyJSON(from.Key)
	if !l.req.List.Values {
		return row, true, nil
	}
	if !render.Intact(v) {
		return row, false, render.Refuse(protocol.Internal, "a value on this page failed its checksum and was not returned")
	}
	row.Counter, row.Stripes, row.ExpiresMS = v.Counter, v.Stripes, v.ExpiryMS
	if row.Value = v.Data; row.Value == nil {
		row.Value = []byte{}
	}
	return row, true, nil
}

func (r *listRow) size() int {
	n := len(r.Value)
	for i := range r.Values {
		n += len(r.Values[i].Value)
	}
	return n
}

// keyJSON returns a key as text if it is UTF-8, and as base64url otherwise. JSON encoding would silently
// alter invalid bytes.
func keyJSON(key []byte) (text *string, base64 string) {
	if utf8.Valid(key) {
		s := string(key)
		return &s, ""
	}
	return nil, base64Text(key)
}

// stream writes the rest of the bucket as NDJSON. The status is sent before the result is known, so the
// last line reports it.
func (l *lister) stream() {
	c := l.c
	rows, f := l.page()
	if f != nil {
		c.fail(f)
		return
	}
	l.label()
	c.openJSON(typeNDJSON)
	enc := json.NewEncoder(c)
	for f == nil {
		if !l.deliver(enc, rows) {
			return // the client is gone
		}
		if l.next == nil || l.left == 0 {
			break
		}
		if f = c.resume(); f == nil {
			rows, f = l.page()
		}
	}
	end := listEnd{End: true, listStatus: l.status()}
	if f != nil {
		c.code, end.Problem = f.Code, c.problem(f)
		end.Cursor, end.Complete = "", new(false)
	} else if end.Complete == nil { // the last line always has it
		end.Complete = new(false)
	}
	c.deliver(0, func() { _ = enc.Encode(end) })
}

// deliver writes one page of a stream. It returns false if the client is gone.
func (l *lister) deliver(enc *json.Encoder, rows []listRow) (ok bool) {
	held := 0
	for i := range rows {
		held += rows[i].size()
	}
	l.c.deliver(held, func() {
		for i := range rows {
			if enc.Encode(&rows[i]) != nil {
				return
			}
			rows[i] = listRow{} // release the value
		}
		ok = http.NewResponseController(l.c.w).Flush() == nil
	})
	return ok
}

// accepts reports whether the Accept header explicitly lists a media type.
func accepts(h headers, kind string) bool {
	for _, line := range h.Values(hdrAccept) {
		for item := range strings.SplitSeq(line, ",") {
			name, _, _ := strings.Cut(item, ";")
			if strings.EqualFold(strings.TrimSpace(name), kind) {
				return true
			}
		}
	}
	return false
}
