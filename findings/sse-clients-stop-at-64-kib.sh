#!/usr/bin/env bash
# r3labs/sse 2.10.0 and tmaxmax/go-sse 0.12.0: an event above 64 KiB is never delivered, nor is any after it.
#
# Expected: the event is delivered, or the call that reads the stream returns an error.
# What happens: both libraries read with a bufio.Scanner, take its "token too long" for a broken connection, and
#   reconnect at the last id. The server sends the same event again. With default settings the caller sees no error.
# Why it matters here: a value of 48 KiB makes a watch event of that size, so one such write silently stops a watcher.
#   docs/API.md names the setting that raises each library's limit; this script tries those too.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
cat >main.go <<'GO'
package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"sync/atomic"

	r3labs "github.com/r3labs/sse/v2"
	gosse "github.com/tmaxmax/go-sse"
)

const raised = 48 << 20

var sizes = []int{10, 70_000, 10}

// A subscriber reads the stream at url until ctx ends, and calls got with each event's size.
type subscriber func(ctx context.Context, url string, raise bool, got func(size int)) error

func withR3labs(ctx context.Context, url string, raise bool, got func(int)) error {
	c := r3labs.NewClient(url)
	if raise {
		c = r3labs.NewClient(url, r3labs.ClientMaxBufferSize(raised))
	}
	return c.SubscribeRawWithContext(ctx, func(e *r3labs.Event) { got(len(e.Data)) })
}

func withGoSSE(ctx context.Context, url string, raise bool, got func(int)) error {
	req, _ := http.NewRequestWithContext(ctx, "GET", url, nil)
	c := gosse.NewConnection(req)
	if raise {
		c.Buffer(nil, raised)
	}
	c.SubscribeToAll(func(e gosse.Event) { got(len(e.Data)) })
	return c.Connect()
}

// try says what a subscriber has done by the time that it has all events, returns, or connects for the third time.
func try(subscribe subscriber, raise bool) string {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	outcome := make(chan string, 8)
	var connections, delivered atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if connections.Add(1) == 3 {
			outcome <- "it connects for the third time, without an error"
		}
		w.Header().Set("Content-Type", "text/event-stream")
		last, _ := strconv.Atoi(r.Header.Get("Last-Event-ID"))
		for i := last; i < len(sizes); i++ {
			fmt.Fprintf(w, "id: %d\ndata: %s\n\n", i+1, strings.Repeat("x", sizes[i]))
		}
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	}))
	go func() {
		err := subscribe(ctx, server.URL, raise, func(int) {
			if int(delivered.Add(1)) == len(sizes) {
				outcome <- "done"
			}
		})
		outcome <- fmt.Sprint("it returns ", err)
	}()
	what := <-outcome
	return fmt.Sprintf("%d of 3 events; %s", delivered.Load(), what)
}

func main() {
	const stuck, cured = "1 of 3 events; it connects for the third time, without an error", "3 of 3 events; done"
	changed := false
	for _, lib := range []struct {
		name      string
		subscribe subscriber
	}{{"r3labs/sse", withR3labs}, {"go-sse", withGoSSE}} {
		byDefault, withLimit := try(lib.subscribe, false), try(lib.subscribe, true)
		fmt.Printf("%s by default: %s\n%s with a higher limit: %s\n", lib.name, byDefault, lib.name, withLimit)
		changed = changed || byDefault != stuck || withLimit != cured
	}
	if changed {
		fmt.Println("the behaviour has changed")
		os.Exit(1)
	}
}
GO
go mod init finding 2>/dev/null
go get github.com/r3labs/sse/v2@v2.10.0 github.com/tmaxmax/go-sse@v0.12.0 2>/dev/null
go run .
