package node

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	_ "testing/synctest" // sleeps are virtual
	"time"

	"github.com/quoratedb/quorate/node/gate/validate"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/testswitch"
	"github.com/quoratedb/quorate/protocol"
)

// readStrong parses the strong-mode fields of an HTTP response.
func readStrong(t *testing.T, q protocol.Request, r *protocol.Reply, h http.Header, body []byte) {
	t.Helper()
	s := &r.Strong
	if tag := h.Get("ETag"); strings.Contains(tag, ".") {
		var ok bool
		parsed, ok := render.ParseVersionETag(tag)
		s.Version = protocol.Version(parsed)
		if !ok {
			t.Fatalf("the ETag %s does not parse as a version", tag)
		}
	}
	if word := h.Get("Quorate-Consistency"); word != "" {
		var f *render.Fault
		s.Level, f = validate.Level(word)
		if f != nil {
			t.Fatalf("the Quorate-Consistency header %q names no level: %v", word, f)
		}
	}
	if label := h.Get("Quorate-Stale"); label != "" {
		s.Stale = true
		if _, err := fmt.Sscanf(label, "applied=%d", &s.Applied); err != nil {
			t.Fatalf("got Quorate-Stale %q, want applied=N: %v", label, err)
		}
	}
	if q.Op == protocol.OpIncrement && r.Status == 200 {
		var c struct{ Value int64 }
		if err := json.Unmarshal(body, &c); err != nil {
			t.Fatalf("cannot decode the answer to an increment, %s: %v", body, err)
		}
		s.Counted, s.Count = true, c.Value
	}
}

// The suite for strong buckets, on full nodes, over both ports.
func TestBubbleBothWaysStrong(t *testing.T) {
	const put, get, head, del, add = protocol.OpPut, protocol.OpGet, protocol.OpHead, protocol.OpDelete, protocol.OpIncrement
	type Q = protocol.Request
	inTwoWays(t, 3, func(w *twoWays) {
		w.startAll()
		w.strongBucket("s")
		n := w.nodes[0]
		etag := func(r protocol.Reply) string { return r.Strong.Version.ETag() }
		wrote := func(do way, key []byte) string {
			return etag(do(n, Q{Op: put, Bucket: "s", Key: key, Value: []byte("v"), ContentType: "text/plain"}))
		}
		overwritten := func(do way, key []byte) string {
			first := wrote(do, key)
			wrote(do, key)
			return first
		}
		deleted := func(do way, key []byte) string {
			first := wrote(do, key)
			do(n, Q{Op: del, Bucket: "s", Key: key})
			return first
		}
		counted := func(do way, key []byte) string {
			return etag(do(n, Q{Op: add, Bucket: "s", Key: key, Delta: 40}))
		}
		stamp := fmt.Sprint(time.Now().UnixMilli())
		for _, c := range []oneCase{
			{name: "put", q: Q{Op: put, Value: []byte("v")}, status: 204},
			{name: "create", q: Q{Op: put, Value: []byte("v"), IfNoneMatch: "*"}, status: 201},
			{name: "create what is there", before: wrote, q: Q{Op: put, IfNoneMatch: "*"}, status: 412, code: "precondition_failed"},
			{name: "swap", before: wrote, use: "match", q: Q{Op: put, Value: []byte("w")}, status: 204},
			{
				name:   "swap too late",
				before: overwritten,
				use:    "match",
				q:      Q{Op: put, Value: []byte("w")},
				status: 412,
				code:   "precondition_failed",
			},
			{
				name:   "swap the deleted",
				before: deleted,
				use:    "match",
				q:      Q{Op: put, Value: []byte("w")},
				status: 412,
				code:   "precondition_failed",
			},
			{name: "swap anything", before: wrote, q: Q{Op: put, IfMatch: "*"}, status: 204},
			{name: "swap nothing", q: Q{Op: put, IfMatch: "*"}, status: 412, code: "precondition_failed"},
			{name: "weak tag", q: Q{Op: put, IfMatch: `W/"1.1.1"`}, status: 412, code: "precondition_failed"},
			{name: "delete", before: wrote, use: "match", q: Q{Op: del}, status: 204},
			{name: "delete nothing", q: Q{Op: del}, status: 204},
			{name: "delete too late", before: overwritten, use: "match", q: Q{Op: del}, status: 412, code: "precondition_failed"},
			{name: "add", before: counted, use: "match", q: Q{Op: add, Delta: -42}, status: 200},
			{name: "add nothing", q: Q{Op: add}, status: 200},
			{name: "add too much", before: counted, q: Q{Op: add, Delta: 1<<63 - 1}, status: 409, code: "conflict"},
			{name: "add to a value", before: wrote, q: Q{Op: add, Delta: 1}, status: 409, code: "conflict"},
			{name: "get", before: wrote, q: Q{Op: get}, status: 200, sameKey: true},
			{name: "get by quorum", before: wrote, q: Q{Op: get, Consistency: "quorum", Newest: true}, status: 200, sameKey: true},
			{name: "get by replica", before: wrote, q: Q{Op: get, Consistency: "replica"}, status: 200, sameKey: true},
			{name: "get the deleted", before: deleted, q: Q{Op: get}, status: 404, code: "key_not_found", sameKey: true},
			{name: "get nothing", q: Q{Op: get}, status: 404, code: "key_not_found", sameKey: true},
			{name: "get what is known", before: wrote, use: "none match", q: Q{Op: get}, status: 304, sameKey: true},
			{name: "get as asked", before: wrote, use: "match", q: Q{Op: get}, status: 200, sameKey: true},
			{
				name:    "get another one",
				before:  wrote,
				q:       Q{Op: get, IfMatch: `"1.1.1"`},
				status:  412,
				code:    "precondition_failed",
				sameKey: true,
			},
			{name: "head", before: wrote, q: Q{Op: head}, status: 200, sameKey: true},

			{name: "r", q: Q{Op: get, R: 1}, status: 400, code: "invalid_argument", sameKey: true},
			{name: "w", q: Q{Op: put, W: 1}, status: 400, code: "invalid_argument", sameKey: true},
			{name: "pw", q: Q{Op: put, PW: 1}, status: 400, code: "invalid_argument", sameKey: true},
			{name: "sloppy", q: Q{Op: put, Sloppy: protocol.Yes}, status: 400, code: "invalid_argument", sameKey: true},
			{name: "ttl", q: Q{Op: put, TTL: time.Microsecond}, status: 400, code: "invalid_argument", sameKey: true},
			{name: "context", q: Q{Op: put, ContextToken: "AAAA"}, status: 400, code: "context_invalid", sameKey: true},
			{name: "session", q: Q{Op: get, AfterToken: "AAAA"}, status: 400, code: "context_invalid", sameKey: true},
			{name: "word of a write", q: Q{Op: put, Consistency: "quorum"}, status: 400, code: "invalid_argument", sameKey: true},
			{name: "word of eventual buckets", q: Q{Op: get, Consistency: "one"}, status: 400, code: "invalid_argument", sameKey: true},
			{name: "both conditions", q: Q{Op: put, IfMatch: "*", IfNoneMatch: "*"}, status: 400, code: "invalid_argument", sameKey: true},
			{name: "no tag", q: Q{Op: put, IfMatch: "1.1.1"}, status: 400, code: "invalid_argument", sameKey: true},
			{name: "not nothing", q: Q{Op: put, IfNoneMatch: `"1.1.1"`}, status: 400, code: "invalid_argument", sameKey: true},
			{name: "too old", q: Q{Op: put, IdempotencyKey: "1-a"}, status: 409, code: "idempotency_expired", sameKey: true},
			{
				name:    "condition on an eventual counter",
				q:       Q{Op: add, Bucket: "default", Delta: 1, IfMatch: "*"},
				status:  422,
				code:    "conditional_needs_strong",
				sameKey: true,
			},
		} {
			if c.q.Bucket == "" {
				c.q.Bucket = "s"
			}
			c.pick = n.led
			c.run(w, n)
		}
		w.strongEverywhere()
		w.strongOnce(n, stamp)
	})
}

// strongBucket makes a bucket and waits until all of it is served.
func (w *twoWays) strongBucket(name string) {
	w.t.Helper()
	n := w.nodes[0]
	if status, body := n.ask("POST", "/v1/buckets", `{"name":"`+name+`","mode":"strong"}`); status != 201 {
		w.t.Fatalf("creating the bucket: got status %d, want 201; body: %s", status, body)
	}
	w.within(5*time.Second, "every partition has an active primary", func() bool {
		for _, n := range w.nodes {
			r := n.node.ring.Load()
			for i := range r.Partitions {
				if c := r.Partitions[i].Strong; c == nil || !c.Activated {
					return false
				}
			}
		}
		return true
	})
}

// led returns a key with this prefix whose strong primary is this node, so that replies name no other
// node.
func (n *bubbleNode) led(prefix string) []byte {
	r := n.node.ring.Load()
	for i := 0; ; i++ {
		key := fmt.Appendf(nil, "%s %d", prefix, i)
		if r.Partitions[r.PartitionOf(protocol.Hash("s", key))].Primary == n.node.self {
			return key
		}
	}
}

// strongEverywhere checks that any node accepts any request. A non-primary refuses one only if told not to
// forward.
func (w *twoWays) strongEverywhere() {
	w.t.Helper()
	key := []byte("everywhere")
	refused := 0
	for _, n := range w.nodes {
		c := oneCase{
			name:   "at " + n.name,
			asIs:   true,
			q:      protocol.Request{Op: protocol.OpPut, Bucket: "s", Key: key, Value: []byte(n.name)},
			status: 204,
		}
		c.run(w, n)
		for _, word := range []string{"leader", "quorum", "replica"} {
			c = oneCase{
				name:    word + " at " + n.name,
				asIs:    true,
				q:       protocol.Request{Op: protocol.OpGet, Bucket: "s", Key: key, Consistency: word},
				status:  200,
				sameKey: true,
			}
			c.run(w, n)
		}
		rep := w.byFrames(n, protocol.Request{Op: protocol.OpPut, Bucket: "s", Key: key, OwnerOnly: true})
		if rep.Status == 204 {
			continue
		}
		refused++
		c = oneCase{
			name:    "not the primary",
			asIs:    true,
			q:       protocol.Request{Op: protocol.OpPut, Bucket: "s", Key: key, OwnerOnly: true},
			status:  421,
			code:    "not_owner",
			sameKey: true,
		}
		c.run(w, n)
		if primary := w.nodes[0].node.ring.Load().Partitions[rep.Partition].Primary; len(rep.Owners) == 0 ||
			rep.Owners[0] != w.nameOf(primary) {
			w.t.Errorf("%v are named, the primary is %s", rep.Owners, w.nameOf(primary))
		}
	}
	if refused != len(w.nodes)-1 {
		w.t.Errorf("%d of %d nodes are no primary", refused, len(w.nodes))
	}
}

func (w *twoWays) nameOf(sid [16]byte) string {
	self := render.Self{}
	return self.NodeName(w.nodes[0].node.ring.Load(), sid)
}

// strongOnce checks that an idempotency key identifies one write across ports and nodes.
func (w *twoWays) strongOnce(n *bubbleNode, stamp string) {
	w.t.Helper()
	q := protocol.Request{Op: protocol.OpIncrement, Bucket: "s", Key: []byte("once"), Delta: 3, IdempotencyKey: stamp + "-once"}
	first := w.byHTTP(n, q)
	for _, n := range w.nodes {
		again := w.byFrames(n, q)
		if again.Status != 200 || again.Strong.Count != 3 || again.Strong.Version != first.Strong.Version || !again.Strong.Again {
			w.t.Errorf("a repeated increment got %+v, want 200, count 3, Again set and the version of the first answer, %+v", again, first)
		}
	}
	q.Delta++
	if rep := w.byFrames(n, q); rep.Code != "idempotency_mismatch" || rep.Status != 422 {
		w.t.Errorf("another delta under the same idempotency key got %+v, want 422 idempotency_mismatch", rep)
	}
}

// When the primary dies, a write with an idempotency key continues at the next one. Without a majority,
// requests are refused as not applied, and stale reads are labelled.
func TestBubbleBothWaysStrongInTrouble(t *testing.T) {
	const put, get, add = protocol.OpPut, protocol.OpGet, protocol.OpIncrement
	type Q = protocol.Request
	inTwoWays(t, 3, func(w *twoWays) {
		w.startAll()
		w.strongBucket("s")
		n := w.nodes[0]
		second := w.nodes[1]
		last := w.nodes[2]
		key := last.led("count")
		other := second.led("other")
		for _, k := range [][]byte{key, other} {
			if rep := w.byHTTP(n, Q{Op: add, Bucket: "s", Key: k, Delta: 1}); rep.Status != 200 {
				t.Fatalf("the first increment got %+v, want 200", rep)
			}
		}
		value := last.led("value")
		if rep := w.byHTTP(n, Q{Op: put, Bucket: "s", Key: value, Value: []byte("v")}); rep.Status != 204 {
			t.Fatalf("the put got %+v, want 204", rep)
		}
		// A full disk stops the writes that its node leads, but not those that it forwards.
		n.node.testing.Set(testswitch.Faults{DiskFull: true})
		time.Sleep(2 * time.Second)
		for _, c := range []oneCase{
			{name: "full disk", q: Q{Op: put, Value: []byte("v")}, status: 507, code: "insufficient_storage", pick: n.led},
			{name: "through a full disk", q: Q{Op: put, Value: []byte("v")}, status: 204, pick: second.led},
			{name: "delete at a full disk", q: Q{Op: protocol.OpDelete}, status: 204, pick: n.led},
			{name: "read at a full disk", q: Q{Op: get}, status: 404, code: "key_not_found", sameKey: true, pick: n.led},
		} {
			c.q.Bucket = "s"
			c.run(w, n)
		}
		n.node.testing.Set(testswitch.Faults{DiskFull: false})
		time.Sleep(2 * time.Second)
		last.kill()
		for i, do := range []way{w.byHTTP, w.byFrames} {
			rep := do(n, Q{
				Op:             add,
				Bucket:         "s",
				Key:            key,
				Delta:          1,
				Timeout:        20 * time.Second,
				IdempotencyKey: fmt.Sprintf("%d-%d", time.Now().UnixMilli(), i),
			})
			if rep.Status != 200 || rep.Strong.Count != int64(i)+2 {
				t.Errorf("increment %d got %+v, want 200 and count %d", i, rep, i+2)
			}
			// Partitions with another primary have noticed nothing.
			rep = do(n, Q{Op: get, Bucket: "s", Key: other})
			if rep.Status != 200 || rep.ServedBy != second.name {
				t.Errorf("read %d of a partition with another primary got %+v, want 200 from %s", i, rep, second.name)
			}
		}
		second.kill()
		time.Sleep(10 * time.Second) // until everybody knows
		for _, c := range []oneCase{
			{name: "write", q: Q{Op: put, Value: []byte("v")}, status: 503, code: "primary_unavailable"},
			{
				name:   "named write",
				q:      Q{Op: put, IdempotencyKey: fmt.Sprint(time.Now().UnixMilli()) + "-a"},
				status: 503,
				code:   "primary_unavailable",
			},
			{name: "read", q: Q{Op: get}, status: 503, code: "primary_unavailable", sameKey: true},
			{name: "read by quorum", q: Q{Op: get, Consistency: "quorum"}, status: 504, code: "read_quorum_timeout", sameKey: true},
			{name: "read of a replica", q: Q{Op: get, Consistency: "replica"}, status: 503, code: "primary_unavailable", sameKey: true},
		} {
			c.asIs = true
			c.q.Bucket = "s"
			c.q.Key = other
			c.q.Timeout = time.Second
			c.run(w, n)
		}
		// An isolated primary cannot know whether the others accepted the write.
		for _, c := range []oneCase{
			{name: "write at a primary without others", q: Q{Op: put, Value: []byte("v")}, status: 504, code: "write_quorum_timeout"},
			{name: "read at a primary without others", q: Q{Op: get}, status: 504, code: "read_quorum_timeout", sameKey: true},
		} {
			c.pick = n.led
			c.q.Bucket = "s"
			c.q.Timeout = time.Second
			c.run(w, n)
		}
		// The dead nodes are the two others, so this one shows all that it has applied.
		stale := oneCase{
			name:    "stale",
			asIs:    true,
			status:  200,
			sameKey: true,
			q:       Q{Op: get, Bucket: "s", Key: value, Consistency: "stale"},
		}
		stale.run(w, n)
		last.start()
		second.start()
		w.within(30*time.Second, "a majority serves again", func() bool {
			return w.byHTTP(n, Q{Op: add, Bucket: "s", Key: key, Delta: 1}).Status == 200
		})
	})
}
