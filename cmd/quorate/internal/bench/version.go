package bench

import (
	"context"
	"errors"

	"github.com/quoratedb/quorate/client"
)

// condition makes a write depend on etag or, if etag is empty, on the key not existing.
func condition(etag string) client.PutOption {
	if etag == "" {
		return client.IfAbsent()
	}
	return client.IfMatch(client.ETag(etag))
}

// writeVersion writes a key in a strong bucket, conditional on the last version that its only writer saw.
// The idempotency key makes retries safe, and a delayed duplicate fails the condition.
//
// An earlier write of unknown outcome may have changed the version. In that case the rejection names the
// current version, and the write is retried against it. Any other rejection is an error, because nobody
// else writes the key.
func (w *worker) writeVersion(ctx context.Context, c *keyState) *failure {
	c.attempt++
	value := makeValue(w.b.id, c.name, c.attempt, w.b.o.ValueSize)
	for {
		a, f := w.b.put(ctx, c.name, value, condition(c.context))
		if etag := heldInstead(f); etag != "" && c.uncertain {
			c.context, c.uncertain = etag, false
			continue
		}
		if f != nil && f.unknown {
			c.uncertain = true
		}
		return w.settle(c, a, f)
	}
}

// heldInstead returns the current version reported by a failed precondition. It returns "" for other
// results and if the key does not exist.
func heldInstead(f *failure) string {
	var e *client.Error
	if f == nil || !errors.As(f.err, &e) || !e.Is(client.ErrPreconditionFailed) {
		return ""
	}
	return string(e.ETag)
}
