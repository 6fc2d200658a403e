#!/usr/bin/env bash
# Go's net/http: "connection refused" for a POST that the server has received whole.
#
# Expected: an error of the dial means that the request was never sent, so it is safe to call it "not applied".
# What happens: a request with an Idempotency-Key header counts as repeatable. When a kept connection breaks before the
#   first byte of the answer, the transport sends the request once more by itself; if the server is gone by then, the caller gets
#   the error of that second dial, and nothing tells it that the first copy had left.
# Why it matters here: the header is what makes a write safe to repeat, so it is on every write whose fate a client
#   has to know. quorate's clients watch the connection (httptrace) instead of the error.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
cat >go.mod <<'MOD'
module finding

go 1.24
MOD
cat >main.go <<'GO'
package main

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"syscall"
)

// serve answers the first request, reads the second one whole, and is gone.
func serve(ln net.Listener, received chan<- string) {
	c, err := ln.Accept()
	if err != nil {
		panic(err)
	}
	in := bufio.NewReader(c)
	for i := range 2 {
		r, err := http.ReadRequest(in)
		if err != nil {
			panic(err)
		}
		body := make([]byte, r.ContentLength)
		if _, err := in.Read(body); err != nil {
			panic(err)
		}
		received <- r.Method + " " + string(body)
		if i == 0 {
			fmt.Fprint(c, "HTTP/1.1 204 No Content\r\n\r\n")
		}
	}
	ln.Close()
	c.Close()
}

func main() {
	header := len(os.Args) > 1
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		panic(err)
	}
	received := make(chan string, 2)
	go serve(ln, received)
	post := func(body string) error {
		r, err := http.NewRequest("POST", "http://"+ln.Addr().String(), strings.NewReader(body))
		if err != nil {
			panic(err)
		}
		if header {
			r.Header.Set("Idempotency-Key", "1")
		}
		a, err := http.DefaultClient.Do(r)
		if err == nil {
			a.Body.Close()
		}
		return err
	}
	if err := post("first"); err != nil {
		panic(err)
	}
	err = post("second")
	fmt.Printf("with Idempotency-Key %v: server received %q, %q; client got: connection refused = %v\n", header, <-received, <-received, errors.Is(err, syscall.ECONNREFUSED))
	if errors.Is(err, syscall.ECONNREFUSED) != header {
		fmt.Println("CHANGED:", err)
		os.Exit(1)
	}
}
GO
go version
go run .
go run . with-the-header
