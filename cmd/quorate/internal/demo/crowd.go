package demo

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/cmd/quorate/internal/rest"
	"github.com/quoratedb/quorate/internal/workload"
)

// The demo's hot key. Relief needs requests that overlap. A steady load would have to be heavy for that,
// so the requests come in bursts, and the demo's nodes have a low --hot-key-rate.
const (
	crowdKey    = "demo-hot"
	crowdEvery  = 400 * time.Millisecond
	crowdReads  = 24
	crowdWrites = 6
	hotKeyRate  = "30"
)

// crowd sends bursts of requests for the hot key to one node until ctx is done. It moves to the next node
// when that one fails.
func (d *demo) crowd(ctx context.Context) {
	client := rest.NewHTTP(crowdReads+crowdWrites, d.creds)
	client.Timeout = time.Second
	defer client.CloseIdleConnections()
	for at := 0; workload.Sleep(ctx, crowdEvery) == nil; {
		if !burst(ctx, client, d.url(d.first()[at].api)+"/keys/"+crowdKey) {
			at = (at + 1) % d.o.Nodes
		}
	}
}

// burst sends the reads and writes all at once, and reports whether the node served them.
func burst(ctx context.Context, client *http.Client, url string) bool {
	var wg sync.WaitGroup
	var failed atomic.Bool
	for i := range crowdReads + crowdWrites {
		method, body := http.MethodGet, ""
		if i < crowdWrites {
			method, body = http.MethodPut, "everybody wants this value"
		}
		wg.Go(func() {
			if !served(ctx, client, method, url, body) {
				failed.Store(true)
			}
		})
	}
	wg.Wait()
	return !failed.Load()
}

func served(ctx context.Context, client *http.Client, method, url, body string) bool {
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return false
	}
	resp, err := client.Do(req)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	_, err = io.Copy(io.Discard, resp.Body)
	return err == nil && resp.StatusCode < http.StatusInternalServerError
}
