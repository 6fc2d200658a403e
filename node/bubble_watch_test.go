package node

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	_ "testing/synctest" // sleeps are virtual
	"time"

	"github.com/quoratedb/quorate/client"
)

// mirror is what a program knows from the Go client's Watch. Values are numbers that only grow.
type mirror struct {
	mu      sync.Mutex
	keys    map[string]int
	newest  map[string]int // including deleted keys
	written map[int]bool
	kinds   map[client.EventKind]int
	err     error
}

func (m *mirror) follow(ctx context.Context, t *testing.T, b *client.Bucket) {
	for e, err := range b.Watch(ctx, client.WatchOptions{Prefix: "in/", Initial: true}) {
		m.mu.Lock()
		m.kinds[e.Kind]++
		switch n, _ := strconv.Atoi(string(e.Data)); {
		case err != nil:
			m.err = err
		case e.Kind == client.EventDelete:
			delete(m.keys, e.Key)
		case e.Kind != client.EventPut:
		case n < m.newest[e.Key]:
			t.Errorf("%s is %d after %d", e.Key, n, m.newest[e.Key])
		default:
			m.keys[e.Key] = n
			m.newest[e.Key] = n
			m.written[n] = true
		}
		m.mu.Unlock()
	}
}

func (m *mirror) is(ok func() bool) func() bool {
	return func() bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		return ok()
	}
}

// The Go client follows a bucket while each node in turn is killed or stopped, until the bucket is deleted.
func TestBubbleWatchSurvivesRestarts(t *testing.T) {
	for _, mode := range []string{`"mode":"strong"`, `"conflict":"lww"`} {
		inBubble(t, 3, func(b *bubble) {
			b.startAll()
			if status, body := b.nodes[0].ask("POST", "/v1/buckets", `{"name":"w",`+mode+`}`); status != 201 {
				t.Fatalf("creating the bucket: got status %d, want 201; body: %s", status, body)
			}
			dial := b.client.Transport.(*http.Transport).DialContext
			c, err := client.New(client.Config{
				Endpoints:   []string{b.nodes[0].addr(7400), b.nodes[1].addr(7400), b.nodes[2].addr(7400)},
				Timeout:     30 * time.Second,
				MaxAttempts: 8,
				Dial:        func(ctx context.Context, network, addr string) (net.Conn, error) { return dial(ctx, network, addr) },
			})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			bucket := c.Bucket("w")
			want := map[string]int{}
			last := 0
			write := func() {
				for range 20 {
					last++
					key := fmt.Sprint("in/", last%7)
					_, err1 := bucket.Put(b.t.Context(), key, []byte(strconv.Itoa(last)))
					_, err2 := bucket.Put(b.t.Context(), "out", nil)
					want[key] = last
					if err := errors.Join(err1, err2); err != nil {
						t.Fatal(err)
					}
					time.Sleep(10 * time.Millisecond)
				}
				key := fmt.Sprint("in/", last%7)
				if _, err := bucket.Delete(b.t.Context(), key); err != nil {
					t.Fatal(err)
				}
				delete(want, key)
			}
			write()
			m := &mirror{keys: map[string]int{}, newest: map[string]int{}, written: map[int]bool{}, kinds: map[client.EventKind]int{}}
			go m.follow(b.t.Context(), t, bucket)
			b.within(10*time.Second, "synced", m.is(func() bool { return m.kinds[client.EventSynced] > 0 }))
			if !m.is(func() bool { return maps.Equal(m.keys, want) })() {
				t.Errorf("%s: the initial keys are not %v", mode, want)
			}
			first := last + 1
			for i, n := range b.nodes {
				write()
				[]func(){n.kill, n.stop}[i%2]()
				write()
				n.start()
				b.whole(time.Minute)
				b.within(30*time.Second, "the watcher has what was written", m.is(func() bool { return maps.Equal(m.keys, want) }))
			}
			if status, body := b.nodes[0].ask("DELETE", "/v1/buckets/w", ""); status != 204 {
				t.Fatalf("deleting the bucket: got status %d, want 204; body: %s", status, body)
			}
			b.within(5*time.Second, "the watch ends", m.is(func() bool { return m.err != nil }))
			if !errors.Is(m.err, client.ErrBucketNotFound) || m.kinds[client.EventSynced] != 1 || m.kinds[client.EventReset] != 0 {
				t.Errorf("%s: the watch ended with %v after the events %v, want ErrBucketNotFound after one synced event and no reset",
					mode, m.err, m.kinds)
			}
			for n := first; n <= last && strings.Contains(mode, "strong"); n++ {
				if !m.written[n] {
					t.Errorf("write %d was not reported", n)
				}
			}
		})
	}
}

// eventStream reads a watch as curl does.
type eventStream struct {
	t      *testing.T
	body   io.ReadCloser
	lines  *bufio.Reader
	cursor string
}

func (n *bubbleNode) watch(query, lastEventID string) *eventStream {
	t := n.b.t
	t.Helper()
	req, _ := http.NewRequest("GET", "http://"+n.addr(7400)+"/v1/watch/"+query, nil)
	req.Header.Set("Last-Event-ID", lastEventID)
	res, err := n.b.client.Do(req)
	if err != nil || res.StatusCode != 200 || res.Header.Get("Content-Type") != "text/event-stream" {
		t.Fatalf("opening the watch: got %v, %v; want 200 and text/event-stream", res, err)
	}
	t.Cleanup(func() { _ = res.Body.Close() })
	return &eventStream{t: t, body: res.Body, lines: bufio.NewReader(res.Body)}
}

// expect checks the next events other than progress, each as its name and data.
func (s *eventStream) expect(patterns ...string) {
	s.t.Helper()
	for event, end := "", time.Now().Add(10*time.Minute); len(patterns) > 0; {
		line, err := s.lines.ReadString('\n')
		if err != nil || time.Now().After(end) {
			s.t.Fatalf("the stream ended or timed out before an event matched %s: %v", patterns[0], err)
		}
		switch name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": "); {
		case name == "id":
			s.cursor = value
		case name == "event":
			event = value
		case name != "data" || event == "progress":
		case !regexp.MustCompile("^" + patterns[0]).MatchString(event + " " + value):
			s.t.Fatalf("%s %.200s, want %s", event, value, patterns[0])
		default:
			patterns = patterns[1:]
		}
	}
}

func TestBubbleWatchStream(t *testing.T) {
	inBubble(t, 1, func(b *bubble) {
		n := b.nodes[0]
		n.conf = func(c *Config) { c.MaxWatches = 2 }
		b.startAll()
		ask := func(want int, method, path, body string) {
			t.Helper()
			if status, got := n.ask(method, path, body); status != want {
				t.Fatalf("%s %s: got %d %s, want status %d", method, path, status, got, want)
			}
		}
		ask(201, "POST", "/v1/buckets", `{"name":"s","mode":"strong","tags":true}`)
		ask(204, "PUT", "/v1/kv/s/old", "0")
		s := n.watch("s", "")
		s.expect("synced")
		ask(204, "PUT", "/v1/kv/s/k?ttl=200s", "v") // longer than any timeout of the server
		s.expect(`put {"key":"k","etag":.*"value":"dg==","expires_ms":\d+,"partition":\d,"index":\d+}`, `delete {"key":"k","etag":`)
		ask(200, "POST", "/v1/kv/s:batch",
			`{"atomic":true,"operations":[{"op":"put","key":"{t}1","value":"MQ=="},{"op":"put","key":"{t}2","value":"Mg=="}]}`)
		s.expect(`put {"key":"{t}1"`, `put {"key":"{t}2"`)

		slow := n.watch("default", "")
		ask(503, "GET", "/v1/watch/s", "")
		for i := range 8 {
			n.put(fmt.Sprint(i), strings.Repeat("x", 1<<20), "")
		}
		b.within(time.Minute, "the slow reader is dropped", func() bool {
			status, _ := n.ask("HEAD", "/v1/watch/s", "")
			return status == 200
		})
		if got, _ := io.ReadAll(slow.body); !strings.Contains(string(got[:200]), "\nid: ") {
			t.Errorf("the slow reader has no cursor: %.200s", got)
		}

		ask(204, "PUT", "/v1/kv/s/before", "1")
		s.expect(`put {"key":"before"`)
		began := time.Now()
		n.stop()
		s.expect(`end {.*"code":"draining"`)
		if time.Since(began) > 5*time.Second {
			t.Errorf("the stop took %v", time.Since(began))
		}
		b.startAll()
		ask(204, "PUT", "/v1/kv/s/after", "2")
		ask(400, "GET", "/v1/watch/s?prefix=other&cursor="+s.cursor, "")
		again := n.watch("s?values=false&cursor=overridden", s.cursor)
		again.expect(`put {"key":"after","etag":"[^,]*","content_type":"[^"]*","partition":`, "synced")

		ask(204, "DELETE", "/v1/buckets/s", "")
		again.expect(`end {.*"code":"bucket_not_found"`)
		ask(201, "POST", "/v1/buckets", `{"name":"s"}`)
		ask(204, "PUT", "/v1/kv/s/new", "3")
		n.watch("s?initial&cursor="+again.cursor, "").expect("reset", `put {"key":"new",.*"context":`, "synced")
	})
}

func TestBubbleBlockedWatcherDoesNotDelayAStop(t *testing.T) {
	inBubble(t, 1, func(b *bubble) {
		b.startAll()
		n := b.nodes[0]
		n.watch("default", "") // never read
		for i := range 8 {
			n.put(fmt.Sprint(i), strings.Repeat("x", 1<<20), "")
		}
		began := time.Now()
		n.stop()
		if time.Since(began) > 5*time.Second {
			t.Errorf("the stop took %v", time.Since(began))
		}
	})
}

// The client knows all nodes, but can reach only the first until its watch has begun there.
func TestBubbleWatchLeavesANodeThatIsCutOff(t *testing.T) {
	for _, mode := range []string{`"mode":"strong"`, `"conflict":"lww"`} {
		inBubble(t, 3, func(b *bubble) {
			b.startAll()
			first := b.nodes[0]
			if status, body := first.ask("POST", "/v1/buckets", `{"name":"w",`+mode+`}`); status != 201 {
				t.Fatalf("creating the bucket: got status %d, want 201; body: %s", status, body)
			}
			var begun atomic.Bool
			dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
				if addr != first.addr(7400) && !begun.Load() {
					return nil, errors.New("not yet")
				}
				return b.client.Transport.(*http.Transport).DialContext(ctx, network, addr)
			}
			c, err := client.New(client.Config{
				Endpoints: []string{first.addr(7400), b.nodes[1].addr(7400), b.nodes[2].addr(7400)},
				Dial:      dial,
			})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			m := &mirror{keys: map[string]int{}, newest: map[string]int{}, written: map[int]bool{}, kinds: map[client.EventKind]int{}}
			go m.follow(b.t.Context(), t, c.Bucket("w"))
			b.within(20*time.Second, "synced", m.is(func() bool { return m.kinds[client.EventSynced] > 0 }))
			begun.Store(true)
			b.split(first)
			b.within(20*time.Second, "the majority takes a write", func() bool {
				status, _ := b.nodes[1].ask("PUT", "/v1/kv/w/in/k", "1")
				return status == 204
			})
			b.within(30*time.Second, "the watcher has the write", m.is(func() bool { return m.keys["in/k"] == 1 }))
		})
	}
}
