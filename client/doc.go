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
// # The steps of a call
//
//  1. The options fill in a protocol.Request. A write gets an idempotency key.
//  2. A node is picked: the primary if the call needs it, else an owner, else any (pick.go).
//  3. One attempt gets a share of the remaining time (call.go). A read may be hedged meanwhile (hedge.go).
//  4. After an error, one policy says whether and when to go back to step 2 (retry.go).
//
// # Invariants
//
//  1. Once an attempt may have been applied, the call's Outcome stays Unknown, unless a strong bucket has recorded
//     the refusal under the same idempotency key.
//  2. A write that may have been applied is repeated only where that cannot apply it twice.
//  3. HTTP and frames give the same results, and routing affects only speed: any node serves any request.
//  4. Close leaves no goroutine behind.
//
// # The design that lost
//
// A fixed number of retries for each call is simpler, but multiplies the load on a cluster exactly when it is
// overloaded. Retries and hedges therefore draw on budgets that all calls share.
//
// See docs/CLIENT.md for a guide and docs/GUARANTEES.md for what each option guarantees.
package client
