package client_test

import (
	"errors"
	"fmt"
	"log"
	"sync"

	"github.com/quoratedb/quorate/client"
)

func ExampleBucket_PutIf() {
	c := connect()
	defer c.Close()
	b := strongBucket(c)

	for _, user := range []string{"alice", "bob"} {
		_, err := b.PutIf(ctx, "name:admin", []byte(user), "") // only if the key has no value
		fmt.Println(user, "rejected:", errors.Is(err, client.ErrPreconditionFailed))
	}
	// Output:
	// alice rejected: false
	// bob rejected: true
}

func ExampleBucket_Swap() {
	c := connect()
	defer c.Close()
	b := strongBucket(c)

	var wg sync.WaitGroup
	for range 3 {
		wg.Go(func() {
			must(b.Swap(ctx, "stars", func(v *client.Value) ([]byte, error) {
				return append(v.Data, '*'), nil // runs again if another writer was faster
			}))
		})
	}
	wg.Wait()
	fmt.Printf("%s\n", must(b.Get(ctx, "stars")).Data)
	// Output: ***
}

func ExampleETag() {
	c := connect()
	defer c.Close()
	b := strongBucket(c)

	first := must(b.Put(ctx, "balance", []byte("100")))
	second := must(b.PutIf(ctx, "balance", []byte("80"), first.ETag))

	_, err := b.PutIf(ctx, "balance", []byte("50"), first.ETag) // out of date
	if e, ok := errors.AsType[*client.Error](err); ok {
		fmt.Println(e.Code, "with the current ETag:", e.ETag == second.ETag)
	}
	// Output: precondition_failed with the current ETag: true
}

func ExampleVersion() {
	c := connect()
	defer c.Close()
	b := strongBucket(c)

	// Versions keep increasing across a delete, so they work as fencing tokens.
	alice, _ := must(b.PutIf(ctx, "lock", []byte("alice"), "")).ETag.Version()
	must(b.Delete(ctx, "lock"))
	bob, _ := must(b.PutIf(ctx, "lock", []byte("bob"), "")).ETag.Version()
	fmt.Println("bob's token is newer:", bob.Compare(alice) > 0)
	// Output: bob's token is newer: true
}

func ExampleCounter() {
	c := connect()
	defer c.Close()
	b := strongBucket(c)

	fmt.Println(must(b.Increment(ctx, "stock", 10)).Value)
	must(b.Increment(ctx, "stock", -3))
	fmt.Println(must(b.Counter(ctx, "stock")).Value)
	// Output:
	// 10
	// 7
}

func ExampleReadLevel() {
	c := connect()
	defer c.Close()
	b := strongBucket(c)

	must(b.Put(ctx, "flag", []byte("on")))
	// These levels ask different nodes, but all see the latest write.
	for _, level := range []client.ReadLevel{client.Leader, client.Quorum, client.Replica} {
		fmt.Printf("%s\n", must(b.Get(ctx, "flag", client.Consistency(level))).Data)
	}
	// Output:
	// on
	// on
	// on
}

func ExampleDone() {
	c := connect()
	defer c.Close()
	b := strongBucket(c)

	must(b.Put(ctx, "seat:1", []byte("alice")))
	// A batch is not atomic, so check every result.
	for _, d := range must(b.Batch(ctx, []client.Operation{
		{Key: "seat:1", Data: []byte("bob"), IfAbsent: true},
		{Key: "seat:2", Data: []byte("bob"), IfAbsent: true},
	})) {
		switch {
		case errors.Is(d.Err, client.ErrPreconditionFailed):
			fmt.Println(d.Key, "is taken")
		case d.Err != nil:
			log.Fatal(d.Err)
		default:
			fmt.Println(d.Key, "created:", d.Result.Created)
		}
	}
	// Output:
	// seat:1 is taken
	// seat:2 created: true
}

func ExampleOutcome() {
	c := connect()
	defer c.Close()
	b := strongBucket(c)

	lossy := connectLossy() // its network loses the response to every Put
	defer lossy.Close()
	_, err := lossy.Bucket(b.Name()).Put(ctx, "ticket", []byte("alice"), client.IfAbsent())

	if e, ok := errors.AsType[*client.Error](err); ok && e.Outcome == client.Unknown {
		fmt.Println("outcome:", e.Outcome)
		// With the same idempotency key, the retry returns the first attempt's result
		// instead of failing because the key now exists.
		r := must(b.Put(ctx, "ticket", []byte("alice"), client.IfAbsent(), client.IdempotencyKey(e.IdempotencyKey)))
		fmt.Println("created:", r.Created)
	}
	// Output:
	// outcome: unknown
	// created: true
}
