package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

// tool returns a client with Failover for the given endpoints.
func tool(t *testing.T, policy Failover, timeout time.Duration, endpoints ...string) *Client {
	t.Helper()
	c, err := New(Config{Endpoints: endpoints, Failover: &policy, Timeout: timeout})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// endpoint serves h until the test ends, and counts the requests in asked.
func endpoint(t *testing.T, asked *atomic.Int32, h http.HandlerFunc) string {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked.Add(1)
		_, _ = io.Copy(io.Discard, r.Body)
		h(w, r)
	}))
	t.Cleanup(s.Close)
	return s.URL
}

func deadEndpoint() string {
	s := httptest.NewServer(http.NotFoundHandler())
	s.Close()
	return s.URL
}

func answersOK(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "{}") }

func hangsUp(w http.ResponseWriter, _ *http.Request) {
	if conn, _, err := w.(http.Hijacker).Hijack(); err == nil {
		conn.Close()
	}
}

// answersGarbage is a server of another protocol, or a connection that damages the response.
func answersGarbage(w http.ResponseWriter, _ *http.Request) {
	if conn, _, err := w.(http.Hijacker).Hijack(); err == nil {
		_, _ = io.WriteString(conn, "-ERR unknown command\r\n")
		conn.Close()
	}
}

func answersProblem(status int, code, outcome string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		fmt.Fprintf(w, `{"code":%q,"outcome":%q,"retryable":%v}`, code, outcome, status >= 500)
	}
}

func TestFailoverChoosesTheNextNodeAndTheError(t *testing.T) {
	refusal := answersProblem(503, "quorum_unavailable", "not_applied")
	unknown := answersProblem(504, "write_quorum_timeout", "unknown")
	invalid := answersProblem(400, "invalid_argument", "not_applied")
	redirect := http.RedirectHandler("/elsewhere", http.StatusMovedPermanently).ServeHTTP
	proxyFault := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) }
	reading := read("/x")
	repeatable := change(http.MethodPost, "/x", nil)
	once := repeatable.sentOnce()
	type nodes = []http.HandlerFunc // nil stands for one that is down
	for _, test := range []struct {
		name    string
		request route
		nodes   nodes
		asked   int32
		want    string // the code and the outcome; "" for success
	}{
		{"refused, then taken", once, nodes{refusal, answersOK}, 2, ""},
		{"lost, and may be repeated", repeatable, nodes{hangsUp, answersOK}, 2, ""},
		{"lost, and may not", once, nodes{hangsUp, answersOK}, 1, "unreachable unknown"},
		{"unknown, and may not", once, nodes{unknown, answersOK}, 1, "write_quorum_timeout unknown"},
		{"a refusal does not settle an unknown", repeatable, nodes{unknown, refusal}, 2, "write_quorum_timeout unknown"},
		{"all refuse", repeatable, nodes{refusal, refusal}, 2, "quorum_unavailable not_applied"},
		{"no retry helps", repeatable, nodes{invalid, answersOK}, 1, "invalid_argument not_applied"},
		{"nobody is there", once, nodes{nil, nil}, 0, "unreachable not_applied"},
		{"a proxy has no route", once, nodes{http.NotFound, answersOK}, 2, ""},
		{"a proxy fails, and it may be repeated", repeatable, nodes{proxyFault, answersOK}, 2, ""},
		{"a proxy fails, and it may not", once, nodes{proxyFault, answersOK}, 1, "internal unknown"},
		{"a redirect is not followed", once, nodes{redirect}, 1, "bad_answer unknown"},

		// Tools give up once no node answers. A node that is down must not make a failure of one partition look like that.
		{"an answer, then a lost read", reading, nodes{refusal, hangsUp}, 2, "quorum_unavailable not_applied"},
		{"an answer, then a read that is not sent", reading, nodes{refusal, nil}, 1, "quorum_unavailable not_applied"},
		{"an unusable answer, then a read that is not sent", reading, nodes{redirect, nil}, 1, "bad_answer none"},
		{"an answer, then a write that is not sent", once, nodes{refusal, nil}, 1, "quorum_unavailable not_applied"},
		{"an answer, then a lost write", once, nodes{refusal, hangsUp}, 2, "unreachable unknown"},
	} {
		t.Run(test.name, func(t *testing.T) {
			var asked atomic.Int32
			endpoints := make([]string, len(test.nodes))
			for i, h := range test.nodes {
				if h != nil {
					endpoints[i] = endpoint(t, &asked, h)
				}
			}
			for i := range endpoints { // last, so that no live one takes its port
				if endpoints[i] == "" {
					endpoints[i] = deadEndpoint()
				}
			}
			_, err := tool(t, Failover{}, 5*time.Second, endpoints...).fetchBytes(t.Context(), test.request)
			got := ""
			if f, failed := errors.AsType[*Error](err); failed {
				got = fmt.Sprint(f.Code, " ", f.Outcome)
			}
			if got != test.want || asked.Load() != test.asked {
				t.Errorf("got %q after %d requests, want %q after %d", got, asked.Load(), test.want, test.asked)
			}
		})
	}
}

func TestFailoverRepeatsAPutPastAnAnswerThatIsNotHTTP(t *testing.T) {
	var asked atomic.Int32
	c := tool(t, Failover{}, 5*time.Second, endpoint(t, &asked, answersGarbage), endpoint(t, &asked, answersOK))
	if _, err := c.Bucket("b").Put(t.Context(), "k", nil); err != nil {
		t.Error(err)
	}
}

func TestFailoverMayMixSchemesWithoutAToken(t *testing.T) {
	var asked atomic.Int32
	plain := endpoint(t, &asked, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			t.Error("a token was sent without TLS")
		}
		answersOK(w, r)
	})
	const secure = "https://127.0.0.1:1"
	for _, endpoints := range [][]string{{plain, secure}, {secure, plain}} {
		c, err := New(Config{Endpoints: endpoints, Failover: &Failover{}, TokenSource: func() string { return "secret" }})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, err := c.Admin().Status(t.Context()); err != nil {
			t.Error(err)
		}
	}
}

// Some proxies choose the route by the exact text of Host, so a default port must not be added to it.
func TestHostIsSentAsItWasGiven(t *testing.T) {
	var asked atomic.Int32
	proxy := endpoint(t, &asked, func(w http.ResponseWriter, r *http.Request) {
		if r.Host != "kv.example" {
			t.Errorf("%s has the Host %q", r.URL, r.Host)
		}
		answersOK(w, r)
	})
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, strings.TrimPrefix(proxy, "http://"))
	}
	c, err := New(Config{Endpoints: []string{"http://kv.example"}, Failover: &Failover{}, Dial: dial})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_, errKey := c.Bucket("b").Get(t.Context(), "k")
	_, errAdmin := c.Admin().Status(t.Context())
	if err := errors.Join(errKey, errAdmin); err != nil {
		t.Error(err)
	}
}

func TestOrderOfFailedEndpoints(t *testing.T) {
	c := tool(t, Failover{}, time.Second, "a:1", "b:1", "c:1")
	a, b := c.seeds[0], c.seeds[1]
	const second = int64(time.Second)
	want := func(now int64, order, why string) {
		t.Helper()
		got := ""
		for _, n := range c.endpointOrder(now) {
			got += n.addr[:1]
		}
		if got != order {
			t.Errorf("%s: the order is %s, want %s", why, got, order)
		}
	}
	failure := &Error{Retryable: true}
	a.noteAttempt(failure, 0, 6*second)
	want(6*second, "bca", "a was silent for six seconds")
	b.noteAttempt(failure, 6*second, 6*second)
	want(6*second, "cba", "b refused the connection at once")
	want(8*second, "bca", "a quick failure is soon forgotten")
	b.noteAttempt(&Error{Status: http.StatusNotFound}, 8*second, 9*second)
	want(9*second, "bca", "a definite answer is no failure")
	want(200*second, "abc", "a gets another chance")
	a.noteAttempt(failure, 200*second, 205*second)
	want(205*second, "bca", "a reached no quorum")
	a.noteAttempt(nil, 205*second, 205*second)
	want(205*second, "abc", "a has answered")
}

// A node that fails half way through a command is asked once more, and not again for each request.
func TestAFailedEndpointIsAskedLast(t *testing.T) {
	const timeout = 200 * time.Millisecond
	slowly := func(then http.HandlerFunc) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			<-time.After(timeout)
			then(w, r)
		}
	}
	for name, failure := range map[string]http.HandlerFunc{
		"frozen":                  func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
		"cut off from its peers":  slowly(answersProblem(503, "quorum_unavailable", "not_applied")),
		"a proxy without a route": slowly(http.NotFound),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var asked, askedSecond atomic.Int32
			first := endpoint(t, &asked, func(w http.ResponseWriter, r *http.Request) {
				if asked.Load() > 2 {
					failure(w, r)
				}
			})
			c := tool(t, Failover{}, timeout, first, endpoint(t, &askedSecond, answersOK))
			for range 6 {
				if _, err := c.Admin().Metrics(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			if asked.Load() != 3 {
				t.Errorf("the first node was asked %d times, want 3", asked.Load())
			}
		})
	}
}

func TestRoundRobinSpreadsCallsAndGoesRound(t *testing.T) {
	var askedWeak, askedGood atomic.Int32
	weak := endpoint(t, &askedWeak, func(w http.ResponseWriter, r *http.Request) {
		if askedWeak.Load()%4 != 0 {
			answersProblem(503, "overloaded", "not_applied")(w, r)
		}
	})
	retries := 0
	policy := Failover{RoundRobin: true, OnRetry: func(*Error) { retries++ }}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err := tool(t, policy, 5*time.Second, weak).Admin().Metrics(ctx); err != nil || retries != 3 {
		t.Fatalf("got %v after %d retries, want success after 3", err, retries)
	}

	c := tool(t, policy, 5*time.Second, weak, endpoint(t, &askedGood, answersOK))
	askedWeak.Store(0)
	for range 6 {
		if _, err := c.Admin().Metrics(ctx); err != nil {
			t.Fatal(err)
		}
	}
	if askedWeak.Load() != 3 {
		t.Errorf("the failing node got %d of 6 calls, want 3", askedWeak.Load())
	}
}

func TestSlowKindsOfRequestGetTheLongTimeout(t *testing.T) {
	var asked atomic.Int32
	var given atomic.Value
	node := endpoint(t, &asked, func(w http.ResponseWriter, r *http.Request) {
		given.Store(r.Header.Get("Quorate-Timeout"))
		_, _ = io.WriteString(w, `{"results":[{"status":204}]}`)
	})
	c := tool(t, Failover{LongTimeout: 10 * time.Second}, 5*time.Second, node)
	want := func(what, timeout string, err error) {
		t.Helper()
		if err != nil || given.Load() != timeout {
			t.Errorf("%s: got %v and a timeout of %v, want %s", what, err, given.Load(), timeout)
		}
	}
	b := c.Bucket("b")
	_, err := b.Put(t.Context(), "k", make([]byte, largeValue-1))
	want("a small put", "5000ms", err)
	_, err = b.Put(t.Context(), "k", make([]byte, largeValue))
	want("a large put", "10000ms", err)
	large := protocol.BatchOperation{Value: new(strings.Repeat("A", largeValue))}
	_, err = b.SendBatch(t.Context(), protocol.Batch{Operations: []protocol.BatchOperation{large}})
	want("a large batch", "5000ms", err)
	_, err = c.Admin().CreateBucket(t.Context(), protocol.BucketSettings{})
	want("a change of the ring", "10000ms", err)
}

func TestSendBatchKeepsAnUnknownOutcome(t *testing.T) {
	var asked atomic.Int32
	refuses := endpoint(t, &asked, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"results":[{"status":507,"problem":{"code":"insufficient_storage","outcome":"not_applied"}}]}`)
	})
	b := tool(t, Failover{}, 5*time.Second, endpoint(t, &asked, hangsUp), refuses).Bucket("b")
	results, err := b.SendBatch(t.Context(), protocol.Batch{Operations: []protocol.BatchOperation{{IdempotencyKey: "1-a"}}})
	if err != nil || !errors.Is(results[0].Err, ErrOutcomeUnknown) {
		t.Errorf("got %+v and %v, want an unknown outcome", results, err)
	}
}
