package bench

import (
	"context"
	"errors"
	"net/http"

	"github.com/quoratedb/quorate/cmd/quorate/internal/rest"
)

// setCondition makes a PUT conditional on etag or, if etag is empty, on the key not existing.
func setCondition(h http.Header, etag string) {
	if etag == "" {
		h["If-None-Match"] = []string{"*"}
		return
	}
	h["If-Match"] = []string{etag}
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
		a, f := w.b.nodes.do(ctx, w.rng, w.b.put(c.name, value, c.context))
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
	var p *rest.Problem
	if f == nil || !errors.As(f.err, &p) || p.Code != "precondition_failed" {
		return ""
	}
	return p.ETag
}
