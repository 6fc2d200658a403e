package client_test

import (
	"context"
	"go/ast"
	"go/doc"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/internal/testing/testcluster"
)

var ctx = context.Background()

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func endpoints() []string { return must(client.HealthyCluster()).Endpoints }

// open returns a client that knows the ring and tolerates a slow test machine.
func open(cfg client.Config) *client.Client {
	cfg.Timeout = time.Minute
	c := must(client.New(cfg))
	must(c.Ring(ctx))
	return c
}

// connect makes one long attempt per call. On a stalled machine a retry could leave a
// duplicate write behind and change the output of an example.
func connect() *client.Client { return open(client.Config{Endpoints: endpoints(), MaxAttempts: 1}) }

func connectLossy() *client.Client {
	return open(client.Config{Endpoints: endpoints(), MaxAttempts: 1, Dial: testcluster.DialLossy})
}

func connectDegraded() *client.Client {
	return open(client.Config{Endpoints: must(client.DegradedCluster()).Endpoints[:1], NoOwnerRouting: true})
}

func strongBucket(c *client.Client) *client.Bucket {
	return c.Bucket(must(c.Buckets().Create(ctx, client.BucketConfig{Name: "ledger", Mode: "strong"})).Name)
}

// Every exported type needs an example of its own with an Output comment, which makes
// go test run it.
func TestEveryTypeHasAnExample(t *testing.T) {
	fset := token.NewFileSet()
	var files []*ast.File
	for _, name := range must(filepath.Glob("*.go")) {
		files = append(files, must(parser.ParseFile(fset, name, nil, parser.ParseComments)))
	}
	types := must(doc.NewFromFiles(fset, files, "client")).Types
	if len(types) == 0 {
		t.Fatal("found no exported types")
	}
	for _, typ := range types {
		if !slices.ContainsFunc(typ.Examples, func(e *doc.Example) bool { return e.Output != "" }) {
			t.Errorf("add func Example%s with an Output comment", typ.Name)
		}
	}
}
