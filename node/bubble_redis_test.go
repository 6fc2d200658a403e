package node

import (
	"fmt"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	_ "testing/synctest" // sleeps are virtual
	"time"

	"github.com/quoratedb/quorate/internal/testing/resptest"
	"github.com/quoratedb/quorate/internal/testing/trusttest"
	"github.com/quoratedb/quorate/internal/trust"
	"github.com/quoratedb/quorate/internal/trust/authority"
)

const redisPortNumber = 7404

// redisRig is a cluster whose databases are a strong bucket, a last-write-wins one, one with siblings, none,
// and a strong bucket with tags.
type redisRig struct {
	*bubble
	outside *memHost
}

func newRedisRig(b *bubble) redisRig {
	for _, n := range b.nodes {
		n.conf = func(c *Config) {
			c.Redis = n.addr(redisPortNumber)
			c.RedisDatabases = []string{"s", "lww", "default", "none", "tags"}
			c.Insecure = true
			c.MaxInFlight = 1024
		}
	}
	return redisRig{b, b.net.plug("10.0.0.101")}
}

func (r redisRig) dial(n *bubbleNode) *resptest.Client {
	r.t.Helper()
	c, err := r.outside.dial(r.t.Context(), n.addr(redisPortNumber))
	must(r.t, err)
	r.t.Cleanup(func() { _ = c.Close() })
	return resptest.New(c)
}

func (r redisRig) play(n *bubbleNode, script string) {
	r.t.Helper()
	for _, wrong := range r.dial(n).Play(script) {
		r.t.Errorf("the script got a wrong reply: %v", wrong)
	}
}

// together runs f on six connections at once, spread over the nodes.
func (r redisRig) together(nodes []*bubbleNode, f func(i int, c *resptest.Client)) {
	var wg sync.WaitGroup
	for i := range 6 {
		c := r.dial(nodes[i%len(nodes)])
		wg.Go(func() { f(i, c) })
	}
	wg.Wait()
}

func TestBubbleRedis(t *testing.T) {
	script, err := os.ReadFile("testdata/redis.txt")
	must(t, err)
	inBubble(t, 3, func(b *bubble) {
		r := newRedisRig(b)
		b.startAll()
		(&twoWays{bubble: b}).strongBucket("s")
		if status, body := b.nodes[0].ask("POST", "/v1/buckets", `{"name":"lww","conflict":"lww"}`); status != 201 {
			t.Fatalf("creating the bucket: got status %d, want 201; body: %s", status, body)
		}
		r.play(b.nodes[0], string(script))
		r.databases()
		r.tags()
		r.besideHTTP()
		r.scans()
		r.lockOfADeadHolder()
		r.races()
		r.failover()
		r.noMajority()
	})
}

func (r redisRig) databases() {
	r.play(r.nodes[1], `
		SET k strong => +OK
		SELECT 2 => -ERR not_supported: bucket default keeps concurrent values as siblings...
		SELECT 3 => -ERR bucket_not_found: there is no bucket none; create it with...
		SELECT 5 => -ERR DB index is out of range...
		GET k => "strong"
		SELECT 1 => +OK
		GET k => nil
		SET k 1 EX 100 => +OK
		TTL k => :100
		MSET k 2 l 3 => +OK
		MGET k l m => ["2" "3" nil]
		SCAN 0 => ["0" ["k" "l"]]
		SET k 3 NX => -ERR conditional_needs_strong: set with NX, XX...
		SET k 3 XX => -ERR conditional_needs_strong...
		SET k 3 GET => -ERR conditional_needs_strong...
		SET k 3 KEEPTTL => -ERR conditional_needs_strong...
		INCR k => -ERR conditional_needs_strong: incr needs a strong bucket, and lww is last-write-wins
		APPEND k x => -ERR conditional_needs_strong...
		EXPIRE k 1 => -ERR conditional_needs_strong...
		DEL k m => :1
		DEL k => :0
		DBSIZE => :1`)
}

// Keys with one tag are written by one log entry, and read at one instant.
func (r redisRig) tags() {
	n := r.nodes[0]
	n.ask("POST", "/v1/buckets", `{"name":"tags","mode":"strong","tags":true}`)
	r.play(n, `
		SELECT 4 => +OK
		MSET {u}a 0 {v}a 3 => +OK
		MSET {u}a 0 {u}b 2 {u}a 1 => +OK
		MGET {u}b {u}c {u}a {u}b => ["2" nil "1" "2"]
		MGET {u}a {v}a => ["1" "3"]
		MGET `+strings.Join(numbered("{u}", 129), " ")+` => -ERR invalid_argument: an atomic batch must have...`)
	_, body := n.ask("GET", "/v1/kv/tags?prefix=%7Bu%7D", "")
	if etags := regexp.MustCompile(`"etag":[^,]*`).FindAllString(body, -1); len(etags) != 2 || etags[0] != etags[1] {
		r.t.Errorf("want two keys with one version: %s", body)
	}
}

func (r redisRig) besideHTTP() {
	n := r.nodes[0]
	n.ask("PUT", "/v1/kv/s/text", "41")
	n.ask("POST", "/v1/counter/s/kept", `{"delta":5,"stripes":4}`)
	r.play(n, "APPEND kept 1 => -ERR conflict: ...\nGETDEL kept => -ERR conflict: ...\nGETEX kept PERSIST => \"5\"\nDEL kept => :1")
	for db, bucket := range []string{"s", "lww"} {
		n.ask("POST", "/v1/counter/"+bucket+"/striped", `{"delta":5,"stripes":4}`)
		r.play(n, fmt.Sprintf("SELECT %d => +OK\nGET striped => \"5\"\nDEL striped => :1\nGET striped => nil", db))
	}
	r.play(n, "INCR text => :42\nSET number 9 => +OK")
	if status, body := n.ask("POST", "/v1/counter/s/number", `{"delta":1}`); !strings.Contains(body, `"value":10`) {
		r.t.Errorf("a number from SET is no counter, so INCR needs a read: %d %s", status, body)
	}
	const series = `quorate_redis_requests_total{code="ok",command="incr",mode="strong",op="increment"}`
	if _, body := n.ask("GET", "/metrics", ""); !strings.Contains(body, series) {
		r.t.Errorf("the metrics lack the series %s", series)
	}
}

// A scan returns each key once, although its pages come by different connections.
func (r redisRig) scans() {
	keys := numbered("scan", 25)
	r.play(r.nodes[0], "MSET "+strings.Join(keys, " v ")+" v => +OK")
	var got []string
	for cursor, pages := "0", 0; pages == 0 || cursor != "0"; pages++ {
		reply := r.dial(r.nodes[0]).Ask("SCAN " + cursor + " MATCH scan* COUNT 10")
		words := regexp.MustCompile(`[^\[\]" ]+`).FindAllString(reply, -1)
		cursor, got = words[0], append(got, words[1:]...)
		if pages > 3 {
			r.t.Fatalf("the scan takes more than 4 pages; last reply: %s", reply)
		}
		if cursor != "0" {
			r.play(r.nodes[1], "SCAN "+cursor+" => -ERR invalid cursor...")
			r.play(r.nodes[0], "SELECT 1 => +OK\nSCAN "+cursor+" => -ERR invalid cursor...")
		}
	}
	slices.Sort(keys)
	if !slices.Equal(got, keys) {
		r.t.Errorf("the scan returned %v, want %v", got, keys)
	}
}

func (r redisRig) lockOfADeadHolder() {
	r.play(r.nodes[0], "SET lock a NX EX 2 => +OK")
	time.Sleep(1900 * time.Millisecond)
	r.play(r.nodes[1], "SET lock b NX EX 2 => nil")
	c := r.dial(r.nodes[1])
	r.within(2*time.Second, "the lock is free", func() bool { return c.Ask("SET lock b NX EX 2") == "+OK" })
	r.play(r.nodes[0], "DELEX lock IFEQ a => :0")
}

// Commands that read and then write are atomic across nodes.
func (r redisRig) races() {
	r.nodes[0].ask("PUT", "/v1/kv/s/sum", "100")
	r.play(r.nodes[0], "SET prize gold => +OK")
	var mu sync.Mutex
	seen := map[string]int{}
	r.together(r.nodes, func(i int, c *resptest.Client) {
		replies := c.Do("GETDEL prize", "APPEND log x", "APPEND log x", "INCR sum", fmt.Sprint("SET turn t", i, " GET"))
		mu.Lock()
		defer mu.Unlock()
		for _, reply := range replies {
			seen[reply]++
		}
	})
	for reply, count := range seen { // nil comes from five times GETDEL and from the first SET
		if reply[0] == '-' || reply == "nil" && count != 6 || reply != "nil" && count != 1 {
			r.t.Errorf("got the reply %s %d times, want no error, nil 6 times and every other reply once", reply, count)
		}
	}
	r.play(r.nodes[0], "STRLEN log => :12\nGET sum => \"106\"")
}

// Increments in flight when their primary dies are counted once.
func (r redisRig) failover() {
	victim := r.nodes[2]
	key := url.PathEscape(string(victim.led("count")))
	r.net.cut([]string{victim.ip}, []string{r.nodes[0].ip}, false) // n1 hears no replies from it
	var mu sync.Mutex
	acked, unknown := 0, 0
	var wg sync.WaitGroup
	wg.Go(func() {
		r.together(r.nodes[:2], func(_ int, c *resptest.Client) {
			for range 3 {
				began, reply := time.Now(), c.Ask("INCR "+key)
				mu.Lock()
				switch {
				case time.Since(began) >= 4*time.Second:
					r.t.Errorf("INCR got %s after %v, want a reply in under 4s", reply, time.Since(began))
				case reply[0] == ':':
					acked++
				case strings.HasPrefix(reply, "-UNKNOWN "):
					unknown++
				case !strings.HasPrefix(reply, "-UNAVAILABLE "):
					r.t.Errorf("INCR got %s, want a number, -UNKNOWN or -UNAVAILABLE", reply)
				}
				mu.Unlock()
			}
		})
	})
	time.Sleep(300 * time.Millisecond)
	victim.kill()
	wg.Wait()
	reply := r.dial(r.nodes[0]).Ask("GET " + key)
	if n, _ := strconv.Atoi(strings.Trim(reply, `"`)); n < acked || n > acked+unknown || acked < 12 {
		r.t.Errorf("%s stored, %d acknowledged, %d unknown", reply, acked, unknown)
	}
}

// Without a majority, a whole pipeline is answered in time, and the connection stays.
func (r redisRig) noMajority() {
	key := url.PathEscape(string(r.nodes[0].led("alone")))
	r.nodes[1].kill()
	began := time.Now()
	got := r.dial(r.nodes[0]).Do("SET "+key+" v", "INCR n", "GET k", "ECHO alive")
	if !slices.EqualFunc(got, []string{"-UNKNOWN ...", "-UNAVAILABLE ...", "-UNAVAILABLE ...", `"alive"`}, resptest.Matches) ||
		time.Since(began) >= 4*time.Second {
		r.t.Errorf("got %q after %v, want -UNKNOWN, -UNAVAILABLE twice and the echo in under 4s", got, time.Since(began))
	}
}

func TestBubbleRedisIsGuarded(t *testing.T) {
	inBubble(t, 1, func(b *bubble) {
		r, n := newRedisRig(b), b.nodes[0]
		dir, err := trusttest.New(b.t).Issue(authority.Subject{Identity: trust.Identity{Role: trust.Node, Name: n.name}}, time.Hour)
		must(b.t, err)
		n.conf = func(c *Config) { c.Redis, c.Trust = n.addr(redisPortNumber), dir }
		n.start()
		r.play(n, "GET k => -NOAUTH unauthenticated: this cluster requires TLS...")
	})
}
