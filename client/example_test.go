package client_test

import (
	"errors"
	"fmt"
	"log"
	"slices"
	"strings"
	"time"

	"github.com/quoratedb/quorate/client"
)

func Example() {
	// In all examples, connect calls client.New for a cluster of three nodes,
	// and must stops the program if a call fails.
	c := connect()
	defer c.Close()
	b := c.Bucket("default")

	must(b.Put(ctx, "cart:17", []byte("bread")))
	v := must(b.Get(ctx, "cart:17"))
	// With makes the write replace exactly what the read saw.
	must(b.Put(ctx, "cart:17", append(v.Data, ", salt"...), client.With(v.Context)))
	fmt.Printf("%s\n", must(b.Get(ctx, "cart:17")).Data)
	// Output: bread, salt
}

func ExampleBucket() {
	c := connect()
	defer c.Close()
	b := c.Bucket("default")

	must(b.Put(ctx, "greeting", []byte("hello")))
	fmt.Printf("%s\n", must(b.Get(ctx, "greeting")).Data)

	must(b.Delete(ctx, "greeting"))
	_, err := b.Get(ctx, "greeting")
	fmt.Println("not found:", errors.Is(err, client.ErrNotFound))
	// Output:
	// hello
	// not found: true
}

func ExampleBucket_Update() {
	c := connect()
	defer c.Close()
	b := c.Bucket("default")

	for _, tag := range []string{"red", "blue", "red"} {
		must(b.Update(ctx, "tags", func(v *client.Value) ([]byte, error) {
			tags := append(strings.Fields(string(v.Data)), tag)
			slices.Sort(tags)
			return []byte(strings.Join(slices.Compact(tags), " ")), nil
		}))
	}
	fmt.Printf("%s\n", must(b.Get(ctx, "tags")).Data)
	// Output: blue red
}

func ExampleValue() {
	c := connect()
	defer c.Close()
	b := c.Bucket("default")

	must(b.Put(ctx, "motd", []byte("welcome"), client.ContentType("text/plain")))
	v := must(b.Get(ctx, "motd"))
	fmt.Printf("%s (%s, %d bytes)\n", v.Data, v.ContentType, v.Size)
	// Output: welcome (text/plain, 7 bytes)
}

func ExampleResult() {
	c := connect()
	defer c.Close()
	b := c.Bucket("default")

	// A writer can replace its own write without reading it first.
	r := must(b.Put(ctx, "essay", []byte("draft")))
	must(b.Put(ctx, "essay", []byte("final"), client.With(r.Context)))
	fmt.Printf("%s\n", must(b.Get(ctx, "essay")).Data)
	// Output: final
}

func ExampleReceipt() {
	c := connect()
	defer c.Close()
	b := c.Bucket("default")

	r := must(b.Put(ctx, "invoice", []byte("paid"), client.W(3)))
	fmt.Println(r.Receipt)
	// Output: n=3, need=3, acks=3, owners=3, fallbacks=0, synced=3
}

func ExampleContext() {
	c := connect()
	defer c.Close()
	b := c.Bucket("default")

	// A context is text, so it can travel to another process, for example in a cookie.
	cookie := string(must(b.Put(ctx, "theme", []byte("dark"))).Context)

	v := must(b.Get(ctx, "theme", client.R(1), client.ReadAfter(client.Context(cookie))))
	fmt.Printf("%s\n", v.Data)
	// Output: dark
}

func ExampleSibling() {
	c := connect()
	defer c.Close()
	b := c.Bucket("default")

	// Two writers replace the same version without seeing each other.
	base := must(b.Put(ctx, "drink", []byte("water")))
	must(b.Put(ctx, "drink", []byte("tea"), client.With(base.Context)))
	must(b.Put(ctx, "drink", []byte("milk"), client.With(base.Context)))

	_, err := b.Get(ctx, "drink")
	conflict, ok := errors.AsType[*client.SiblingsError](err)
	if !ok {
		log.Fatal(err)
	}
	var drinks []string
	for _, s := range conflict.Siblings {
		drinks = append(drinks, string(s.Data))
	}
	slices.Sort(drinks)
	// The read's context covers both siblings, so this write replaces them.
	must(b.Put(ctx, "drink", []byte(strings.Join(drinks, " and ")), client.With(conflict.Context)))
	fmt.Printf("%s\n", must(b.Get(ctx, "drink")).Data)
	// Output: milk and tea
}

func ExampleSession() {
	c := connect()
	defer c.Close()

	b := c.Session().Bucket("default")
	must(b.Put(ctx, "profile", []byte("new"), client.W(1)))
	// The session reads its own write even though R+W <= N.
	fmt.Printf("%s\n", must(b.Get(ctx, "profile", client.R(1))).Data)
	// Output: new
}

func ExampleOption() {
	c := connect()
	defer c.Close()
	b := c.Bucket("default")

	// Strict majorities overlap, so the read sees the write.
	must(b.Put(ctx, "plan", []byte("pro"), client.Majority(), client.Strict()))
	v := must(b.Get(ctx, "plan", client.Majority(), client.Strict()))
	fmt.Printf("%s, from %d of %d owners\n", v.Data, v.Receipt.Need, v.Receipt.N)
	// Output: pro, from 2 of 3 owners
}

func ExampleGetOption() {
	c := connect()
	defer c.Close()
	b := c.Bucket("default")

	must(b.Put(ctx, "logo", []byte("<svg/>")))
	cached := must(b.Get(ctx, "logo", client.R(3)))
	_, err := b.Get(ctx, "logo", client.R(3), client.IfNoneMatch(cached.ETag))
	fmt.Println(err)
	// Output: value not modified
}

func ExamplePutOption() {
	c := connect()
	defer c.Close()
	b := c.Bucket("default")

	must(b.Put(ctx, "forecast", []byte(`{"rain":true}`), client.ContentType("application/json"), client.TTL(time.Hour)))
	fmt.Println(must(b.Head(ctx, "forecast")).ContentType)
	// Output: application/json
}

func ExampleDeleteOption() {
	c := connect()
	defer c.Close()
	b := c.Bucket("default")

	old := must(b.Put(ctx, "note", []byte("old")))
	must(b.Put(ctx, "note", []byte("new"), client.With(old.Context)))
	// A delete with a context removes only the versions that the context covers.
	must(b.Delete(ctx, "note", client.With(old.Context)))
	fmt.Printf("%s\n", must(b.Get(ctx, "note")).Data)
	// Output: new
}

func ExampleWriteOption() {
	c := connect()
	defer c.Close()
	b := c.Bucket("default")

	durable := client.W(3)
	fmt.Println("put synced on", must(b.Put(ctx, "order", []byte("open"), durable)).Receipt.Synced)
	fmt.Println("delete synced on", must(b.Delete(ctx, "order", durable)).Receipt.Synced)
	// Output:
	// put synced on 3
	// delete synced on 3
}

func ExampleOperation() {
	c := connect()
	defer c.Close()
	b := c.Bucket("default")

	// Operations on one key run in order.
	for _, d := range must(b.Batch(ctx, []client.Operation{
		{Key: "job:1", Data: []byte("queued")},
		{Key: "job:2", Data: []byte("queued"), TTL: time.Hour},
		{Key: "job:1", Delete: true},
	})) {
		fmt.Println(d.Key, d.Err)
	}
	// Output:
	// job:1 <nil>
	// job:2 <nil>
	// job:1 <nil>
}

func ExampleGot() {
	c := connect()
	defer c.Close()
	b := c.Bucket("default")

	must(b.Put(ctx, "price:tea", []byte("3")))
	for _, g := range must(b.GetMany(ctx, []string{"price:tea", "price:cake"})) {
		switch {
		case errors.Is(g.Err, client.ErrNotFound):
			fmt.Println(g.Key, "is missing")
		case g.Err != nil:
			log.Fatal(g.Err)
		default:
			fmt.Printf("%s is %s\n", g.Key, g.Value.Data)
		}
	}
	// Output:
	// price:tea is 3
	// price:cake is missing
}

func ExampleListOptions() {
	c := connect()
	defer c.Close()
	b := c.Bucket("default")

	for _, key := range []string{"day:1", "day:2", "day:3", "day:4"} {
		must(b.Put(ctx, key, nil, client.All())) // List reads only one replica
	}
	for item, err := range b.List(ctx, client.ListOptions{Prefix: "day:", Start: "day:2", Limit: 2}) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(item.Key)
	}
	// Output:
	// day:2
	// day:3
}

func ExampleItem() {
	c := connect()
	defer c.Close()
	b := c.Bucket("default")

	must(b.Put(ctx, "user:1", []byte("Ada"), client.All()))
	must(b.Put(ctx, "user:2", []byte("Alan"), client.All()))
	for item, err := range b.List(ctx, client.ListOptions{Prefix: "user:", Values: true}) {
		if err != nil {
			log.Fatal(err) // client.ErrIncomplete means that keys are missing
		}
		fmt.Printf("%s %s\n", item.Key, item.Data)
	}
	// Output:
	// user:1 Ada
	// user:2 Alan
}

func ExampleError() {
	c := connect()
	defer c.Close()
	b := c.Bucket("default")

	_, err := b.Put(ctx, "k", []byte("v"), client.W(7)) // there are only three owners
	fmt.Println("invalid:", errors.Is(err, client.ErrInvalid))
	if e, ok := errors.AsType[*client.Error](err); ok {
		fmt.Println(e.Status, e.Code, e.Outcome, "retryable:", e.Retryable)
	}
	// Output:
	// invalid: true
	// 422 quorum_impossible not_applied retryable: false
}

func ExampleQuorumReport() {
	c := connectDegraded() // n3 is down
	defer c.Close()

	_, err := c.Bucket("default").Get(ctx, "k", client.R(3))
	if e, ok := errors.AsType[*client.Error](err); ok && e.Quorum != nil {
		fmt.Printf("needed %d of %d owners, but %d failed\n", e.Quorum.Need, e.Quorum.N, len(e.Quorum.Failed))
	}
	// Output: needed 3 of 3 owners, but 1 failed
}

func ExampleFailure() {
	c := connectDegraded() // n3 is down
	defer c.Close()

	_, err := c.Bucket("default").Get(ctx, "k", client.All())
	if e, ok := errors.AsType[*client.Error](err); ok && e.Quorum != nil {
		for _, f := range e.Quorum.Failed {
			fmt.Println(f.Node, "did not count") // f.Reason says why
		}
	}
	// Output: n3 did not count
}
