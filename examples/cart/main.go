// Cart keeps a shopping cart in an eventual bucket. Concurrent edits become siblings,
// and merging them neither loses an added item nor brings back a removed one.
package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"slices"
	"time"

	"github.com/quoratedb/quorate/client"
)

// cart maps unique line IDs to lines. Adding an item again creates a new line.
type cart map[string]line

// line is an item in a cart. A removed line is kept until the cart is deleted:
// otherwise a merge could not tell "removed here" from "added there".
type line struct {
	Item    string `json:"item"`
	Removed bool   `json:"removed,omitempty"`
}

func (c cart) add(item string) { c[rand.Text()] = line{Item: item} }

func (c cart) remove(item string) {
	for id, l := range c {
		if l.Item == item {
			c[id] = line{Item: item, Removed: true}
		}
	}
}

// merge adds the lines of other to c. The order and repetition of merges do not matter.
func (c cart) merge(other cart) {
	for id, l := range other {
		if !c[id].Removed {
			c[id] = l
		}
	}
}

func (c cart) items() (items []string) {
	for _, l := range c {
		if !l.Removed {
			items = append(items, l.Item)
		}
	}
	slices.Sort(items)
	return items
}

// draft is a local copy of a stored cart.
type draft struct {
	cart
	seen     client.Context // the versions that save replaces
	siblings int
}

// load reads a cart and merges its siblings. A missing cart is empty.
func load(ctx context.Context, b *client.Bucket, key string) (*draft, error) {
	v, err := b.Get(ctx, key)
	if e, ok := errors.AsType[*client.Error](err); ok && errors.Is(e, client.ErrNotFound) {
		// Without this context, save could replace a cart that was created meanwhile.
		return &draft{cart: cart{}, seen: e.Context}, nil
	}
	if conflict, ok := errors.AsType[*client.SiblingsError](err); ok {
		return merged(conflict.Siblings, conflict.Context)
	}
	if err != nil {
		return nil, err
	}
	return merged([]client.Sibling{{Data: v.Data}}, v.Context)
}

// merged returns the draft that replaces the values of one read.
func merged(siblings []client.Sibling, seen client.Context) (*draft, error) {
	d := &draft{cart: cart{}, seen: seen, siblings: len(siblings)}
	for _, s := range siblings {
		var other cart
		if err := json.Unmarshal(s.Data, &other); err != nil {
			return nil, err
		}
		d.merge(other)
	}
	return d, nil
}

// save replaces only the versions that d has seen. If it fails, even with an unknown
// outcome, save the same draft again: duplicates have the same line IDs and merge away.
func save(ctx context.Context, b *client.Bucket, key string, d *draft) error {
	data, err := json.Marshal(d.cart)
	if err != nil {
		return err
	}
	r, err := b.Put(ctx, key, data, client.With(d.seen), client.ContentType("application/json"))
	if err == nil {
		d.seen = r.Context
	}
	return err
}

func main() {
	addr := flag.String("addr", "127.0.0.1:7400", "HTTP address of a node")
	flag.Parse()
	if err := run(*addr, os.Stdout); err != nil {
		log.Fatal(err)
	}
}

func run(addr string, out io.Writer) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c, err := client.New(client.Config{Endpoints: []string{addr}})
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err := c.Buckets().Create(ctx, client.BucketConfig{Name: "example-carts", Conflict: "siblings"}); err != nil {
		return err
	}
	carts, key := c.Bucket("example-carts"), "cart:"+rand.Text()

	phone, err := load(ctx, carts, key)
	if err != nil {
		return err
	}
	phone.add("bread")
	phone.add("milk")
	if err := save(ctx, carts, key, phone); err != nil {
		return err
	}
	laptop, err := load(ctx, carts, key)
	if err != nil {
		return err
	}
	fmt.Fprintln(out, "both devices see", laptop.items())

	// Neither device knows about the other's edit.
	phone.remove("milk")
	laptop.add("eggs")
	if err := errors.Join(save(ctx, carts, key, phone), save(ctx, carts, key, laptop)); err != nil {
		return err
	}
	fmt.Fprintln(out, "the phone saves", phone.items())
	fmt.Fprintln(out, "the laptop saves", laptop.items())

	both, err := load(ctx, carts, key)
	if err != nil {
		return err
	}
	fmt.Fprintln(out, both.siblings, "siblings merge into", both.items())
	_, err = carts.Delete(ctx, key, client.With(both.seen))
	return err
}
