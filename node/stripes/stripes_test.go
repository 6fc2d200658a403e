package stripes

import (
	"context"
	"math"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// bucket stands in for the shards of a strong bucket.
type bucket struct {
	mu         sync.Mutex
	values     map[string]*strong.Value
	done       map[string]bool // key and request id
	headWrites int
	before     func(*step.Request) *step.Reply // may delay a request, or answer it
}

func newBucket() *bucket {
	return &bucket{values: map[string]*strong.Value{}, done: map[string]bool{}}
}

func (b *bucket) node() *Counters {
	ring := hashring.NewRing(&hashring.State{
		Buckets: map[string]hashring.Bucket{"b": {ID: 2, Name: "b", Mode: hashring.Strong}},
	})
	return &Counters{Shards: b.do, Ring: func() *hashring.Ring { return ring }}
}

func (b *bucket) do(_ context.Context, r *step.Request) *step.Reply {
	if b.before != nil {
		if rep := b.before(r); rep != nil {
			return rep
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	key := string(r.Key)
	old, id := step.ListRow{Strong: b.values[key]}, key+string(r.StrongID.Nonce[:])
	switch {
	case r.Op == protocol.OpGet && old.Strong == nil:
		return &step.Reply{Code: protocol.KeyNotFound}
	case r.Op == protocol.OpGet:
		return &step.Reply{Strong: &step.StrongReply{Value: old.Strong}}
	case !r.StrongID.IsZero() && b.done[id]:
	case r.Op == protocol.OpIncrement:
		b.values[key] = &strong.Value{
			Counter: true,
			Stripes: max(old.Stripes(), r.Stripes),
			Data:    strconv.AppendInt(nil, valueOf(old).Low+r.Delta, 10),
		}
		if key == "k" {
			b.headWrites++
		}
	case old.Stripes() > r.Stripes:
		return &step.Reply{Code: protocol.Conflict, Outcome: protocol.NotApplied}
	default:
		delete(b.values, key)
	}
	b.done[id] = true
	return &step.Reply{Outcome: protocol.Applied}
}

func add(c *Counters, delta int64, stripes uint8, id byte) *step.Reply {
	r := &step.Request{Request: protocol.Request{Op: protocol.OpIncrement, Bucket: "b", Key: []byte("k"), Delta: delta, Stripes: stripes}}
	r.StrongID.Nonce[3] = id
	return c.Do(context.Background(), r)
}

func remove(c *Counters) *step.Reply {
	return c.Do(context.Background(), &step.Request{Request: protocol.Request{Op: protocol.OpDelete, Bucket: "b", Key: []byte("k")}})
}

func wantSum(t *testing.T, c *Counters, want string) {
	t.Helper()
	rep := c.Do(context.Background(), &step.Request{Request: protocol.Request{Op: protocol.OpGet, Bucket: "b", Key: []byte("k")}})
	got := rep.Code.String()
	if rep.Code == protocol.OK {
		got = string(rep.Strong.Value.Data)
	}
	if got != want {
		t.Errorf("the counter is %s, want %s", got, want)
	}
}

func TestIncrementsRarelyWriteTheHead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBucket()
		c := b.node()
		for range 1000 {
			add(c, 1, 8, 0)
			time.Sleep(time.Millisecond)
		}
		wantSum(t, b.node(), "1000")
		if b.headWrites != 5 || len(b.values) != 1+8 {
			t.Errorf("%d writes of the head in a second, and %d keys", b.headWrites, len(b.values))
		}
	})
}

func TestRetriesReachTheirStripeWhateverOthersAskFor(t *testing.T) {
	b := newBucket()
	for id := range byte(20) {
		add(b.node(), 1, 4, id+1)
	}
	add(b.node(), 100, step.MaxStripes, 63)
	add(b.node(), 1000, 0, 0)
	for id := range byte(20) {
		add(b.node(), 1, 4, id+1)
	}
	wantSum(t, b.node(), "1120")
}

// An increment that races with a delete is either deleted or visible. It is never left in a stripe that no
// head lists, from where it would return with the next counter of that name.
func TestADeleteLeavesNothingBehind(t *testing.T) {
	for start := time.Duration(0); start < time.Second; start += 50 * time.Millisecond {
		for _, takes := range []time.Duration{0, 300 * time.Millisecond, time.Second} {
			synctest.Test(t, func(t *testing.T) {
				b := newBucket()
				b.before = func(r *step.Request) *step.Reply {
					if r.Delta == 10 {
						time.Sleep(takes)
					}
					return nil
				}
				c := b.node()
				add(c, 1, 2, 0)
				var wg sync.WaitGroup
				wg.Go(func() { time.Sleep(start); add(c, 10, 2, 0) })
				time.Sleep(time.Millisecond)
				if rep := remove(b.node()); rep.Outcome != protocol.Applied {
					t.Errorf("unexpected code %v", rep.Code)
				}
				wg.Wait()
				if b.values["k"] == nil && len(b.values) > 0 {
					t.Errorf("begun at %v and %v long: a stripe without a head", start, takes)
				}
				if start+takes > leaseOver+time.Millisecond {
					wantSum(t, c, "10")
				}
			})
		}
	}
}

func TestFailuresTellTheFate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBucket()
		c := b.node()
		failOn := func(key []byte, reply step.Reply) {
			b.before = func(r *step.Request) *step.Reply {
				if string(r.Key) == string(key) {
					return &reply
				}
				return nil
			}
		}
		failOn([]byte("k"), step.Reply{Code: protocol.WriteQuorumTimeout, Outcome: protocol.Unknown})
		if rep := add(c, 1, 2, 1); rep.Outcome != protocol.NotApplied || len(b.values) > 0 {
			t.Errorf("without a head: %v, %d keys", rep.Outcome, len(b.values))
		}
		b.before = nil
		add(c, math.MaxInt64, 2, 1)
		add(c, 1, 2, 2)
		wantSum(t, c, "conflict")
		failOn(step.StripeKey([]byte("k"), 1), step.Reply{Code: protocol.PrimaryUnavailable})
		wantSum(t, c, "primary_unavailable")
		if rep := remove(c); rep.Outcome != protocol.Unknown {
			t.Errorf("half a delete: %v", rep.Outcome)
		}
		b.before = nil
		if remove(c).Outcome != protocol.Applied || len(b.values) > 0 {
			t.Errorf("its retry leaves %d keys", len(b.values))
		}
	})
}

func TestClientsCannotWriteAStripe(t *testing.T) {
	b := newBucket()
	c := b.node()
	add(c, 1, 2, 2)
	for _, r := range []step.Request{
		{Request: protocol.Request{Op: protocol.OpPut}},
		{Request: protocol.Request{Op: protocol.OpIncrement, Delta: 1}},
		{Request: protocol.Request{Op: protocol.OpIncrement, Delta: 1, Stripes: 2}},
	} {
		r.Bucket, r.Key = "b", step.StripeKey([]byte("k"), 0)
		if rep := c.Do(context.Background(),
			&r); !Spread(&r) || rep.Code != protocol.InvalidArgument || rep.Outcome != protocol.NotApplied {
			t.Errorf("operation %d: got %v, %v, spread: %t; want InvalidArgument, NotApplied, spread",
				r.Op, rep.Code, rep.Outcome, Spread(&r))
		}
	}
	wantSum(t, c, "1")
}

// H3: a stripe may be answered from the cache although the head is not.
func TestASumTellsOfCachedStripes(t *testing.T) {
	b := newBucket()
	c := b.node()
	add(c, 1, 2, 0)
	b.before = func(r *step.Request) *step.Reply {
		if r.HasAfter && r.After.KeyHash != protocol.Hash(r.Bucket, r.Key) {
			return &step.Reply{Code: protocol.ContextInvalid}
		}
		if !r.HasAfter && string(r.Key) == string(step.StripeKey([]byte("k"), 1)) {
			return &step.Reply{Code: protocol.KeyNotFound, Receipt: protocol.Receipt{AgeMS: 70}}
		}
		return nil
	}
	for after, want := range map[bool]int{false: 70, true: 0} {
		r := &step.Request{Request: protocol.Request{Op: protocol.OpGet, Bucket: "b", Key: []byte("k")}, HasAfter: after}
		r.After.KeyHash = protocol.Hash(r.Bucket, r.Key)
		if rep := c.Do(context.Background(), r); rep.Code != protocol.OK || rep.Receipt.AgeMS != want {
			t.Errorf("with Quorate-Read-After %v: %v, %d ms old", after, rep.Code, rep.Receipt.AgeMS)
		}
	}
}

func TestAPageOfSlowSumsEndsEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, page := newBucket(), &step.ListPage{Complete: true}
		for i := range byte(100) {
			page.Rows = append(page.Rows, step.ListRow{Key: []byte{i}, Strong: &strong.Value{Counter: true, Stripes: 2, Data: []byte("0")}})
		}
		b.before = func(r *step.Request) *step.Reply {
			const takes = 50 * time.Millisecond
			switch {
			case r.Op == protocol.OpList:
				return &step.Reply{List: page}
			case r.Timeout < takes:
				return &step.Reply{Code: protocol.ReadQuorumTimeout}
			}
			time.Sleep(takes)
			return nil
		}
		rep := b.node().Do(context.Background(), &step.Request{
			Request: protocol.Request{Op: protocol.OpList, Bucket: "b"},
			List:    step.ListRequest{Values: true},
		})
		if rep.Code != protocol.OK {
			t.Fatalf("unexpected code %v", rep.Code)
		}
		if rows := rep.List.Rows; len(rows) != 20 || string(rep.List.Next) != string(rows[19].Key) {
			t.Errorf("%d rows, then %q", len(rows), rep.List.Next)
		}
	})
}

// In an eventual bucket, the retry of a delete whose node has died finds the head deleted. If it ended there,
// nodes would go on acknowledging increments under their leases, and no read would find these.
func TestTheRetryOfADeleteWaitsForTheLeases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBucket()
		c := b.node()
		add(c, 1, 2, 0)
		delete(b.values, "k")
		deleted := new(version.Counter).Add(version.Dot{Actor: 1, Counter: 1}, 0, 2).Deletion()
		b.before = func(r *step.Request) *step.Reply {
			if r.Op != protocol.OpDelete || string(r.Key) != "k" {
				return nil
			}
			return &step.Reply{
				Outcome: protocol.Applied,
				Object:  &version.Object{Siblings: []version.Sibling{{Tombstone: true, Counter: deleted}}},
			}
		}
		if rep := remove(b.node()); rep.Outcome != protocol.Applied {
			t.Errorf("unexpected code %v", rep.Code)
		}
		add(c, 10, 2, 0)
		wantSum(t, c, "10")
	})
}

// A node that was paused must not clear the stripes long after its client has gone on.
func TestADeleteStopsWhenItsTimeIsUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBucket()
		add(b.node(), 1, 2, 0)
		b.before = func(r *step.Request) *step.Reply {
			if r.Op == protocol.OpDelete && r.Stripes != 0 { // the head's
				defer func() { b.before = nil }()
				time.Sleep(time.Minute)
				b.values[string(step.StripeKey(r.Key, 0))] = &strong.Value{Counter: true, Data: []byte("10")}
			}
			return nil
		}
		if rep := remove(b.node()); rep.Outcome != protocol.Unknown || len(b.values) != 1 {
			t.Errorf("got the outcome %v and %d keys left, want Unknown and 1", rep.Outcome, len(b.values))
		}
	})
}
