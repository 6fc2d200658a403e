package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/client"
)

// forked gives a key the siblings "bread" and "milk", as two writers would who do not see each other.
func forked(b *client.Bucket, key string) {
	base := must(b.Put(ctx, key, nil))
	must(b.Put(ctx, key, []byte("bread"), client.With(base.Context)))
	must(b.Put(ctx, key, []byte("milk"), client.With(base.Context), client.All()))
}

func ExampleMerge() {
	c := connect()
	defer c.Close()
	forked(c.Bucket("default"), "cart:18")
	var err error

	// The lines from here to the end of the call are those of the README.
	carts := c.Bucket("default")
	addSalt := func(cart *client.Value) ([]byte, error) { return append(cart.Data, " salt"...), nil }
	union := func(siblings []client.Sibling) ([]byte, error) { // called if writers did not see each other
		var items [][]byte
		for _, s := range siblings {
			items = append(items, bytes.Fields(s.Data)...)
		}
		slices.SortFunc(items, bytes.Compare)
		return bytes.Join(slices.CompactFunc(items, bytes.Equal), []byte(" ")), nil
	}
	_, err = carts.Update(ctx, "cart:18", addSalt, client.Merge(union))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s\n", must(carts.Get(ctx, "cart:18")).Data)
	// Output: bread milk salt
}

func ExampleSiblingsError() {
	c := connect()
	defer c.Close()
	b := c.Bucket("default")
	forked(b, "cart:19")

	_, err := b.Get(ctx, "cart:19")
	if conflict, ok := errors.AsType[*client.SiblingsError](err); ok {
		fmt.Println(len(conflict.Siblings), "siblings")
		must(b.Put(ctx, "cart:19", []byte("bread milk"), client.With(conflict.Context)))
	}
	fmt.Printf("%s\n", must(b.Get(ctx, "cart:19")).Data)
	// Output:
	// 2 siblings
	// bread milk
}

func TestTheReadmeShowsExampleMerge(t *testing.T) {
	const first = `carts := c.Bucket("default")`
	_, shown, found := strings.Cut(string(must(os.ReadFile("../README.md"))), first)
	shown, _, _ = strings.Cut(shown, "```")
	example := string(must(os.ReadFile("example_readme_test.go")))
	words := func(code string) string { return strings.Join(strings.Fields(code), " ") }
	if !found || !strings.Contains(words(example), words(first+shown)) {
		t.Errorf("the README's Go code is not that of ExampleMerge:\n%s", shown)
	}
}
