package httpapi

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quoratedb/quorate/node/batch"
	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/gate/validate"
	"github.com/quoratedb/quorate/node/httpapi/internal/web"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// shelf answers listings like a core would, from keys in order.
func shelf(t testing.TB, b *fakeBackend, keys ...string) {
	slices.Sort(keys)
	b.reply = func(req *step.Request) *step.Reply {
		keys, after := slices.Clone(keys), req.List.After
		if req.List.Reverse {
			slices.Reverse(keys)
		}
		if req.Op != protocol.OpList || req.List.Limit < 1 || req.List.Limit > protocol.MaxListLimit {
			t.Errorf("the backend got %+v, want a listing with a limit from 1 to MaxListLimit", req)
		}
		page := &step.ListPage{Complete: true}
		for _, k := range keys {
			switch {
			case !strings.HasPrefix(k, string(req.List.Prefix)), k < string(req.List.Start),
				len(req.List.End) > 0 && k >= string(req.List.End),
				after != nil && (k == string(after) || k > string(after) == req.List.Reverse):
				continue
			case len(page.Rows) == req.List.Limit:
				page.Next = page.Rows[len(page.Rows)-1].Key
				return &step.Reply{List: page, RingVersion: 60}
			}
			s := sibling(1, 4, 1000, "text/plain", "v-"+k)
			if !req.List.Values {
				s.Value = nil
			}
			page.Rows = append(page.Rows, step.ListRow{Key: []byte(k), Object: object(s)})
		}
		return &step.Reply{List: page, RingVersion: 60}
	}
}

func names(rows []protocol.ListEntry) (out []string) {
	for _, r := range rows {
		if r.Key != nil {
			out = append(out, *r.Key)
		} else {
			out = append(out, "64:"+r.Key64)
		}
	}
	return out
}

func TestListPages(t *testing.T) {
	r := newRig(t)
	var keys []string
	for i := range 250 {
		keys = append(keys, fmt.Sprintf("k%03d", i))
	}
	shelf(t, r.b, keys...)
	var got []string
	target := "/v1/kv/default"
	for pages := 0; ; pages++ {
		page := decodeInto[protocol.ListPage](t, r.want(200, "", "GET", target, ""))
		if page.Partial || page.Cursor == "" && !*page.Complete || page.R != 1 || page.Keys[0].ETag == "" || page.Keys[0].Value != nil {
			t.Errorf("got the page %+v, want it not partial, complete if last, with R 1, and with ETags but no values", page)
		}
		got = append(got, names(page.Keys)...)
		if page.Cursor == "" {
			if pages != 2 {
				t.Errorf("got %d pages, want 3", pages+1)
			}
			break
		}
		target = "/v1/kv/default?cursor=" + page.Cursor
	}
	if !slices.Equal(got, keys) {
		t.Errorf("got %d keys", len(got))
	}
	page := decodeInto[protocol.ListPage](t, r.want(200, "", "GET", "/v1/kv/default?prefix=k1&start=k11&limit=3&values=true", ""))
	if fmt.Sprint(names(page.Keys)) != "[k110 k111 k112]" || string(page.Keys[0].Value) != "v-k110" ||
		page.Keys[0].ContentType != "text/plain" {
		t.Errorf("unexpected page %+v", page)
	}
	// A cursor belongs to its bucket.
	r.want(400, "invalid_argument", "GET", "/v1/kv/fixed?cursor="+page.Cursor, "")
}

func TestListRanges(t *testing.T) {
	r := newRig(t)
	shelf(t, r.b, "a", "k1", "k2", "k3", "k4", "k5", "z")
	get := func(query string) protocol.ListPage {
		return decodeInto[protocol.ListPage](t, r.want(200, "", "GET", "/v1/kv/default?"+query, ""))
	}
	for query, want := range map[string]string{
		"end=k3":                       "[a k1] [k2]",
		"end=&start=k5":                "[k5 z]",
		"start=k2&end=k5&reverse":      "[k4 k3] [k2]",
		"prefix=k&reverse=true":        "[k5 k4] [k3 k2] [k1]",
		"start=k4&end=k2&reverse=true": "[]",
	} {
		page := get("limit=2&" + query)
		got := fmt.Sprint(names(page.Keys))
		for page.Cursor != "" {
			page = get("limit=2&" + query + "&cursor=" + page.Cursor)
			got += fmt.Sprint(" ", names(page.Keys))
		}
		if got != want {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
	lists := []string{"", "reverse", "end=z", "end=k5", "end=z&reverse", "end=z&prefix=k", "end=z&start=k"}
	for _, from := range lists {
		cursor := get("limit=1&" + from).Cursor
		for _, to := range lists {
			if to != from {
				r.want(400, "invalid_argument", "GET", "/v1/kv/default?cursor="+cursor+"&"+to, "")
			}
		}
	}
	r.want(400, "invalid_argument", "GET", "/v1/kv/default?reverse=yes", "")
	r.want(414, "key_too_long", "GET", "/v1/kv/default?end="+strings.Repeat("k", protocol.MaxKey+1), "")
}

// Only the last page has "complete", and it speaks for all pages.
func TestListIsCompleteOnlyAtItsEnd(t *testing.T) {
	for name, c := range map[string]struct {
		rig    *rig
		missed int // the page that lacks a partition
		want   string
	}{
		"whole": {newRig(t), 0, `{} {} {"complete":true} `},
		"first": {newRig(t), 1, `{"partial":true} {} {"complete":false} `},
		"last":  {newRig(t), 3, `{} {} {"complete":false,"partial":true} `},
	} {
		r := c.rig
		got := ""
		query := ""
		shelf(t, r.b, "a", "b", "c")
		whole, pages := r.b.reply, 0
		r.b.reply = func(req *step.Request) *step.Reply {
			rep := whole(req)
			pages++
			rep.List.Complete = pages != c.missed
			return rep
		}
		for range 3 {
			status := decodeInto[protocol.ListPage](t, r.want(200, "", "GET", "/v1/kv/default?limit=1"+query, "")).ListStatus
			query, status.Cursor = "&cursor="+status.Cursor, ""
			text, _ := json.Marshal(status)
			got += string(text) + " "
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
	r := newRig(t)
	shelf(t, r.b, "a", "b")
	if _, end := lines(t, r.want(200, "", "GET", "/v1/kv/default?limit=1", "",
		"Accept: "+web.TypeNDJSON)); end.Cursor == "" || *end.Complete {
		t.Errorf("a stream that stops at its limit ends with %+v", end)
	}
}

func TestListShowsOnlyWhatIsLive(t *testing.T) {
	r := newRig(t)
	grave := sibling(1, 1, 1, "", "")
	grave.Tombstone = true
	r.b.answer(&step.Reply{List: &step.ListPage{Rows: []step.ListRow{
		{Key: []byte("a"), Object: object(grave)},
		{Key: []byte("b\xff"), Object: object(sibling(1, 2, 2, "t/1", "x"), sibling(2, 2, 3, "t/2", ""))},
		{Key: []byte("c"), Object: object(sibling(1, 3, 3, "", ""))},
	}, Complete: false}})
	page := decodeInto[protocol.ListPage](t, r.want(200, "", "GET", "/v1/kv/default?values", ""))
	if *page.Complete || !page.Partial || len(page.Keys) != 2 {
		t.Fatalf("unexpected page %+v", page)
	}
	b, c := page.Keys[0], page.Keys[1]
	if b.Key != nil || b.Key64 != "Yv8" || b.Siblings != 2 || len(b.Values) != 2 || b.Values[0].ContentType != "t/2" {
		t.Errorf("unexpected result %+v", b)
	}
	for row, want := range map[*protocol.ListEntry]struct {
		key  string
		seen int
	}{&b: {"b\xff", 2}, &c: {"c", 1}} { // what is shown can be replaced, without another read
		if got, err := version.ParseContext(row.Context); err != nil ||
			got.KeyHash != protocol.Hash("default", []byte(want.key)) || got.Bucket == 0 || len(got.Seen) != want.seen {
			t.Errorf("%q: got the context %+v (error %v), want one for this key and bucket with %d dots", want.key, got, err, want.seen)
		}
	}
	if *c.Key != "c" || c.Value == nil || len(c.Value) != 0 {
		t.Errorf("an empty value is a value: %+v", c)
	}
}

func lines(t testing.TB, a *answer) (rows []protocol.ListEntry, end protocol.ListEnd) {
	t.Helper()
	for d := json.NewDecoder(bytes.NewReader(a.body)); ; {
		var raw json.RawMessage
		if err := d.Decode(&raw); errors.Is(err, io.EOF) {
			return rows, end
		} else if err != nil {
			t.Fatal(err)
		}
		if end.End {
			t.Fatal("something after the end")
		}
		if bytes.Contains(raw, []byte(`"end"`)) {
			if err := json.Unmarshal(raw, &end); err != nil {
				t.Fatal(err)
			}
			continue
		}
		var row protocol.ListEntry
		if err := json.Unmarshal(raw, &row); err != nil {
			t.Fatal(err)
		}
		rows = append(rows, row)
	}
}

func TestListStream(t *testing.T) {
	r := newRig(t)
	var keys []string
	for i := range 2500 {
		keys = append(keys, fmt.Sprintf("k%04d", i))
	}
	shelf(t, r.b, keys...)
	const accept = "Accept: application/x-ndjson"
	a := r.want(200, "", "GET", "/v1/kv/default", "", accept)
	rows, end := lines(t, a)
	if !slices.Equal(names(rows), keys) || !end.End || !*end.Complete || end.Cursor != "" ||
		a.Header.Get("Content-Type") != web.TypeNDJSON {
		t.Errorf("%d rows, end %+v", len(rows), end)
	}
	if len(r.b.requests()) != 3 {
		t.Errorf("%d requests for 2,500 keys", len(r.b.requests()))
	}
	rows, end = lines(t, r.want(200, "", "GET", "/v1/kv/default?limit=1500&values=true", "", accept))
	if len(rows) != 1500 || end.Cursor == "" || string(rows[1499].Value) != "v-k1499" {
		t.Errorf("%d rows, end %+v", len(rows), end)
	}
	rows, end = lines(t, r.want(200, "", "GET", "/v1/kv/default?cursor="+url.QueryEscape(end.Cursor), "", accept))
	if len(rows) != 1000 || !*end.Complete {
		t.Errorf("%d rows, end %+v", len(rows), end)
	}
}

// A stream that cannot go on says so in its last line.
func TestListStreamThatFails(t *testing.T) {
	r := newRig(t)
	first := true
	r.b.reply = func(*step.Request) *step.Reply {
		if !first {
			return failure(protocol.QuorumUnavailable, false)
		}
		first = false
		return &step.Reply{List: &step.ListPage{
			Rows:     []step.ListRow{{Key: []byte("a"), Object: object(sibling(1, 1, 1, "", ""))}},
			Next:     []byte("a"),
			Complete: true,
		}}
	}
	rows, end := lines(t, r.want(200, "", "GET", "/v1/kv/default", "", "Accept: text/plain, application/x-ndjson;q=0.9"))
	if len(rows) != 1 || !end.End || *end.Complete || end.Problem == nil || end.Problem.Code != "quorum_unavailable" {
		t.Errorf("unexpected last line %+v", end)
	}
	r.b.answer(failure(protocol.QuorumUnavailable, false))
	r.want(503, "quorum_unavailable", "GET", "/v1/kv/default", "", "Accept: application/x-ndjson")
	r.want(503, "quorum_unavailable", "GET", "/v1/kv/default", "")
}

// A page with values is assembled from small ones and ends early at its budget.
func TestListValuesAreBounded(t *testing.T) {
	r := newRig(t)
	big := strings.Repeat("x", 300<<10)
	n := 0
	r.b.reply = func(req *step.Request) *step.Reply {
		page := &step.ListPage{Complete: true}
		for range min(req.List.Limit, step.ListPageRows) { // as the core does with such values
			n++
			page.Rows = append(page.Rows, step.ListRow{
				Key:    fmt.Appendf(nil, "k%05d", n),
				Object: object(sibling(1, uint64(n), 1, "", big)),
			})
		}
		page.Next = page.Rows[len(page.Rows)-1].Key
		return &step.Reply{List: page}
	}
	page := decodeInto[protocol.ListPage](t, r.raw("GET", "/v1/kv/default?values=true&limit=1000", ""))
	if len(page.Keys) != step.ListPageRows || page.Cursor == "" {
		t.Errorf("%d keys with 300 KiB each", len(page.Keys))
	}
}

// Every request to the core reads all partitions, so a default page of small values takes one.
func TestListOfSmallValuesAsksOnce(t *testing.T) {
	r := newRig(t)
	var keys []string
	for i := range 2 * defaultListLimit {
		keys = append(keys, fmt.Sprint("k", i))
	}
	shelf(t, r.b, keys...)
	asked, reply := 0, r.b.reply
	r.b.reply = func(req *step.Request) *step.Reply { asked++; return reply(req) }
	page := decodeInto[protocol.ListPage](t, r.raw("GET", "/v1/kv/default?values=true", ""))
	if len(page.Keys) != defaultListLimit || asked != 1 {
		t.Errorf("%d keys in %d requests", len(page.Keys), asked)
	}
}

func TestMultiGet(t *testing.T) {
	r := newRig(t)
	r.b.reply = func(req *step.Request) *step.Reply {
		switch string(req.Key) {
		case "one", "\xff":
			return okReply(object(sibling(1, 1, 1, "text/plain", "v-"+string(req.Key))))
		case "two":
			return okReply(object(sibling(1, 1, 1, "", "a"), sibling(2, 1, 2, "", "b")))
		case "late":
			return failure(protocol.ReadQuorumTimeout, false)
		}
		return okReply(nil)
	}
	a := r.want(200, "", "POST", "/v1/kv/default:get", `{"keys":["one","none","two","late",""],"keys64":["_w"]}`,
		"Quorate-Timeout: 5s", "Quorate-Consistency: all")
	got := decodeInto[protocol.BatchReply](t, a).Results
	var status []int
	for _, x := range got {
		status = append(status, x.Status)
	}
	if fmt.Sprint(status) != "[200 404 409 504 400 200]" {
		t.Fatalf("unexpected status %v", status)
	}
	if *got[0].Key != "one" || string(got[0].Value) != "v-one" || got[0].ContentType != "text/plain" ||
		got[0].ETag == "" || got[0].Context == "" || got[0].Receipt == "" {
		t.Errorf("unexpected request %+v", got[0])
	}
	if got[1].Context == "" || got[2].Problem.Code != "siblings" || got[2].Count != 2 || got[2].ETag == "" || got[2].Receipt == "" {
		t.Errorf("unexpected result %+v", got)
	}
	if got[1].Problem.Code != "key_not_found" || len(got[2].Siblings) != 2 || got[2].Context == "" ||
		got[3].Problem.Quorum == nil || got[5].Key64 != "_w" || string(got[5].Value) != "v-\xff" {
		t.Errorf("unexpected result %+v", got)
	}
	if req := r.b.last(t); req.R != protocol.All || req.Timeout <= 0 || req.Timeout.Seconds() > 5 {
		t.Errorf("unexpected request %+v", req)
	}
	a = r.want(200, "", "POST", "/v1/kv/default%3Aget?resolve=newest", `{"keys":["two"]}`)
	if x := decodeInto[protocol.BatchReply](t, a).Results[0]; x.Status != 200 || string(x.Value) != "b" || x.Count != 2 {
		t.Errorf("unexpected result %+v", x)
	}
}

func TestBatch(t *testing.T) {
	r := newRig(t)
	token := version.Context{Bucket: 1, KeyHash: 2, Seen: version.Vector{{Actor: 1, Counter: 1}}}.Token()
	r.b.reply = func(req *step.Request) *step.Reply {
		rep := okReply(object(sibling(1, 1, 1, "", "")))
		if string(req.Key) == "late" {
			rep = failure(protocol.WriteQuorumTimeout, true)
		}
		return rep
	}
	body := `{"operations":[
		{"op":"put","key":"a","value":"aGk=","content_type":"text/plain","ttl_ms":5000,"context":"` + token + `"},
		{"op":"delete","key64":"Yg"},
		{"op":"put","key":"late","value":""},
		{"op":"put","key":"c"},
		{"op":"incr","key":"c"},
		{"op":"put","key":"c","value":"?"},
		{"op":"put","key":"c","value":"","context":"x"},
		{"op":"delete","key":"c","value":""},
		{"op":"put","key":"c","key64":"Yw","value":""},
		{"op":"put","value":""},
		{"op":"put","key":"\ud800","value":""},
		{"op":"put","key":"c","value":"","ttl_ms":-1},
		{"op":"put","key":"c","value":"","content_type":"a\nb"},
		{"op":"put","key":"c","value":"","context":""}
	]}`
	a := r.raw("POST", "/v1/kv/default:batch?w=2&pw=1", body, "Idempotency-Key: 1760000000000-b")
	got := decodeInto[protocol.BatchReply](t, a).Results
	want := []int{204, 204, 504, 400, 400, 400, 400, 400, 400, 400, 400, 400, 400, 400}
	for i, x := range got {
		if x.Status != want[i] || (x.Status >= 400) != (x.Problem != nil) {
			t.Errorf("operation %d got %+v, want status %d, with a problem only if it failed", i, x, want[i])
		}
	}
	if got[0].ETag == "" || got[0].Context == "" || got[2].Problem.Outcome != "unknown" ||
		got[6].Problem.Code != "context_invalid" || got[3].Problem.Outcome != "not_applied" {
		t.Errorf("unexpected result %+v", got)
	}
	seen := map[string]step.Request{}
	for _, req := range r.b.requests() {
		seen[string(req.Key)] = req
	}
	if len(seen) != 3 {
		t.Fatalf("%d requests reached the backend", len(seen))
	}
	put, del := seen["a"], seen["b"]
	if put.Op != protocol.OpPut || string(put.Value) != "hi" || put.Sum != protocol.Checksum([]byte("hi")) ||
		put.TTL.Seconds() != 5 || !put.HasContext || put.W != 2 || put.PW != 1 || put.ContentType != "text/plain" {
		t.Errorf("unexpected request %+v", put)
	}
	if del.Op != protocol.OpDelete || del.ID == put.ID || del.HasContext {
		t.Errorf("unexpected request %+v", del)
	}
	first := put.ID
	r.raw("POST", "/v1/kv/default:batch?w=2&pw=1", body, "Idempotency-Key: 1760000000000-b")
	for _, req := range r.b.requests() {
		if string(req.Key) == "a" && req.ID != first {
			t.Error("a retried operation has another id")
		}
	}
}

// Operations on one key run in request order, so the last write wins.
func TestBatchWritesAKeyInOrder(t *testing.T) {
	r := newRig(t)
	r.b.reply = func(*step.Request) *step.Reply { return okReply(object(sibling(1, 1, 1, "", ""))) }
	var ops []string
	for i := range 300 {
		key := []string{`"key":"k"`, `"key64":"aw"`, `"key":"l"`}[i%3] // "aw" is k, too
		ops = append(ops, fmt.Sprintf(`{"op":"put",%s,"value":%q}`, key, base64.StdEncoding.EncodeToString(fmt.Append(nil, 1000+i))))
	}
	r.want(200, "", "POST", "/v1/kv/default:batch", `{"operations":[`+strings.Join(ops, ",")+`]}`)
	last, n := map[string]string{}, 0
	for _, req := range r.b.requests() {
		if key, value := string(req.Key), string(req.Value); value > last[key] {
			last[key] = value
			n++
		}
	}
	if n != 300 {
		t.Errorf("only %d of 300 writes came behind those that stand before them", n)
	}
}

func TestBatchRefusals(t *testing.T) {
	r := newRig(t)
	many := strings.TrimSuffix(strings.Repeat(`"k",`, validate.MaxBatch+1), ",")
	for _, c := range []struct {
		status             int
		code, target, body string
		headers            []string
	}{
		{400, "invalid_argument", ":get", `{"keys":[]}`, nil},
		{400, "invalid_argument", ":get", `{}`, nil},
		{400, "invalid_argument", ":get", `{"keys":[` + many + `]}`, nil},
		{400, "invalid_argument", ":get", `{"keys":"a"}`, nil},
		{400, "invalid_argument", ":get", `{"key":["a"]}`, nil},
		{400, "invalid_argument", ":get", `{"keys":["a"]} {}`, nil},
		{400, "invalid_argument", ":get", `{"keys":["a"`, nil},
		{400, "invalid_argument", ":get", "{\"keys\":[\"\xff\"]}", nil},
		{400, "invalid_argument", ":get", ``, nil},
		{400, "invalid_argument", ":get", `{"keys":["a"]}`, []string{"Quorate-Read-After: x"}},
		{400, "invalid_argument", ":get", `{"keys":["a"]}`, []string{"If-None-Match: *"}},
		{422, "conditional_needs_strong", ":get", `{"keys":["a"]}`, []string{"If-Match: *"}},
		{415, "unsupported_media", ":get", `{"keys":["a"]}`, []string{"Content-Type: text/plain"}},
		{415, "unsupported_media", ":get", `{"keys":["a"]}`, []string{"Content-Encoding: gzip"}},
		{400, "invalid_argument", ":batch", `{"operations":[]}`, nil},
		{400, "invalid_argument", ":batch", `{"operations":[{"op":"put","key":"a","value":"","if":"x"}]}`, nil},
		{400, "invalid_argument", ":batch", `{"operations":[{"op":"delete","key":"a"}]}`, []string{"Quorate-Context: x"}},
	} {
		r.want(c.status, c.code, "POST", "/v1/kv/default"+c.target, c.body, c.headers...)
	}
	r.want(404, "bucket_not_found", "POST", "/v1/kv/none:get", `{"keys":["a"]}`)
	r.want(400, "invalid_argument", "POST", "/v1/kv/UP:get", `{"keys":["a"]}`)
	// The default Content-Type of curl -d is accepted.
	if a := r.raw("POST", "/v1/kv/default:get", `{"keys":["a"]}`, "Content-Type: application/x-www-form-urlencoded"); a.StatusCode != 200 {
		t.Errorf("with the Content-Type of curl -d: got status %d, want 200", a.StatusCode)
	}
}

// Concurrency is bounded, and a deadline that passes leaves the rest undone.
func TestBatchBounds(t *testing.T) {
	r := newRig(t)
	keys := make([]string, validate.MaxBatch)
	for i := range keys {
		keys[i] = fmt.Sprintf("k%d", i)
	}
	in, release := make(chan struct{}, validate.MaxBatch), make(chan struct{})
	r.b.reply = func(*step.Request) *step.Reply {
		in <- struct{}{}
		<-release
		return okReply(object(sibling(1, 1, 1, "", "v")))
	}
	done := make(chan *answer)
	go func() {
		done <- r.raw("POST", "/v1/kv/default:get", r.json(protocol.MultiGet{Keys: keys, Keys64: []string{}}), "Quorate-Timeout: 60s")
	}()
	for range batch.PartBytes / gate.DefaultMaxValue { // before it is known how large the values are
		<-in
	}
	release <- struct{}{}
	for range batch.NearWidth + 1 - batch.PartBytes/gate.DefaultMaxValue {
		<-in
	}
	select {
	case <-in:
		t.Error("more at a time than batch.NearWidth")
	default:
	}
	close(release)
	a := <-done
	for i, x := range decodeInto[protocol.BatchReply](t, a).Results {
		if x.Status != 200 || *x.Key != keys[i] {
			t.Fatalf("result %d is %+v, want 200 for the key %q", i, x, keys[i])
		}
	}
}

// Operations that miss the batch's deadline are not started, and report that.
func TestBatchDeadline(t *testing.T) {
	var now atomic.Int64
	r := newRig(t, func(o *rigOptions) { o.Now = func() time.Time { return time.UnixMilli(now.Load()) } })
	r.b.reply = func(*step.Request) *step.Reply {
		now.Add(100) // each operation takes its share of the clock
		return okReply(object(sibling(1, 1, 1, "", "")))
	}
	var body protocol.Batch
	for range 200 {
		key, value := "k", ""
		body.Operations = append(body.Operations, protocol.BatchOperation{Op: "put", Key: &key, Value: &value})
	}
	done, late := 0, 0
	for _, x := range decodeInto[protocol.BatchReply](t,
		r.raw("POST", "/v1/kv/default:batch", r.json(body), "Quorate-Timeout: 1s")).Results {
		switch {
		case x.Status == 204:
			done++
		case x.Status == 503 && x.Problem.Code == "overloaded" && x.Problem.Outcome == "not_applied":
			late++
		default:
			t.Errorf("unexpected result %+v", x)
		}
	}
	if done != len(r.b.requests()) || done < 10 || done > 10+batch.NearWidth || done+late != 200 {
		t.Errorf("%d done, %d late", done, late)
	}
}

// The node does not ask again and again for a page that has stopped among dead keys: the client gets the cursor.
func TestAnEmptyPageHasACursor(t *testing.T) {
	r := newRig(t)
	r.b.reply = func(req *step.Request) *step.Reply {
		if req.List.After != nil {
			return &step.Reply{List: &step.ListPage{Complete: true}}
		}
		return &step.Reply{List: &step.ListPage{Complete: true, Next: []byte("dead")}}
	}
	page := decodeInto[protocol.ListPage](t, r.want(200, "", "GET", "/v1/kv/default?limit=1", ""))
	if len(page.Keys) != 0 || page.Cursor == "" || page.Complete != nil {
		t.Fatalf("got %+v, want no keys and a cursor", page)
	}
	if page = decodeInto[protocol.ListPage](t, r.want(200, "", "GET", "/v1/kv/default?cursor="+page.Cursor, "")); page.Complete == nil {
		t.Errorf("got %+v, want the last page", page)
	}
}
