package main

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/internal/testing/testcluster"
	"golang.org/x/sync/errgroup"
)

const want = `first transfer of 70: done; checking 30, savings 70
first transfer of 70: done; checking 30, savings 70
second transfer of 70: insufficient funds; checking 30, savings 70
`

func TestExample(t *testing.T) {
	addr := testcluster.Single(t)
	for range 2 {
		var out strings.Builder
		if err := run(addr, &out); err != nil || out.String() != want {
			t.Fatalf("error %v, output:\n%s", err, &out)
		}
	}

	c, err := client.New(client.Config{Endpoints: []string{addr}, Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	bob := customer{c.Bucket("example-bank"), "bob"}
	if err := bob.open(t.Context(), 100); err != nil {
		t.Fatal(err)
	}
	// Each transfer is sent twice at once, while others compete with it.
	var g errgroup.Group
	for i := range 8 {
		g.Go(func() error {
			err := bob.transfer(t.Context(), fmt.Sprint(i/2), "checking", "savings", 10)
			checking, savings, failed := bob.balances(t.Context())
			if failed == nil && checking+savings != 100 {
				failed = fmt.Errorf("the accounts hold %d and %d", checking, savings)
			}
			return errors.Join(err, failed)
		})
	}
	if err := g.Wait(); err != nil {
		t.Fatal(err)
	}
	if checking, savings, err := bob.balances(t.Context()); err != nil || checking != 60 || savings != 40 {
		t.Errorf("checking %d, savings %d, %v", checking, savings, err)
	}
}
