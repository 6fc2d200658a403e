package demo

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/quoratedb/quorate/internal/workload"
)

// siblingsKey is sample data for the console's key browser.
const siblingsKey = "cart:alice"

// writeSiblings plays two clients that read a key and then both write it, until the key has siblings.
func (d *demo) writeSiblings(ctx context.Context) {
	send := func(method, body string, header http.Header) http.Header {
		req, err := http.NewRequestWithContext(ctx, method, d.urls()[0]+"/keys/"+siblingsKey, strings.NewReader(body))
		if err != nil {
			return nil
		}
		req.Header = header
		resp, err := d.http.Do(req)
		if err != nil {
			return nil
		}
		defer resp.Body.Close()
		return resp.Header
	}
	for pause := time.Duration(0); workload.Sleep(ctx, pause) == nil; pause = time.Second {
		read := send(http.MethodGet, "", http.Header{})
		if read.Get("Quorate-Siblings") != "" {
			return
		}
		if seen := read.Get("Quorate-Context"); seen != "" {
			header := http.Header{"Content-Type": {"application/json"}, "Quorate-Context": {seen}}
			send(http.MethodPut, `{"from":"laptop","items":["bread","salt"]}`, header)
			send(http.MethodPut, `{"from":"phone","items":["bread","olives","tea"]}`, header)
		}
	}
}
