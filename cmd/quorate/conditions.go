package main

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/client"
)

// conditions holds the flags for conditional writes and the idempotency key.
type conditions struct {
	match, noneMatch, key string
}

func (f *conditions) add(c *cobra.Command) {
	fl := c.Flags()
	fl.StringVar(&f.match, "if-match", "",
		"strong buckets: apply only if the key has this version (an ETag, quotes optional; * matches any version)")
	fl.StringVar(&f.noneMatch, "if-none-match", "", "strong buckets: with *, apply only if the key does not exist")
	fl.StringVar(&f.key, "idempotency-key", "",
		"`UNIX_MS-RANDOM`: marks this as the retry of a write with the same key; exit code 5 speaks only of the retry (default: a new key)")
}

// options converts the flags to options of a write. Without --idempotency-key, the client makes a key.
func (f *conditions) options() ([]client.WriteOption, error) {
	if f.match != "" && f.noneMatch != "" {
		return nil, usagef("--if-match and --if-none-match cannot be used together")
	}
	if f.noneMatch != "" && f.noneMatch != "*" {
		return nil, usagef("--if-none-match: %q is not *", f.noneMatch)
	}
	var options []client.WriteOption
	if f.match != "" {
		options = append(options, client.IfMatch(client.ETag(quoted(f.match))))
	}
	if f.noneMatch != "" {
		options = append(options, client.IfAbsent())
	}
	if f.key != "" {
		options = append(options, client.IdempotencyKey(f.key))
	}
	return options, nil
}

// quoted restores the quotes of an ETag if the shell removed them.
func quoted(etag string) string {
	if etag == "*" || strings.Contains(etag, `"`) {
		return etag
	}
	return `"` + etag + `"`
}
