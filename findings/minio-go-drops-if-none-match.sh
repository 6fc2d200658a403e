#!/usr/bin/env bash
# minio-go: "create only if absent" is not sent with the request that creates an object of more than 16 MiB.
#
# Expected: after SetMatchETagExcept("*"), PutObject never replaces an object, whatever its size.
# What happens: above 16 MiB it uploads in parts, and sends If-None-Match only when it begins the upload. CompleteMultipartUpload,
#   which creates the object and is where S3 evaluates the condition, goes without it.
# Why it matters here: a manifest of a large backup exceeds that size, so a condition would protect small backups only. quorate turns
#   multipart uploads off, and keeps two backups apart without conditions.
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
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"sync"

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

// upload answers the requests of a plain or a multipart upload, and returns the name of this one.
func upload(w http.ResponseWriter, r *http.Request) (step string, bytes int64) {
	bytes, _ = io.Copy(io.Discard, r.Body)
	w.Header().Set("ETag", `"0"`)
	switch query := r.URL.Query(); {
	case query.Has("uploads"):
		fmt.Fprint(w, "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>")
		return "CreateMultipartUpload", 0
	case query.Has("partNumber"):
		return "UploadPart", bytes
	case r.Method == http.MethodPost:
		fmt.Fprint(w, "<CompleteMultipartUploadResult><Bucket>bucket</Bucket></CompleteMultipartUploadResult>")
		return "CompleteMultipartUpload", 0
	case r.Method == http.MethodDelete:
		w.WriteHeader(http.StatusNoContent)
		return "AbortMultipartUpload", 0
	}
	return "PutObject", bytes
}

// conditions returns the If-None-Match of each kind of request that an upload of size bytes makes.
func conditions(size int) map[string]string {
	var mu sync.Mutex
	seen := map[string]string{}
	client := connect(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		step, _ := upload(w, r)
		seen[step] = r.Header.Get("If-None-Match")
	})
	var options minio.PutObjectOptions
	options.SetMatchETagExcept("*")
	if _, err := client.PutObject(context.Background(), "bucket", "key", bytes.NewReader(make([]byte, size)), int64(size), options); err != nil {
		panic(err)
	}
	mu.Lock()
	defer mu.Unlock()
	fmt.Printf("If-None-Match for %d bytes: %q\n", size, seen)
	return seen
}

func main() {
	small, large := conditions(16<<20), conditions(16<<20+1)
	condition, completed := large["CompleteMultipartUpload"]
	if small["PutObject"] != "*" || !completed || condition != "" {
		fmt.Println("CHANGED: the condition holds at both sizes")
		os.Exit(1)
	}
}
GO
echo "github.com/minio/minio-go/v7 v7.4.1, $(go version | cut -d' ' -f3)"
export GOFLAGS=-mod=mod
go get . >get.log 2>&1 || { cat get.log; exit 2; }
go run .
