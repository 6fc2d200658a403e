// Package client is the Go client for quorate.
//
//	c, err := client.New(client.Config{Endpoints: []string{"http://127.0.0.1:7400"}})
//	defer c.Close()
//	b := c.Bucket("carts")
//	v, err := b.Get(ctx, "cart:17") // a *SiblingsError if there are concurrent values
//	r, err := b.Update(ctx, "cart:17", change, client.Merge(merge))
//
// A [Client] caches the ring and sends each request directly to an owner of its key.
// It retries reads and writes within the deadline, an attempt limit and a retry
// budget; all attempts of a write share one idempotency key. Slow reads are also sent
// to a second owner. An [Error] says whether a failed write may have been applied.
//
// See docs/CLIENT.md for a guide and docs/GUARANTEES.md for what each option guarantees.
package client
