// Bank moves money between a customer's accounts with atomic batches.
//
// In a bucket with tags, the part of a key in braces places it. Keys with the same tag can
// be read and written together, so no reader sees money that has left one account and
// not yet reached the other.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"time"

	"github.com/quoratedb/quorate/client"
)

var errFunds = errors.New("insufficient funds")

// customer owns the keys that carry its name as their tag.
type customer struct {
	bucket *client.Bucket
	name   string
}

func (c customer) key(what string) string { return "{" + c.name + "}/" + what }

// amount returns the balance of an account, which is 0 if it does not exist.
func amount(v *client.Value) int {
	if v == nil {
		return 0
	}
	n, _ := strconv.Atoi(string(v.Data)) // only transfer and open write these keys
	return n
}

func text(n int) []byte { return []byte(strconv.Itoa(n)) }

// replace returns the operation that sets an account to n if it is still as it was read.
func replace(key string, read *client.Value, n int) client.Operation {
	if read == nil {
		return client.Operation{Key: key, Data: text(n), IfAbsent: true}
	}
	return client.Operation{Key: key, Data: text(n), IfMatch: read.ETag}
}

// open creates both accounts, or neither if one exists.
func (c customer) open(ctx context.Context, deposit int) error {
	_, err := c.bucket.Atomic(ctx, []client.Operation{
		{Key: c.key("checking"), Data: text(deposit), IfAbsent: true},
		{Key: c.key("savings"), Data: text(0), IfAbsent: true},
	})
	return err
}

// transfer moves n between two accounts, and writes a receipt in the same batch. After an
// unknown outcome, call it again with the same id: the receipt keeps it from counting twice.
func (c customer) transfer(ctx context.Context, id, from, to string, n int) error {
	from = c.key(from)
	to = c.key(to)
	receipt := c.key("receipts/" + id)
	for {
		v, err := c.bucket.GetAtomic(ctx, from, to, receipt)
		switch {
		case err != nil:
			return err
		case v[2] != nil:
			return nil
		case amount(v[0]) < n:
			return errFunds
		}
		_, err = c.bucket.Atomic(ctx, []client.Operation{
			replace(from, v[0], amount(v[0])-n),
			replace(to, v[1], amount(v[1])+n),
			{Key: receipt, Data: text(n), IfAbsent: true},
		})
		if !errors.Is(err, client.ErrPreconditionFailed) { // otherwise another transfer came first
			return err
		}
	}
}

// balances returns both accounts as they were at one instant.
func (c customer) balances(ctx context.Context) (checking, savings int, err error) {
	v, err := c.bucket.GetAtomic(ctx, c.key("checking"), c.key("savings"))
	if err != nil {
		return 0, 0, err
	}
	return amount(v[0]), amount(v[1]), nil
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
	if _, err := c.Buckets().Create(ctx, client.BucketConfig{Name: "example-bank", Mode: "strong", Tags: true}); err != nil {
		return err
	}
	alice := customer{c.Bucket("example-bank"), "alice-" + rand.Text()}
	if err := alice.open(ctx, 100); err != nil {
		return err
	}
	for _, id := range []string{"first", "first", "second"} {
		result := "done"
		if err := alice.transfer(ctx, id, "checking", "savings", 70); errors.Is(err, errFunds) {
			result = err.Error()
		} else if err != nil {
			return err
		}
		checking, savings, err := alice.balances(ctx)
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "%s transfer of 70: %s; checking %d, savings %d\n", id, result, checking, savings)
	}
	return nil
}
