#!/usr/bin/env bash
# minio-go: PutObject of unknown size stores the first half of a source that broke off, and reports success.
#
# Expected: if the reader fails, PutObject aborts the upload and returns the error.
# What happens: it does, except for io.ErrUnexpectedEOF, which it takes for the end of the data. That is the very error with which
#   a cut HTTP body, gzip stream or tar file says that it is not whole.
# Why it matters here: a backup that is streamed to S3 would be cut short and look complete. quorate uploads each file from
#   memory, with its length and checksum.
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
	"compress/gzip"
	"context"
	"crypto/rand"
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

func main() {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = io.CopyN(w, rand.Reader, 1_000_000)
	_ = w.Close()
	source := func() io.Reader {
		r, err := gzip.NewReader(bytes.NewReader(packed.Bytes()[:packed.Len()/2]))
		if err != nil {
			panic(err)
		}
		return r
	}
	_, readErr := io.Copy(io.Discard, source())
	fmt.Printf("io.Copy of half a gzip stream: error %v\n", readErr)

	var mu sync.Mutex
	var last string
	var stored int64
	client := connect(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		step, n := upload(w, r)
		last = step
		stored += n
	})
	_, err := client.PutObject(context.Background(), "bucket", "key", source(), -1, minio.PutObjectOptions{PartSize: 5 << 20})
	mu.Lock()
	fmt.Printf("PutObject of the same: error %v, %d of 1000000 bytes, last request %s\n", err, stored, last)
	if readErr == nil || err != nil || last != "CompleteMultipartUpload" {
		fmt.Println("CHANGED: the upload fails with its source")
		os.Exit(1)
	}
}
GO
echo "github.com/minio/minio-go/v7 v7.4.1, $(go version | cut -d' ' -f3)"
export GOFLAGS=-mod=mod
go get . >get.log 2>&1 || { cat get.log; exit 2; }
go run .
