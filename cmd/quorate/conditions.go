package main

import (
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/cmd/quorate/internal/rest"
)

// conditions holds the flags for conditional writes and the idempotency key.
type conditions struct {
	match, noneMatch, key string
}

func (f *conditions) add(c *cobra.Command) {
	fl := c.Flags()
	fl.StringVar(&f.match, "if-match", "", "strong buckets: apply only if the key has this version (an ETag, quotes optional; * matches any version)")
	fl.StringVar(&f.noneMatch, "if-none-match", "", "strong buckets: with *, apply only if the key does not exist")
	fl.StringVar(&f.key, "idempotency-key", "", "`UNIX_MS-RANDOM`: marks this as the retry of a write with the same key; exit code 5 speaks only of the retry (default: a new key)")
}

// header converts the flags to request headers.
func (f *conditions) header() (http.Header, error) {
	h := http.Header{}
	if f.match != "" && f.noneMatch != "" {
		return nil, usagef("--if-match and --if-none-match cannot be used together")
	}
	if f.noneMatch != "" && f.noneMatch != "*" {
		return nil, usagef("--if-none-match: %q is not *", f.noneMatch)
	}
	if f.match != "" {
		h.Set("If-Match", quoted(f.match))
	}
	if f.noneMatch != "" {
		h.Set("If-None-Match", f.noneMatch)
	}
	if f.key == "" {
		h.Set("Idempotency-Key", rest.NewIdempotencyKey(time.Now()))
	} else {
		h.Set("Idempotency-Key", f.key)
	}
	return h, nil
}

// quoted restores the quotes of an ETag if the shell removed them.
func quoted(etag string) string {
	if etag == "*" || strings.Contains(etag, `"`) {
		return etag
	}
	return `"` + etag + `"`
}
