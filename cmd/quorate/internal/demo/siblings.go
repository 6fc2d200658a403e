package demo

import (
	"context"
	"errors"
	"time"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/internal/workload"
)

// siblingsKey is sample data for the console's key browser.
const siblingsKey = "cart:alice"

// writeSiblings plays two clients that read a key and then both write it, until the key has siblings.
func writeSiblings(ctx context.Context, b *client.Bucket) {
	carts := []string{
		`{"from":"laptop","items":["bread","salt"]}`,
		`{"from":"phone","items":["bread","olives","tea"]}`,
	}
	for pause := time.Duration(0); workload.Sleep(ctx, pause) == nil; pause = time.Second {
		v, err := b.Get(ctx, siblingsKey)
		if errors.Is(err, client.ErrSiblings) {
			return
		}
		if failed, ok := errors.AsType[*client.Error](err); ok {
			v = failed.Absent
		}
		if v == nil || v.Context == "" {
			continue
		}
		for _, cart := range carts { // the next read shows whether they have succeeded
			_, _ = b.Put(ctx, siblingsKey, []byte(cart), client.With(v.Context), client.ContentType("application/json"))
		}
	}
}
