package main

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/quoratedb/quorate/client"
)

// sibling is one of the values that "quorate get" prints. A single value has no HLC.
type sibling struct {
	ETag        string `json:"etag"`
	ContentType string `json:"content_type"`
	Value       []byte `json:"value"` // base64 in JSON
	HLC         string `json:"hlc,omitempty"`
}

type readResult struct {
	Key      string    `json:"key"`
	ETag     string    `json:"etag"` // the key's ETag, for --if-match; each sibling also has its own
	Siblings []sibling `json:"siblings"`
	Context  string    `json:"context"`
	Receipt  string    `json:"receipt"`
	Node     string    `json:"node"`
	// Strong buckets only: the read mode used and, for a stale read, which state it reflects.
	Consistency string `json:"consistency,omitempty"`
	Stale       string `json:"stale,omitempty"`
	TTL         string `json:"ttl,omitempty"` // the time that the value has left
}

// describeRead returns what a read says about a key, apart from its values.
func describeRead(key string, v *client.Value) readResult {
	res := readResult{
		Key:         key,
		ETag:        string(v.ETag),
		Siblings:    []sibling{},
		Context:     string(v.Context),
		Receipt:     receiptText(v.Receipt),
		Node:        v.Node,
		Consistency: v.Level,
		Stale:       staleText(v.Stale, v.Applied),
	}
	if v.TTL != 0 {
		res.TTL = fmt.Sprint(v.TTL.Milliseconds(), "ms")
	}
	return res
}

// staleText says which state of its partition a stale read reflects.
func staleText(stale bool, applied uint64) string {
	if !stale {
		return ""
	}
	return fmt.Sprint("applied=", applied)
}

// showRead prints the result of a read: one value, siblings, or what is known about a missing key.
func (a *app) showRead(key string, v *client.Value, err error) error {
	if conflict, ok := errors.AsType[*client.SiblingsError](err); ok {
		return a.showSiblings(key, conflict)
	}
	if e, ok := errors.AsType[*client.Error](err); ok && e.Absent != nil {
		return a.showAbsent(key, e)
	}
	if err != nil {
		return err
	}
	res := describeRead(key, v)
	res.Siblings = []sibling{{ETag: res.ETag, ContentType: v.ContentType, Value: v.Data}}
	return a.show(view{doc: res, table: res.table, raw: a.rawValue(&res)})
}

func (a *app) showSiblings(key string, conflict *client.SiblingsError) error {
	res := describeRead(key, &client.Value{
		ETag:    conflict.ETag,
		Context: conflict.Context,
		Receipt: conflict.Receipt,
		Node:    conflict.Node,
	})
	for _, s := range conflict.Siblings {
		res.Siblings = append(res.Siblings, sibling{
			ETag:        string(s.ETag),
			ContentType: s.ContentType,
			Value:       s.Data,
			HLC:         strconv.FormatUint(s.Stamp, 10),
		})
	}
	return a.show(view{doc: res, table: res.table, raw: a.rawValue(&res)})
}

// showAbsent prints the metadata of a missing key, in particular the context for a later write. It returns
// notFound, so that the exit code tells scripts that the key was not found.
func (a *app) showAbsent(key string, notFound *client.Error) error {
	res := describeRead(key, notFound.Absent)
	nothing := func(io.Writer) error { return nil }
	if err := a.show(view{doc: res, table: res.table, raw: nothing}); err != nil {
		return err
	}
	return notFound
}

func (r *readResult) table() string {
	g := grid{head: []string{"value", "size", "content type", "etag"}, nums: []int{2}}
	for _, s := range r.Siblings {
		g.add(valueText(s.Value), len(s.Value), s.ContentType, s.ETag)
	}
	about := grid{}
	about.add("receipt", r.Receipt)
	about.add("node", r.Node)
	if r.Consistency == "" {
		about.add("context", r.Context)
	} else {
		about.add("consistency", strings.TrimSpace(r.Consistency+" "+r.Stale))
	}
	if r.TTL != "" {
		about.add("ttl", r.TTL)
	}
	return g.String() + "\n" + about.String()
}

// rawValue returns a function that writes the value unchanged. On a terminal it adds a newline, so that
// the prompt starts on its own line.
func (a *app) rawValue(r *readResult) func(io.Writer) error {
	return func(w io.Writer) error {
		if n := len(r.Siblings); n != 1 {
			return &coded{exitConflict, fmt.Errorf("the key has %d siblings; see them with -o table, or take the newest with --newest", n)}
		}
		if _, err := w.Write(r.Siblings[0].Value); err != nil {
			return err
		}
		if a.outTTY {
			fmt.Fprintln(w)
		}
		return nil
	}
}

// valueText formats a value to fit on one line, using base64 if it is not UTF-8.
func valueText(b []byte) string {
	const shown = 60
	s := string(b)
	if !utf8.Valid(b) {
		s = "base64:" + base64.StdEncoding.EncodeToString(b)
	}
	if utf8.RuneCountInString(s) > shown {
		runes := []rune(s)
		s = string(runes[:shown]) + "..."
	}
	return strings.ToValidUTF8(s, "?")
}
