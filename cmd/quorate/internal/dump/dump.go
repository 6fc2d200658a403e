// Package dump reads the files that quorate import accepts, and writes those of quorate export
// (docs/IMPORT.md). It knows nothing of clusters.
//
// To add a format, write a function that turns a file into Records, and list it in Formats.
package dump

import (
	"bufio"
	"errors"
	"fmt"
	"github.com/quoratedb/quorate/protocol"
	"io"
	"os"
)

// DefaultBucket is the bucket of keys whose file names none.
const DefaultBucket = "default"

// Record is one key, unless Properties, Gap or Note is set. A key has Values, Counter or Unsupported.
type Record struct {
	Bucket     string
	Properties *Properties // describes the bucket
	Gap        *Gap        // says that the file lacks keys of the bucket; it follows those that the file has
	Note       string      // what the user should know about the whole file

	Key         string
	Values      []Value // several are siblings, newest first
	Counter     *Counter
	Unsupported string // why quorate cannot hold the key, in a few words that are the same for similar keys

	// ETag and Context are the key's version in the cluster that exported it.
	ETag, Context string
}

// IsKey reports whether r describes a key.
func (r *Record) IsKey() bool { return r.Properties == nil && r.Gap == nil && r.Note == "" }

// Gap says why an export lacks keys of a bucket.
type Gap struct {
	Bucket  string `json:"bucket"`
	Reason  string `json:"reason"`
	Deleted bool   `json:"deleted,omitempty"` // the bucket was deleted, so the cluster lacks the keys too
}

// Value is a value or a sibling. It has the JSON form of the HTTP API.
type Value struct {
	Data        []byte `json:"value,omitzero"`
	ContentType string `json:"content_type,omitempty"`
	ExpiresMS   int64  `json:"expires_ms,omitempty"` // Unix milliseconds; 0 means never
}

// Counter is the value of a counter. Stripes is 0 unless it is striped.
type Counter struct {
	Value     int64
	Stripes   uint8
	ExpiresMS int64 // as in Value
}

// Properties are a bucket's properties. They have the JSON form of the HTTP API.
type Properties struct {
	Mode     string `json:"mode"`
	Conflict string `json:"conflict,omitempty"`
	N        int    `json:"n,omitempty"`
	R        int    `json:"r,omitempty"`
	W        int    `json:"w,omitempty"`
	Sloppy   *bool  `json:"sloppy,omitempty"`
	TTLMS    int64  `json:"ttl_ms,omitempty"`
	CacheMS  int64  `json:"cache_ms,omitempty"`
	Tags     bool   `json:"tags,omitempty"`
}

// Reasons for Record.Unsupported that several formats share.
const (
	KeyTooLong    = "key_too_long"
	ValueTooLarge = "value_too_large"
)

// Format is a kind of file.
type Format struct {
	Name string
	// Matches reports whether a file with these first bytes, at most headBytes, has this format.
	Matches func(head []byte) bool
	// Read calls emit for each record, which emit may keep, and stops at its first error. Read returns nil
	// only if the file was whole.
	Read func(in Input, emit func(Record) error) error
}

// Input is a file at its start.
type Input struct {
	*bufio.Reader
	// File is the same file, for formats that need random access. It is nil for a pipe.
	File *os.File
}

// Formats lists the formats that Read recognizes.
var Formats = []Format{
	{"RDB", isRDB, readRDB},
	{"etcd snapshot", isEtcd, readEtcd},
	{"NDJSON", isNDJSON, readNDJSON},
	{"Consul export", isConsul, readConsul},
}

const headBytes = 64

var errTruncated = errors.New("the file is truncated")

// Read recognizes the format of r and calls emit for each record. file is the regular file that r reads, or
// nil. Damage may be found only after the last record, so a caller that must not act on a damaged file
// reads it twice. Errors of emit are returned unchanged.
func Read(r io.Reader, file *os.File, emit func(Record) error) error {
	in := Input{bufio.NewReaderSize(r, 64<<10), file}
	head, err := in.Peek(headBytes)
	switch {
	case err != nil && err != io.EOF:
		return err
	case len(head) == 0:
		return errors.New("the input is empty")
	}
	if isAppendOnly(head, file) {
		return errAppendOnly
	}
	for _, f := range Formats {
		if !f.Matches(head) {
			continue
		}
		var stopped error
		err := f.Read(in, func(rec Record) error {
			stopped = emit(rec.checked())
			return stopped
		})
		if stopped != nil || err == nil {
			return stopped
		}
		return fmt.Errorf("%s: %w", f.Name, err)
	}
	return errors.New("the input is not NDJSON, an RDB file, an etcd snapshot or a Consul export; decompress it if it is compressed")
}

// checked applies the limits that all clusters have.
func (r Record) checked() Record {
	size, largest := 0, 0
	for _, v := range r.Values {
		size, largest = size+len(v.Data), max(largest, len(v.Data))
	}
	switch {
	case !r.IsKey() || r.Unsupported != "":
		return r
	case r.Key == "":
		r.Unsupported = "empty key"
	case len(r.Key) > protocol.MaxKey:
		r.Unsupported = KeyTooLong
	case largest > protocol.MaxValue || size > protocol.MaxObject:
		r.Unsupported = ValueTooLarge
	case len(r.Values) > protocol.MaxSiblings:
		r.Unsupported = "sibling_limit"
	default:
		return r
	}
	r.Values, r.Counter = nil, nil
	return r
}

// truncated replaces the errors of a reader that ended too early.
func truncated(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errTruncated
	}
	return err
}
