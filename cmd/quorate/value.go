package main

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"strings"
	"unicode/utf8"

	"github.com/quoratedb/quorate/cmd/quorate/internal/rest"
)

// sibling is one of a key's concurrent values.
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

// readHeaders builds a result from the headers of a read reply.
func readHeaders(key string, h http.Header) readResult {
	return readResult{Key: key, ETag: h.Get("ETag"), Siblings: []sibling{}, Context: h.Get("Quorate-Context"), Receipt: h.Get("Quorate-Receipt"), Node: h.Get("Quorate-Served-By"),
		Consistency: h.Get("Quorate-Consistency"), Stale: h.Get("Quorate-Stale"), TTL: h.Get("Quorate-TTL")}
}

// showAbsent prints the metadata of a missing key, in particular the context for a later write. It returns
// p, so that the exit code tells scripts that the key was not found.
func (a *app) showAbsent(key string, p *rest.Problem) error {
	res := readHeaders(key, p.Header)
	if err := a.show(view{doc: res, table: res.table, raw: func(io.Writer) error { return nil }}); err != nil {
		return err
	}
	return p
}

// showValue prints what a read returned: one value, or siblings.
func (a *app) showValue(key string, r *rest.Reply) error {
	h := r.Header
	res := readHeaders(key, h)
	if rest.Siblings(r.Status, h) {
		var body struct {
			Siblings []sibling `json:"siblings"`
			Context  string    `json:"context"`
		}
		if _, err := decode(r.Body, &body); err != nil {
			return err
		}
		res.Siblings = body.Siblings
		if body.Context != "" {
			res.Context = body.Context
		}
	} else {
		res.Siblings = []sibling{{ETag: h.Get("ETag"), ContentType: h.Get("Content-Type"), Value: r.Body}}
	}
	return a.show(view{doc: res, table: res.table, raw: a.rawValue(&res)})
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
