package dump

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"github.com/quoratedb/quorate/node/step"
	"hash"
	"io"
	"slices"
	"strconv"
	"unicode/utf8"
)

const (
	// version is the newest version of the NDJSON format.
	version = 1
	// lineMax fits the largest key's siblings in base64.
	lineMax = 16 << 20
)

// Name is a key in JSON, as in the HTTP API: text if it is UTF-8, and base64url otherwise.
type Name struct {
	Key   string `json:"key,omitempty"`
	Key64 string `json:"key64,omitempty"`
}

// NameOf returns the JSON form of a key.
func NameOf(key string) Name {
	if utf8.ValidString(key) {
		return Name{Key: key}
	}
	return Name{Key64: Key64(key)}
}

// Key64 returns a key in base64url.
func Key64(key string) string { return base64.RawURLEncoding.EncodeToString([]byte(key)) }

// Decode returns the key.
func (n Name) Decode() (string, error) {
	key, err := base64.RawURLEncoding.DecodeString(n.Key64)
	if err != nil || (n.Key == "") == (n.Key64 == "") {
		return "", errors.New("want either key, or key64 in base64url without padding")
	}
	return n.Key + string(key), nil
}

// line has the fields of all kinds of line: the first, a bucket, a key and the last.
type line struct {
	Version int `json:"quorate_export,omitempty"`

	Bucket     string      `json:"bucket,omitempty"`
	Properties *Properties `json:"properties,omitempty"`

	Name
	Value
	Values  []Value `json:"values,omitempty"`
	Counter string  `json:"counter,omitempty"` // decimal; as a number it would not fit a double
	Stripes uint8   `json:"stripes,omitempty"`
	ETag    string  `json:"etag,omitempty"`
	Context string  `json:"context,omitempty"`

	// The last line has End or, if the cluster holds keys that the export lacks, Incomplete.
	End        bool   `json:"end,omitempty"`
	Incomplete bool   `json:"incomplete,omitempty"`
	Gaps       []Gap  `json:"gaps,omitempty"`
	Keys       *int64 `json:"keys,omitempty"`
	SHA256     string `json:"sha256,omitempty"` // of all lines before
}

// Writer writes an export. Read rejects the export unless End has been called.
type Writer struct {
	out  *bufio.Writer
	enc  *json.Encoder
	sum  hash.Hash
	keys int64
}

// NewWriter begins an export.
func NewWriter(w io.Writer) *Writer {
	x := &Writer{out: bufio.NewWriterSize(w, 64<<10), sum: sha256.New()}
	x.enc = json.NewEncoder(io.MultiWriter(x.out, x.sum))
	x.enc.SetEscapeHTML(false)
	_ = x.enc.Encode(line{Version: version}) // cannot fail: the line fits the buffer
	return x
}

// Write adds a record, which must not be Unsupported.
func (w *Writer) Write(r Record) error {
	l := line{Bucket: r.Bucket, Properties: r.Properties, Name: NameOf(r.Key), ETag: r.ETag, Context: r.Context}
	switch {
	case r.Properties != nil:
		return w.enc.Encode(l)
	case r.Counter != nil:
		l.Counter = strconv.FormatInt(r.Counter.Value, 10)
		l.Stripes = r.Counter.Stripes
		l.ExpiresMS = r.Counter.ExpiresMS
	case len(r.Values) == 1:
		l.Value = r.Values[0]
	default:
		l.Values = r.Values
	}
	w.keys++
	return w.enc.Encode(l)
}

// End writes the last line, which names the buckets that lack keys, and flushes.
func (w *Writer) End(gaps ...Gap) error {
	last := line{Gaps: gaps, Keys: &w.keys, SHA256: hex.EncodeToString(w.sum.Sum(nil))}
	last.Incomplete = slices.ContainsFunc(gaps, func(g Gap) bool { return !g.Deleted })
	last.End = !last.Incomplete
	if err := w.enc.Encode(last); err != nil {
		return err
	}
	return w.out.Flush()
}

func isNDJSON(head []byte) bool { return bytes.HasPrefix(bytes.TrimSpace(head), []byte("{")) }

func readNDJSON(in Input, emit func(Record) error) error {
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, lineMax)
	r, n := ndjsonReader{emit: emit, sum: sha256.New()}, 1
	for ; lines.Scan(); n++ {
		if err := r.read(lines.Bytes()); err != nil {
			return fmt.Errorf("line %d: %w", n, err)
		}
	}
	switch {
	case lines.Err() != nil:
		return fmt.Errorf("line %d: %w", n, lines.Err())
	case r.open:
		return errors.New("the last line is missing: the export failed, or the file is truncated")
	}
	return nil
}

// ndjsonReader reads any number of exports, and lines outside them.
type ndjsonReader struct {
	emit func(Record) error
	open bool // between the first and the last line of an export
	sum  hash.Hash
	keys int64
}

func (r *ndjsonReader) read(text []byte) error {
	if len(bytes.TrimSpace(text)) == 0 {
		return nil
	}
	l, err := parseLine(text)
	switch {
	case l.Version > version:
		return fmt.Errorf("the export has version %d, and needs a newer quorate", l.Version)
	case err != nil:
		return err
	case l.End || l.Incomplete:
		return r.end(&l)
	case l.Version != 0 && r.open:
		return errors.New("an export begins before the previous one has ended")
	case l.Version != 0:
		r.open, r.keys = true, 0
		r.sum.Reset()
	}
	r.sum.Write(text)
	r.sum.Write([]byte{'\n'})
	if l.Version != 0 {
		return nil
	}
	rec, err := l.record()
	if err != nil {
		return err
	}
	if rec.Properties == nil {
		r.keys++
	}
	return r.emit(rec)
}

func (r *ndjsonReader) end(l *line) error {
	if !r.open || l.Keys == nil || *l.Keys != r.keys || l.SHA256 != hex.EncodeToString(r.sum.Sum(nil)) {
		return errors.New("the checksum does not match; if you edited the export, remove its first and last line")
	}
	r.open = false
	for _, gap := range l.Gaps {
		if err := r.emit(Record{Bucket: gap.Bucket, Gap: &gap}); err != nil {
			return err
		}
	}
	return nil
}

// parseLine rejects unknown fields, so that a typo cannot drop an expiry.
func parseLine(text []byte) (l line, err error) {
	if !utf8.Valid(text) { // the decoder would silently change the key
		return l, errors.New("not UTF-8; put binary keys in key64")
	}
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&l); err != nil {
		return l, truncated(err)
	}
	if len(bytes.TrimSpace(text[dec.InputOffset():])) > 0 {
		return l, errors.New("want one object per line")
	}
	return l, nil
}

func (l *line) record() (r Record, err error) {
	r = Record{Bucket: cmp.Or(l.Bucket, DefaultBucket), ETag: l.ETag, Context: l.Context}
	if l.Properties != nil && l.Name == (Name{}) {
		r.Properties = l.Properties
		return r, nil
	}
	r.Key, err = l.Decode()
	if err != nil {
		return r, err
	}
	single := l.Data != nil || l.ContentType != ""
	switch {
	case l.Counter != "" && !single && l.Values == nil:
		n, err := strconv.ParseInt(l.Counter, 10, 64)
		if err != nil || l.Stripes > step.MaxStripes {
			return r, fmt.Errorf("want a counter of 64 bits with at most %d stripes", step.MaxStripes)
		}
		r.Counter = &Counter{n, l.Stripes, l.ExpiresMS}
	case l.Counter != "" || l.Stripes != 0 || (single || l.ExpiresMS != 0) == (len(l.Values) > 0):
		return r, errors.New("want exactly one of value, values and counter")
	case len(l.Values) == 0:
		r.Values = []Value{l.Value}
	default:
		r.Values = l.Values
	}
	for _, v := range r.Values {
		if v.Data == nil {
			return r, errors.New("value is missing")
		}
	}
	return r, nil
}
