package node

import (
	"bytes"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	_ "testing/synctest" // sleeps are virtual
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/access"
	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/internal/testing/trusttest"
	"github.com/quoratedb/quorate/internal/trust"
	"github.com/quoratedb/quorate/internal/trust/authority"
	"github.com/quoratedb/quorate/node/gate/validate"
	"github.com/quoratedb/quorate/protocol"
)

// All client ports have one set of rules and share one set of limits. Each case here goes to every port of a real
// node that can express it.

func TestBubblePortsValidateAlike(t *testing.T) {
	type request = protocol.Request
	const ok, invalid = protocol.OK, protocol.InvalidArgument
	text := func(n int) string { return strings.Repeat("x", n) }
	asGet := func(q *request) {
		q.Op = protocol.OpGet
		q.Value = nil
	}
	// Each case changes a valid put, and is tried in a last-write-wins and in a strong bucket.
	cases := []struct {
		name        string
		change      func(*request)
		lww, strong protocol.Code
	}{
		{"a plain put", func(*request) {}, ok, ok},
		{"a plain get", asGet, ok, ok},
		{"a missing key", func(q *request) { *q = getOf(q.Bucket, "missing") }, protocol.KeyNotFound, protocol.KeyNotFound},

		{"an empty key", func(q *request) { q.Key = nil }, invalid, invalid},
		{"the longest key", func(q *request) { q.Key = []byte(text(protocol.MaxKey)) }, ok, ok},
		{"a longer key", func(q *request) { q.Key = []byte(text(protocol.MaxKey + 1)) }, protocol.KeyTooLong, protocol.KeyTooLong},
		{"a key of any bytes", func(q *request) { q.Key = []byte("\x00\xff\r\n/../?#") }, ok, ok},
		{"a reserved key", func(q *request) { q.Key = []byte("\xff\xffstripe\x01k") }, invalid, invalid},

		{"an empty value", func(q *request) { q.Value = nil }, ok, ok},
		{"the largest value", func(q *request) { q.Value = []byte(text(portsMaxValue)) }, ok, ok},
		{"a larger value", func(q *request) { q.Value = []byte(text(portsMaxValue + 1)) }, protocol.ValueTooLarge, protocol.ValueTooLarge},

		{"the longest content type", func(q *request) { q.ContentType = text(protocol.MaxContentType) }, ok, ok},
		{"a longer content type", func(q *request) { q.ContentType = text(protocol.MaxContentType + 1) }, invalid, invalid},
		{"a content type beyond ASCII", func(q *request) { q.ContentType = "text/plain; title=\u00e9" }, ok, ok},
		{"a content type with a line break", func(q *request) { q.ContentType = "text/plain\r\nSet-Cookie: a" }, invalid, invalid},

		{"the shortest ttl", func(q *request) { q.TTL = time.Millisecond }, ok, ok},
		{"a shorter ttl", func(q *request) { q.TTL = time.Millisecond - 1 }, invalid, invalid},
		{"the longest ttl", func(q *request) { q.TTL = validate.MaxTTL }, ok, ok},
		{"a longer ttl", func(q *request) { q.TTL = validate.MaxTTL + time.Millisecond }, invalid, invalid},
		{"the longest timeout", func(q *request) { q.Timeout = protocol.MaxDeadline }, ok, ok},
		{"a longer timeout", func(q *request) { q.Timeout = protocol.MaxDeadline + time.Millisecond }, invalid, invalid},

		{"w=1", func(q *request) { q.W = 1 }, ok, invalid},
		{"w above n", func(q *request) { q.W = 1000 }, protocol.QuorumImpossible, invalid},
		{"r on a write", func(q *request) { q.R = 1 }, protocol.UnknownParameter, protocol.UnknownParameter},
		{"w and a consistency", func(q *request) { q.W, q.Consistency = 1, "all" }, invalid, invalid},
		{"an unknown consistency", func(q *request) { q.Consistency = "most" }, invalid, invalid},
		{"a stale read", func(q *request) { asGet(q); q.Consistency = "stale" }, invalid, ok},
		{"a read with a ttl", func(q *request) { asGet(q); q.TTL = time.Hour }, protocol.UnknownParameter, protocol.UnknownParameter},

		{"a malformed context", func(q *request) { q.ContextToken = "junk" }, protocol.ContextInvalid, protocol.ContextInvalid},
		{"a condition", func(q *request) { q.IfMatch = `"1.2.3"` }, protocol.ConditionalNeedsStrong, protocol.PreconditionFailed},
		{"an idempotency key without a time", func(q *request) { q.IdempotencyKey = "mine" }, invalid, invalid},

		{"a malformed bucket name", func(q *request) { q.Bucket = "Upper" }, invalid, invalid},
		{"too long a bucket name", func(q *request) { q.Bucket = text(protocol.MaxBucketName + 1) }, invalid, invalid},
		{"an unknown bucket", func(q *request) { q.Bucket = "none" }, protocol.BucketNotFound, protocol.BucketNotFound},
	}
	inPorts(t, 1, nil, func(r *portsRig) {
		for _, c := range cases {
			for bucket, want := range map[string]protocol.Code{"lww": c.lww, "strong": c.strong} {
				req := putOf(bucket, "k", 1)
				c.change(&req)
				r.expect(c.name+" in "+bucket, req, want)
			}
		}
	})
}

// The node misses the news of a bucket. It must ask the others before it says that there is none.
func TestBubblePortsCatchUpWithTheRing(t *testing.T) {
	inPorts(t, 3, nil, func(r *portsRig) {
		leader := r.leader()
		if r.n == leader {
			r.n = r.nodes[1]
		}
		r.split(r.n)
		r.createBucket(leader, hashring.Bucket{Name: "late", Mode: hashring.Eventual, Conflict: hashring.LWW})
		if _, known := r.n.node.ring.Load().Bucket("late"); known {
			r.t.Fatal("the node has learned of the bucket although it is cut off")
		}

		var asking sync.WaitGroup
		for _, e := range entrances {
			asking.Go(func() {
				if got := e.ask(r, putOf("late", "k", 1)); got != "ok" {
					r.t.Errorf("by %s: got %s, want ok", e.name, got)
				}
			})
		}
		time.Sleep(100 * time.Millisecond)
		r.net.heal()
		asking.Wait()
	})
}

func TestBubblePortsCheckTokensAlike(t *testing.T) {
	node := authority.Subject{Identity: trust.Identity{Role: trust.Node, Name: "n1"}}
	withTrust := func(c *Config) {
		var err error
		c.Trust, err = trusttest.New(t).Issue(node, time.Hour)
		must(t, err)
	}
	inPorts(t, 1, withTrust, func(r *portsRig) {
		create := func(token access.Token) (secret string) {
			var random [32]byte
			copy(random[:], token.Name)
			secret = protocol.NewSecret(random)
			token.Hash = access.HashOf(secret)
			token.CreatedMS = time.Now().UnixMilli()
			token.Rules = access.Rules{{Verbs: access.Write, Bucket: "strong", Prefix: "app"}}
			r.propose(r.n, hashring.Command{Kind: hashring.KindCreateToken, CreateToken: &token})
			return secret
		}
		allowed := putOf("strong", "app1", 1)

		r.expect("without TLS", allowed, protocol.Unauthenticated)
		r.secure = true
		r.expect("without a token", allowed, protocol.Unauthenticated)
		r.secret = protocol.NewSecret([32]byte{1})
		r.expect("with an unknown token", allowed, protocol.Unauthenticated)

		r.secret = create(access.Token{Name: "app", ExpiresMS: time.Now().Add(time.Minute).UnixMilli()})
		r.expect("within the rules", allowed, protocol.OK)
		r.expect("another verb", getOf("strong", "app1"), protocol.PermissionDenied)
		r.expect("another key", putOf("strong", "other", 1), protocol.PermissionDenied)
		r.expect("another bucket", putOf("lww", "app1", 1), protocol.PermissionDenied)
		r.expect("a bucket that does not exist", putOf("none", "app1", 1), protocol.PermissionDenied)
		time.Sleep(time.Minute)
		r.expect("with an expired token", allowed, protocol.Unauthenticated)

		for i, e := range entrances {
			r.secret = create(access.Token{Name: fmt.Sprint("thin", i), Limits: access.Limits{Bytes: 1000}})
			e.ask(r, putOf("strong", "app1", 10_000))
			r.expect("after "+e.name+" has used the token's bytes up", allowed, protocol.RateLimited)
		}
	})
}

// Requests wait while their node is cut off. Those of one port then leave no room for any port.
func TestBubblePortsShareTheSlots(t *testing.T) {
	const limit = 4
	inPorts(t, 3, func(c *Config) { c.MaxInFlight = limit }, func(r *portsRig) {
		waits := getOf("lww", "k")
		fills := map[string]func(){
			"a pipeline of frames": func() { r.send(rawPorts[1], bytes.Repeat(encodeFrames(waits), 10*limit)) },
			"an MGET beside a GET": func() {
				r.send(rawPorts[2], []byte("SELECT 1\r\nMGET a b c d e f g h\r\n"))
				r.send(rawPorts[2], []byte("SELECT 1\r\nGET k\r\n"))
			},
			"a batch beside a GET": func() {
				go r.n.ask("POST", "/v1/kv/lww:get", `{"keys":["a","b","c","d","e","f","g","h"]}`)
				settle()
				r.send(rawPorts[0], encodeHTTP(waits))
			},
		}
		for _, e := range []entrance{byFastPath, byNetHTTP, byFrames, byRedis} {
			fills["requests by "+e.name] = func() {
				for range limit {
					go e.ask(r, waits)
				}
				time.Sleep(100 * time.Millisecond)
			}
		}
		for name, fill := range fills {
			r.split(r.n)
			fill()
			r.expect("after "+name, putOf("lww", "k", 1), protocol.Overloaded)
			for _, path := range []string{"/livez", "/metrics", "/v1/buckets", "/v1/operations", "/v1/cluster/ring"} {
				if status, body := r.n.ask("GET", path, ""); status != http.StatusOK {
					r.t.Errorf("after %s: %s got %d %.200s, want 200", name, path, status, body)
				}
			}
			r.net.heal()
			time.Sleep(5 * time.Second)
			r.expect("when "+name+" has ended", putOf("lww", "k", 1), protocol.OK)
		}
	})
}

// hoard takes all of the node's memory for clients but the given bytes. It cannot be evicted.
func (r *portsRig) hoard(leave int) *intake.Account {
	memory := r.n.node.clients.Memory()
	account := memory.Open(func() {})
	account.Complete()
	must(r.t, account.Grow(int(memory.Stats().Limit)-leave))
	return account
}

func TestBubblePortsShareTheMemory(t *testing.T) {
	inPorts(t, 1, nil, func(r *portsRig) {
		large := putOf("strong", "large", portsMaxValue)
		r.expect("a large put", large, protocol.OK)

		full := r.hoard(0)
		r.expect("a large put without memory", large, protocol.Overloaded)
		r.expect("a large get without memory", getOf("strong", "large"), protocol.Overloaded)
		r.expect("a small put without memory", putOf("strong", "small", 100), protocol.OK)
		r.expect("a small get without memory", getOf("strong", "small"), protocol.OK)
		full.Close()

		defer r.hoard(portsMaxValue * 3 / 2).Close()
		memory := r.n.node.clients.Memory()
		for _, slow := range rawPorts {
			for _, fast := range rawPorts {
				whole := slow.encode(large)
				stalled := r.send(slow, whole[:len(whole)*3/4])
				time.Sleep(3 * time.Second)
				before := memory.Stats().GaveWay
				got := fast.ask(r, large)
				if evicted := memory.Stats().GaveWay - before; got != "ok" || evicted != 1 {
					r.t.Errorf("a put by %s beside a stalled one by %s: got %s after %d evictions, want ok after 1",
						fast.name, slow.name, got, evicted)
				}
				_ = stalled.Close()
				settle()
			}
		}
	})
}

// With a single slot, any client that held it while the node waits would shut out all ports.
func TestBubblePortsOutlastHostileClients(t *testing.T) {
	inPorts(t, 1, func(c *Config) { c.MaxInFlight = 1 }, func(r *portsRig) {
		r.expect("a large put", putOf("strong", "large", portsMaxValue), protocol.OK)
		for _, port := range rawPorts {
			put := port.encode(putOf("strong", "half", portsMaxValue))
			get := port.encode(getOf("strong", "large"))
			for name, sent := range map[string][]byte{
				"garbage":               bytes.Repeat([]byte{0xfe, 0x01, '\n'}, 100),
				"half a large put":      put[:len(put)/2],
				"gets it does not read": bytes.Repeat(get, 8),
			} {
				what := "beside a client that sends " + name + " by " + port.name
				conn := r.send(port, sent)
				r.expect(what, putOf("strong", "k", 1), protocol.OK)
				time.Sleep(30 * time.Second)
				if used := r.n.node.clients.Memory().Stats().Used; used != 0 || !closedWithin(conn, time.Second) {
					r.t.Errorf("%s: after 30 s it is still connected or holds memory (%d bytes)", what, used)
				}
			}
		}
		r.expect("the half that was sent", getOf("strong", "half"), protocol.KeyNotFound)
	})
}

func TestBubblePortsDrain(t *testing.T) {
	inPorts(t, 3, nil, func(r *portsRig) {
		var idle []net.Conn
		for _, port := range rawPorts {
			idle = append(idle, r.send(port, nil))
		}
		r.split(r.n)
		var inFlight sync.WaitGroup
		for _, e := range entrances {
			inFlight.Go(func() {
				got := e.ask(r, putOf("lww", "k", 1))
				if got != protocol.WriteQuorumTimeout.String() && got != protocol.ReplicaFailure.String() {
					r.t.Errorf("a put by %s that was in flight got %s, want its shard's answer", e.name, got)
				}
			})
		}
		time.Sleep(100 * time.Millisecond)
		node := r.n.node
		r.n.node = nil
		halt(r.t, r.n.name, node)
		inFlight.Wait()
		for i, conn := range idle {
			if !closedWithin(conn, time.Second) {
				r.t.Errorf("an idle connection of %s has outlived the node", rawPorts[i].name)
			}
		}
		r.n.host.unplug()
	})
}
