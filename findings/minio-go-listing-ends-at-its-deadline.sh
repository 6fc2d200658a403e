#!/usr/bin/env bash
# minio-go: a listing whose deadline passes between two pages ends as if it were complete.
#
# Expected: ListObjectsIter yields all objects, or else one with Err set, as it does when the deadline passes during a request.
# What happens: it looks at the context before it asks for the next page, and returns without yielding anything. The slower the
#   caller's loop, the more likely that is. Only a look at ctx.Err() afterwards tells the part from the whole.
# Why it matters here: `backup prune` removes the files that no listed backup needs. quorate checks the context after each listing.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
cat >go.mod <<'MOD'
module finding

go 1.25

require github.com/minio/minio-go/v7 v7.4.1
MOD
cat >main.go <<'GO'
package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"time"

	"github.com/minio/minio-go/v7"
)

// connect returns a client of a server that answers with h.
func connect(h http.HandlerFunc) *minio.Client {
	client, err := minio.New(httptest.NewServer(h).Listener.Addr().String(), &minio.Options{Region: "us-east-1"})
	if err != nil {
		panic(err)
	}
	return client
}

func main() {
	client := connect(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("continuation-token") == "" {
			fmt.Fprint(w, "<ListBucketResult><IsTruncated>true</IsTruncated><NextContinuationToken>t</NextContinuationToken>",
				"<Contents><Key>a</Key></Contents></ListBucketResult>")
			return
		}
		fmt.Fprint(w, "<ListBucketResult><Contents><Key>b</Key></Contents></ListBucketResult>")
	})
	list := func(slow bool) (keys []string, err error) {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		for object := range client.ListObjectsIter(ctx, "bucket", minio.ListObjectsOptions{}) {
			if object.Err != nil {
				return keys, object.Err
			}
			keys = append(keys, object.Key)
			if slow {
				<-ctx.Done()
			}
		}
		return keys, nil
	}
	all, err := list(false)
	fmt.Printf("in time:  keys %v, error %v\n", all, err)
	some, err := list(true)
	fmt.Printf("too slow: keys %v, error %v\n", some, err)
	if len(all) != 2 || len(some) != 1 || err != nil {
		fmt.Println("CHANGED: a listing that is cut short says so")
		os.Exit(1)
	}
}
GO
echo "github.com/minio/minio-go/v7 v7.4.1, $(go version | cut -d' ' -f3)"
export GOFLAGS=-mod=mod
go get . >get.log 2>&1 || { cat get.log; exit 2; }
go run .
