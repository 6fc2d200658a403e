package client

import (
	"context"
	"errors"
	"sync"
	"unicode/utf8"

	"github.com/quoratedb/quorate/protocol"
)

const (
	// chunkMax is the API's limit on keys or operations per request.
	chunkMax = 1000
	// chunkBytes bounds the value bytes per request. Nodes accept bodies of 24 MiB.
	chunkBytes = 16 << 20
	// chunksAtOnce bounds the concurrent requests of one GetMany or Batch.
	chunksAtOnce = 8
	// singlesAtOnce bounds them when each key is a separate request.
	singlesAtOnce = 32
	// farSinglesAtOnce replaces it at the longest round trip.
	farSinglesAtOnce = 512
	// manyMax bounds a response: 32 MiB of values in base64, plus overhead.
	manyMax = 64 << 20
)

// chunk is a group of keys sent to one node in one request.
type chunk struct {
	to    *node
	items []int // positions in the caller's list
	bytes int
}

// fits reports whether the chunk has room for one more item, whose value has size bytes.
func (c *chunk) fits(size int) bool { return len(c.items) < chunkMax && c.bytes+size <= chunkBytes }

// chunks splits items among the owners of their keys. describe returns an item's key and the length of its value.
func (b *Bucket) chunks(o protocol.Op, items []int, describe func(item int) (key string, size int)) []*chunk {
	var out []*chunk
	open := map[*node]*chunk{}
	for _, i := range items {
		key, size := describe(i)
		to := b.c.pick(b.call(o, key))
		c := open[to]
		if c == nil || !c.fits(size) {
			c = &chunk{to: to}
			open[to] = c
			out = append(out, c)
		}
		c.items = append(c.items, i)
		c.bytes += size
	}
	return out
}

// upTo returns 0, 1, ..., n-1.
func upTo(n int) []int {
	items := make([]int, n)
	for i := range items {
		items[i] = i
	}
	return items
}

// rounds sends chunks until no item needs a retry or the retries run out. send returns the items to retry
// and the error that caused it.
func (b *Bucket) rounds(ctx context.Context, items []int, split func([]int) []*chunk, send func(context.Context, *chunk) ([]int, *Error)) {
	k := &call{req: protocol.Request{Op: protocol.OpRead}}
	k.deadline, _ = ctx.Deadline()
	for len(items) > 0 {
		var mu sync.Mutex
		var again []int
		var why *Error
		inParallel(split(items), chunksAtOnce, func(c *chunk) {
			left, f := send(ctx, c)
			mu.Lock()
			defer mu.Unlock()
			again = append(again, left...)
			if f != nil && (why == nil || f.RetryAfter > why.RetryAfter) {
				why = f
			}
		})
		items = again
		k.attempts++
		if len(items) == 0 || k.attempts >= b.c.cfg.MaxAttempts || !b.c.retries.take() {
			return
		}
		k.nTried = triedMax // any node may have been involved, so honor Retry-After
		if !b.c.awaitRetry(ctx, k, nil, decision{again: true, retryAfter: true}, why) {
			return
		}
	}
}

// inParallel calls f for each element of list, at most width at a time.
func inParallel[T any](list []T, width int, f func(T)) {
	if len(list) == 1 {
		f(list[0])
		return
	}
	slots := make(chan struct{}, width)
	var wg sync.WaitGroup
	for _, x := range list {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			f(x)
		})
	}
	wg.Wait()
}

// asText reports whether a key can be sent as a JSON string.
func asText(key string) bool {
	if !utf8.ValidString(key) {
		return false
	}
	for _, r := range key {
		if r == utf8.RuneError {
			return false
		}
	}
	return true
}

var errShortAnswer = errors.New("wrong number of results")

// resultError returns the error of one key of a batch, or nil if it succeeded.
func resultError(r *protocol.BatchResult, o protocol.Op, bucket string) *Error {
	if r.Status < 400 || len(r.Siblings) > 1 {
		return nil
	}
	var f *Error
	if r.Problem != nil {
		f = problemError(r.Problem, r.Status)
	} else {
		f = faultOf(r.Status)
	}
	f.Op = o.String()
	f.Bucket = bucket
	f.Context = Context(r.Context)
	if !o.Writes() {
		f.Outcome = OutcomeNone
	}
	return f
}
