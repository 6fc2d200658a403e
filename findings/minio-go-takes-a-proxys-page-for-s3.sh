#!/usr/bin/env bash
# minio-go: a proxy's "404 page not found" is reported as NoSuchKey, and its maintenance page as an empty bucket.
#
# Expected: the code NoSuchKey means that S3 has said so, and a listing without an error is one that S3 has sent.
# What happens: a 404 whose body is not XML gets the code NoSuchKey and S3's own message, and is not retried. A listing is decoded
#   without a look at its root element, so a well-formed HTML page with status 200 is a listing without objects.
# Why it matters here: a reverse proxy answers so while it has no route. `backup prune` took manifests for absent, and removed backups
#   that it had to keep. quorate now checks the form of each response before minio-go sees it (cmd/quorate/internal/backup/s3.go).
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
	"io"
	"net/http"
	"net/http/httptest"
	"os"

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
	ctx := context.Background()
	object, err := connect(http.NotFound).GetObject(ctx, "bucket", "key", minio.GetObjectOptions{})
	if err == nil {
		_, err = io.ReadAll(object)
	}
	code := minio.ToErrorResponse(err).Code
	fmt.Printf("GetObject, answered with \"404 page not found\": code %s, message %q\n", code, err)

	page := func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<html><body>Back soon</body></html>") }
	results := 0
	for range connect(page).ListObjectsIter(ctx, "bucket", minio.ListObjectsOptions{}) {
		results++
	}
	fmt.Printf("ListObjectsIter, answered with a page of HTML: %d objects or errors\n", results)
	if code != minio.NoSuchKey || results != 0 {
		fmt.Println("CHANGED: a proxy's page is told from an answer of S3")
		os.Exit(1)
	}
}
GO
echo "github.com/minio/minio-go/v7 v7.4.1, $(go version | cut -d' ' -f3)"
export GOFLAGS=-mod=mod
go get . >get.log 2>&1 || { cat get.log; exit 2; }
go run .
