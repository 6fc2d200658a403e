package transfer

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/cmd/quorate/internal/connect"
	"github.com/quoratedb/quorate/cmd/quorate/internal/dump"
	"github.com/quoratedb/quorate/internal/testing/testcluster"
)

// The tests share a real cluster, and each has its own buckets.
var (
	endpoints []string
	buckets   atomic.Int64
)

func TestMain(m *testing.M) {
	c, err := testcluster.Start(3)
	if err != nil {
		panic(err)
	}
	endpoints = c.Endpoints
	code := m.Run()
	if err := c.Stop(); err != nil {
		panic(err)
	}
	os.Exit(code)
}

func newName() string { return fmt.Sprint("b", buckets.Add(1)) }

// tamper stands between a client and the cluster. send passes the request on.
type tamper func(r *http.Request, send func() (*http.Response, error)) (*http.Response, error)

func (f tamper) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body != nil { // so that f can look at it, and can answer without cutting the client off
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return nil, err
		}
		r.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(body)), nil }
		r.Body, _ = r.GetBody()
	}
	return f(r, func() (*http.Response, error) { return http.DefaultTransport.RoundTrip(r) })
}

const requestTimeout = 10 * time.Second

// newClient returns a client of the cluster. Unless f is nil, its requests pass a proxy that calls f, and that hangs up
// if f fails.
func newClient(t *testing.T, f tamper) *client.Client {
	addr := endpoints[0]
	if f != nil {
		node, _ := url.Parse(addr)
		proxy := httputil.NewSingleHostReverseProxy(node)
		proxy.Transport = f
		proxy.ErrorLog = log.New(io.Discard, "", 0)
		proxy.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }
		server := httptest.NewServer(proxy)
		t.Cleanup(server.Close)
		addr = server.URL
	}
	c, err := connect.Nodes{Addrs: []string{addr}, Timeout: requestTimeout}.Open()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func reply(status int, body string) (*http.Response, error) {
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(body))}, nil
}

type fates map[string]Fate

func runImport(t *testing.T, m *Import, in io.Reader, f tamper) (fates, error) {
	got := fates{}
	m.Clients = []*client.Client{newClient(t, f), newClient(t, f)}
	m.Timeout = requestTimeout
	m.Checked, m.Created = func() {}, func(string) {}
	if m.Noted == nil {
		m.Noted = func(string) {}
	}
	m.Done = func(_, key string, fate Fate) error {
		got[key] = fate
		return nil
	}
	return got, m.Run(t.Context(), in)
}

func mustImport(t *testing.T, rules Rules, input string, want fates) {
	t.Helper()
	got, err := runImport(t, &Import{Rules: rules}, strings.NewReader(input), nil)
	if err != nil || want != nil && !maps.Equal(got, want) {
		t.Fatalf("got %q and %v, want %q", got, err, want)
	}
}

func export(t *testing.T, c *client.Client, bucket string) (string, error) {
	return exportWithin(t, c, requestTimeout, bucket)
}

func exportWithin(t *testing.T, c *client.Client, timeout time.Duration, bucket string) (string, error) {
	var out strings.Builder
	_, err := (&Export{Client: c, Timeout: timeout, Buckets: []string{bucket}, Progress: func(int64) {}}).Run(t.Context(), &out)
	return out.String(), err
}

// contents exports a bucket, and describes each key in a few words.
func contents(t *testing.T, bucket string) (got map[string]string, text string) {
	got = map[string]string{}
	text, err := export(t, newClient(t, nil), bucket)
	if err == nil {
		err = dump.Read(strings.NewReader(text), nil, func(r dump.Record) error {
			if r.Counter != nil {
				got[r.Key] = fmt.Sprintf("counter %d/%d", r.Counter.Value, r.Counter.Stripes)
			}
			for _, v := range r.Values {
				got[r.Key] += strings.Replace(fmt.Sprintf("[%.20s %s]", v.Data, v.ContentType), " application/octet-stream", "", 1)
				if v.ExpiresMS != 0 { // it shifts by the latency of the write
					got[r.Key] += time.UnixMilli(v.ExpiresMS).UTC().Format("2006-01-02T15")
				}
			}
			return nil
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	return got, text
}

// holds waits until a bucket has these contents, and returns its export. An export reads one replica, which may lag.
func holds(t *testing.T, bucket string, want map[string]string) string {
	t.Helper()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(20 * time.Second); ; <-tick.C {
		if got, text := contents(t, bucket); maps.Equal(got, want) {
			return text
		} else if time.Now().After(end) {
			t.Fatalf("the bucket holds\n%q\nwant\n%q", got, want)
		}
	}
}

const (
	eventual = `{"properties":{"mode":"eventual"}}` + "\n"
	strong   = `{"properties":{"mode":"strong"}}` + "\n"
	// common fits both modes. The values are x, y and z.
	common = `{"key":"text","value":"eA==","content_type":"text/plain"}
{"key64":"_wA","value":""}
{"key":"count","counter":"-42"}
{"key":"zero","counter":"0"}
{"key":"..","counter":"7","stripes":4}
`
	onlyEventual = `{"key":"soon","value":"eA==","expires_ms":4102446600000}
{"key":"both","values":[{"value":"eg==","content_type":"a/b"},{"value":"eQ==","expires_ms":4102446600000},{"value":"eA==","expires_ms":1}]}
{"key":"gone","value":"eA==","expires_ms":1}
`
)

// sample returns an input with all that a mode can hold, and the contents that it gives.
func sample(mode string) (input string, want map[string]string) {
	want = map[string]string{
		"text":     "[x text/plain]",
		"\xff\x00": "[]",
		"count":    "counter -42/0",
		"zero":     "counter 0/0",
		"..":       "counter 7/4",
	}
	if mode == strong {
		return mode + common, want
	}
	want["soon"], want["both"] = "[x]2100-01-01T00", "[z a/b][y]2100-01-01T00"
	return mode + common + onlyEventual, want
}

func all(keys map[string]string, fate Fate) fates {
	out := fates{}
	for key := range keys {
		out[key] = fate
	}
	return out
}

func inBothModes(t *testing.T, test func(t *testing.T, mode string)) {
	t.Parallel()
	for name, mode := range map[string]string{"eventual": eventual, "strong": strong} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, mode)
		})
	}
}

func TestExportThenImport(t *testing.T) {
	inBothModes(t, func(t *testing.T, mode string) {
		from, to := newName(), newName()
		input, want := sample(mode)
		mustImport(t, Rules{Bucket: from}, input, nil)
		text := holds(t, from, want)
		if strings.Contains(text, `"context"`) != (mode == eventual) {
			t.Fatalf("the export must have contexts if and only if the bucket is eventual; got\n%s", text)
		}
		mustImport(t, Rules{Bucket: to}, text, all(want, Written))
		if b, err := getBucket(t.Context(), newClient(t, nil), to); err != nil || b.strong() != (mode == strong) {
			t.Fatalf("got the bucket %+v, %v; want the mode of the exported one", b, err)
		}
		holds(t, to, want)
		mustImport(t, Rules{Bucket: to}, text, all(want, Unchanged))
		mustImport(t, Rules{Bucket: to, Replace: true}, text, nil)
		holds(t, to, want)
	})
}

func TestImportKeepsTagsAndTTL(t *testing.T) {
	t.Parallel()
	from := newName()
	to := newName()
	want := map[string]string{"{t}a": "[x]"}
	properties := `{"properties":{"mode":"strong","tags":true,"ttl_ms":9000000}}`
	mustImport(t, Rules{Bucket: from}, properties+"\n"+`{"key":"{t}a","value":"eA=="}`+"\n", nil)
	mustImport(t, Rules{Bucket: to}, holds(t, from, want), all(want, Written))
	if b, err := getBucket(t.Context(), newClient(t, nil), to); err != nil || !b.Tags || b.TTLMS != 9000000 {
		t.Fatalf("got the bucket %+v, %v; want tags and a TTL of 9000000 ms", b, err)
	}
}

func isWrite(r *http.Request) bool {
	return r.Method == http.MethodPost && !strings.HasSuffix(r.URL.Path, ":get")
}

// Each run gets one write through, and fails without learning its outcome.
func TestInterruptedAfterEveryWrite(t *testing.T) {
	inBothModes(t, func(t *testing.T, mode string) {
		name := newName()
		input, want := sample(mode)
		for range 8 {
			var sent atomic.Int64
			_, _ = runImport(t, &Import{Rules: Rules{Bucket: name}}, strings.NewReader(input),
				func(r *http.Request, send func() (*http.Response, error)) (*http.Response, error) {
					if !isWrite(r) {
						return send()
					}
					if sent.Add(1) == 1 {
						if resp, err := send(); err == nil {
							resp.Body.Close()
						}
					}
					return reply(500, `{"code":"internal","outcome":"unknown"}`)
				})
		}
		mustImport(t, Rules{Bucket: name}, input, nil)
		holds(t, name, want)
	})
}

func TestLostRepliesAreRetried(t *testing.T) {
	inBothModes(t, func(t *testing.T, mode string) {
		name := newName()
		input, want := sample(mode)
		var writes atomic.Int64
		got, err := runImport(t, &Import{Rules: Rules{Bucket: name}}, strings.NewReader(input),
			func(r *http.Request, send func() (*http.Response, error)) (*http.Response, error) {
				resp, err := send()
				if err == nil && isWrite(r) && (writes.Add(1)%2 == 1 || strings.HasSuffix(r.URL.Path, ":batch")) {
					resp.Body.Close()
					return nil, io.ErrUnexpectedEOF
				}
				return resp, err
			})
		delete(got, "gone")
		if err != nil || !maps.Equal(got, all(want, Written)) {
			t.Fatalf("the import gave %v, %v; want every key written", got, err)
		}
		holds(t, name, want)
	})
}

// An earlier increment has reached one replica, so only a read of all is sure to see it.
func TestACounterIsReadFromAllReplicas(t *testing.T) {
	t.Parallel()
	got, err := runImport(t, &Import{Rules: Rules{Bucket: newName()}},
		strings.NewReader(eventual+`{"key":"n","counter":"5"}`),
		func(r *http.Request, send func() (*http.Response, error)) (*http.Response, error) {
			if q := r.URL.Query(); r.Method == http.MethodGet && q.Get("consistency") == "all" && q.Get("sloppy") == "false" {
				return reply(200, `{"value":5}`)
			}
			return send()
		})
	if err != nil || got["n"] != Unchanged {
		t.Fatalf("the import gave %v, %v; want n unchanged", got, err)
	}
}

func TestSomeSiblingsAreCompleted(t *testing.T) {
	t.Parallel()
	r := Rules{Bucket: newName()}
	mustImport(t, r, eventual+`{"key":"k","value":"eA=="}`, nil)
	mustImport(t, r, `{"key":"k","values":[{"value":"eQ=="},{"value":"eA=="}]}`, fates{"k": Written})
	mustImport(t, r, `{"key":"k","value":"eA=="}`, fates{"k": Exists})
	holds(t, r.Bucket, map[string]string{"k": "[y][x]"})
}

// Another client creates the key between the import's read and its write.
func TestAConcurrentWriteSurvives(t *testing.T) {
	inBothModes(t, func(t *testing.T, mode string) {
		r := Rules{Bucket: newName()}
		_, err := runImport(t, &Import{Rules: r}, strings.NewReader(mode+`{"key":"k","value":"eA=="}`),
			func(req *http.Request, send func() (*http.Response, error)) (*http.Response, error) {
				if strings.HasSuffix(req.URL.Path, ":batch") {
					if _, err := newClient(t, nil).Bucket(r.Bucket).Put(t.Context(), "k", []byte("y")); err != nil {
						t.Error(err)
					}
				}
				return send()
			})
		if err != nil {
			t.Fatal(err)
		}
		holds(t, r.Bucket, map[string]string{"k": map[string]string{strong: "[y]", eventual: "[x][y]"}[mode]})
	})
}

func TestKeysThatExist(t *testing.T) {
	inBothModes(t, func(t *testing.T, mode string) {
		r := Rules{Bucket: newName()}
		mustImport(t, r, mode+`{"key":"v","value":"eA=="}
{"key":"v-n","value":"eA=="}
{"key":"n","counter":"5"}
{"key":"far","counter":"-9223372036854775808"}
{"key":"n-v","counter":"5","stripes":2}`, nil)
		before := map[string]string{
			"v":   "[x]",
			"v-n": "[x]",
			"n":   "counter 5/0",
			"far": "counter -9223372036854775808/0",
			"n-v": "counter 5/2",
		}
		input := `{"key":"v","value":"eQ=="}
{"key":"v-n","counter":"3"}
{"key":"n","counter":"3"}
{"key":"far","counter":"3"}
{"key":"n-v","value":"eQ=="}`
		mustImport(t, r, input, all(before, Exists))
		r.Replace = true
		if got, err := runImport(t, &Import{Rules: r, DryRun: true}, strings.NewReader(input),
			refuseWrites(t)); err != nil || !maps.Equal(got, all(before, Written)) {
			t.Fatalf("the dry run gave %v, %v; want every key reported as written", got, err)
		}
		holds(t, r.Bucket, before)
		mustImport(t, r, input, all(before, Written))
		holds(t, r.Bucket, map[string]string{"v": "[y]", "v-n": "counter 3/0", "n": "counter 3/0", "far": "counter 3/0", "n-v": "[y]"})
	})
}

func refuseWrites(t *testing.T) tamper {
	return func(r *http.Request, send func() (*http.Response, error)) (*http.Response, error) {
		if isWrite(r) || r.Method == http.MethodDelete {
			t.Errorf("got %s %s, want no request that writes", r.Method, r.URL.Path)
		}
		return send()
	}
}

func TestWhatAStrongBucketCannotHold(t *testing.T) {
	t.Parallel()
	r := Rules{Bucket: newName()}
	mustImport(t, r, strong+onlyEventual, fates{"soon": Written, "both": HasSiblings, "gone": Expired})
	r.Newest = true
	r.DropExpiry = true
	r.Replace = true
	mustImport(t, r, onlyEventual, fates{"soon": Written, "both": Written, "gone": Expired})
	holds(t, r.Bucket, map[string]string{"soon": "[x]", "both": "[z a/b]"})
}

func TestExpiryInAStrongBucket(t *testing.T) {
	t.Parallel()
	const later = 4102446600000
	r := Rules{Bucket: newName(), Replace: true}
	mustImport(t, r, `{"properties":{"mode":"strong","ttl_ms":3600000}}
{"key":"n","counter":"1"}
{"key":"m","counter":"1","expires_ms":4000000000000}`, nil)
	mustImport(t, r, `{"key":"k","value":"eA==","expires_ms":4102446600000}
{"key":"n","counter":"2","expires_ms":4102446600000}
{"key":"m","counter":"2"}
{"key":"lasting","value":"eA=="}
{"key":"gone","counter":"2","expires_ms":1}`, fates{"k": Written, "n": Written, "m": Written, "lasting": Written, "gone": Expired})
	text, err := export(t, newClient(t, nil), r.Bucket)
	got := map[string]bool{}
	if err == nil {
		err = dump.Read(strings.NewReader(text), nil, func(rec dump.Record) error {
			if rec.Counter != nil {
				rec.Values = []dump.Value{{ExpiresMS: rec.Counter.ExpiresMS}}
			}
			for _, v := range rec.Values {
				got[rec.Key] = v.ExpiresMS != 0
				if got[rec.Key] && (v.ExpiresMS < later-1000 || v.ExpiresMS > later+60_000) {
					t.Errorf("%s expires at %d", rec.Key, v.ExpiresMS)
				}
			}
			return nil
		})
	}
	if want := map[string]bool{"k": true, "n": true, "m": false, "lasting": false}; err != nil || !maps.Equal(got, want) {
		t.Errorf("which keys expire: %v, %v; want %v", got, err, want)
	}
}

func b64(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }

func TestConversionsAndRefusals(t *testing.T) {
	t.Parallel()
	r := Rules{Bucket: newName(), Prefix: "a", Counters: []string{"an"}, Replace: true}
	var input string
	for _, kv := range [][2]string{{"an1", "12"}, {"an2", "012"}, {"a3", "12"}, {"b", "x"},
		{"alarge", strings.Repeat("x", 1<<20+1)}, {"atwice", "1"}, {"atwice", "2"}} {
		input += fmt.Sprintf(`{"key":%q,"value":%q}`+"\n", kv[0], b64(kv[1]))
	}
	mustImport(t, r, eventual+input+`{"key":"an4","value":"MQ==","expires_ms":4102446600000}`,
		fates{"an1": Written, "an2": Written, "a3": Written, "alarge": "value_too_large", "atwice": Written, "an4": HasExpiry})
	holds(t, r.Bucket, map[string]string{"an1": "counter 12/0", "an2": "[012]", "a3": "[12]", "atwice": "[2]"})
}

func TestTheBucketsTTLDoesNotApply(t *testing.T) {
	t.Parallel()
	r := Rules{Bucket: newName()}
	mustImport(t, r, `{"properties":{"mode":"eventual","conflict":"lww","ttl_ms":3600000}}
{"key":"k","value":"eA=="}
{"key":"s","values":[{"value":"eQ=="},{"value":"eA=="}]}
{"key":"n","counter":"1"}`, fates{"k": Written, "s": HasSiblings, "n": IsCounter})
	r.Replace = true
	mustImport(t, r, `{"key":"k","counter":"1"}`, fates{"k": IsCounter})
	holds(t, r.Bucket, map[string]string{"k": "[x]"})
}

func TestSeveralPagesAndBatches(t *testing.T) {
	t.Parallel()
	name := newName()
	input := eventual
	want := map[string]string{}
	for i := range 1100 {
		input, want[fmt.Sprint(i)] = input+fmt.Sprintf(`{"key":"%d","value":"eA=="}`+"\n", i), "[x]"
	}
	mustImport(t, Rules{Bucket: name}, input, all(want, Written))
	holds(t, name, want)
}

// tooLong makes the reply too long if a request names more than one key.
func tooLong(r *http.Request, send func() (*http.Response, error)) (*http.Response, error) {
	var ask struct{ Keys64 []string }
	if r.Method == http.MethodPost {
		body, _ := r.GetBody()
		_ = json.NewDecoder(body).Decode(&ask)
	}
	if limit := r.URL.Query().Get("limit"); len(ask.Keys64) > 1 || limit == "1000" {
		return &http.Response{StatusCode: 200, Body: io.NopCloser(bytes.NewReader(make([]byte, 33<<20)))}, nil
	}
	return send()
}

func TestLongRepliesAreSplit(t *testing.T) {
	name := newName()
	input := eventual + `{"key":"a","value":""}` + "\n" + `{"key":"b","value":""}` + "\n" + `{"key":"c","value":""}`
	want := map[string]string{"a": "[]", "b": "[]", "c": "[]"}
	if got, err := runImport(t, &Import{Rules: Rules{Bucket: name}}, strings.NewReader(input),
		tooLong); err != nil || !maps.Equal(got, all(want, Written)) {
		t.Fatalf("the import gave %v, %v; want every key written", got, err)
	}
	holds(t, name, want)
	if text, err := export(t, newClient(t, tooLong), name); err != nil {
		t.Fatalf("the export gave %q, %v; want success", text, err)
	}
}

func TestABadFileWritesNothing(t *testing.T) {
	t.Parallel()
	for want, c := range map[string]struct {
		rules Rules
		input string
	}{
		"last line is missing": {Rules{Bucket: newName()}, `{"quorate_export":1}` + "\n" + eventual + common},
		"create it":            {Rules{}, common + `{"bucket":"absent","key":"k","value":""}`},
		"second bucket":        {Rules{Bucket: newName()}, eventual + common + `{"bucket":"other","key":"k","value":""}`},
		`from "typo"`:          {Rules{From: []string{"default", "typo"}}, common},
	} {
		name := filepath.Join(t.TempDir(), "input")
		if err := os.WriteFile(name, []byte(c.input), 0o600); err != nil {
			t.Fatal(err)
		}
		f, err := os.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := runImport(t, &Import{Rules: c.rules}, f, refuseWrites(t)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
		f.Close()
	}
}

func TestExportNeedsCompletePages(t *testing.T) {
	t.Parallel()
	const (
		first      = `{"keys":[{"key":"a","value":""}],"cursor":"c","now_ms":1}`
		incomplete = `{"keys":[{"key":"c","value":""}],"complete":false,"now_ms":1}`
		last       = `{"keys":[{"key":"b","value":""},{"key":"c","value":""}],"complete":true,"now_ms":1}`
	)
	run := func(timeout time.Duration, pages ...string) (string, error) {
		c := newClient(t, func(r *http.Request, _ func() (*http.Response, error)) (*http.Response, error) {
			if strings.HasPrefix(r.URL.Path, "/v1/buckets") {
				return reply(200, `{"name":"b","mode":"eventual"}`)
			}
			page := pages[0]
			pages = pages[min(1, len(pages)-1):]
			return reply(200, page)
		})
		return exportWithin(t, c, timeout, "b")
	}
	if text, err := run(time.Millisecond, first, incomplete); !errors.Is(err, ErrIncomplete) || strings.Contains(text, `"end"`) {
		t.Errorf("an incomplete listing gave %v and %s", err, text)
	}
	if text, err := run(time.Minute, first, `{"keys":[{"key":"x","value":""}],"cursor":"d","partial":true,"now_ms":1}`,
		incomplete, last); err != nil || !strings.Contains(text, `"keys":3`) {
		t.Errorf("a listing that recovers gave %v and %s", err, text)
	}
}
