package transfer

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/quoratedb/quorate/cmd/quorate/internal/dump"
	"github.com/quoratedb/quorate/node/gate/validate"
	"github.com/quoratedb/quorate/protocol"
)

// Fate says what became of a key. Any fate other than Written, Unchanged and Expired is the reason why the
// key was left out: one of those below, a Record.Unsupported, the API's error code if it refuses the
// key for good, or that code after "failed: " if another import may succeed.
type Fate string

const (
	Written   Fate = "written"
	Unchanged Fate = "unchanged" // the bucket already had the same value
	Expired   Fate = "expired"

	Exists         Fate = "exists with another value (--replace)"
	HasExpiry      Fate = "expiry on a counter in an eventual bucket (--drop-expiry)"
	HasSiblings    Fate = "siblings in a strong or lww bucket (--newest)"
	IsCounter      Fate = "counter in an eventual bucket with a ttl"
	RefusedByProxy Fate = "larger than a proxy allows"

	undecided Fate = ""
)

// LeftOut reports whether the bucket lacks something that the input has.
func (f Fate) LeftOut() bool { return f != Written && f != Unchanged && f != Expired }

// Rules select and convert the keys of an import. The fields are the flags of quorate import.
type Rules struct {
	From     []string // buckets of the input; none means all
	Bucket   string   // if set, it replaces the input's only selected bucket
	Prefix   string
	Counters []string // prefixes of keys whose integers become counters

	Replace, Newest, DropExpiry bool
}

func (r *Rules) selects(rec *dump.Record) bool {
	bucketChosen := len(r.From) == 0 || slices.Contains(r.From, rec.Bucket)
	keyChosen := !rec.IsKey() || strings.HasPrefix(rec.Key, r.Prefix)
	return bucketChosen && keyChosen
}

// adapt changes rec to what b is to hold at time nowMS. It returns undecided unless nothing is to be written.
func (r *Rules) adapt(rec *dump.Record, b *bucket, nowMS int64) Fate {
	fate := Fate(rec.Unsupported)
	if rec.Values != nil {
		fate = r.adaptValues(rec, b, nowMS)
	}
	if rec.Counter != nil {
		fate = r.adaptCounter(rec.Counter, b, nowMS)
	}
	return fate
}

// adaptCounter leaves out what the node would refuse too, but only after --replace has deleted the key's value.
func (r *Rules) adaptCounter(c *dump.Counter, b *bucket, nowMS int64) Fate {
	if c.ExpiresMS != 0 && c.ExpiresMS <= nowMS {
		return Expired
	}
	if r.DropExpiry {
		c.ExpiresMS = 0
	}
	switch {
	case b.strong():
	case c.ExpiresMS != 0:
		return HasExpiry
	case b.TTLMS != 0:
		return IsCounter
	}
	return undecided
}

func (r *Rules) adaptValues(rec *dump.Record, b *bucket, nowMS int64) Fate {
	rec.Values = slices.DeleteFunc(rec.Values, func(v dump.Value) bool { return v.ExpiresMS != 0 && v.ExpiresMS <= nowMS })
	switch {
	case len(rec.Values) == 0:
		return Expired
	case r.Newest:
		rec.Values = rec.Values[:1]
	case len(rec.Values) > 1 && (b.strong() || b.Conflict == "lww"):
		return HasSiblings
	}
	if r.DropExpiry {
		for i := range rec.Values {
			rec.Values[i].ExpiresMS = 0
		}
	}
	if n, ok := r.integer(rec); ok {
		rec.Values, rec.Counter = nil, &dump.Counter{Value: n, ExpiresMS: rec.Values[0].ExpiresMS}
	}
	return undecided
}

// integer returns rec's value if it is to become a counter. Text such as 007 would not survive that.
func (r *Rules) integer(rec *dump.Record) (int64, bool) {
	if len(rec.Values) != 1 || !slices.ContainsFunc(r.Counters, func(p string) bool { return strings.HasPrefix(rec.Key, p) }) {
		return 0, false
	}
	text := string(rec.Values[0].Data)
	n, err := strconv.ParseInt(text, 10, 64)
	return n, err == nil && strconv.FormatInt(n, 10) == text
}

// compare returns the fate of a key that holds have and is to hold want, or undecided if it must be written.
// A key that holds only some of the siblings is one that an interrupted import has begun.
func (r *Rules) compare(have, want []dump.Value) Fate {
	switch {
	case r.Replace: // even the same value, whose expiry may differ
		return undecided
	case !includes(want, have):
		return Exists
	case includes(have, want):
		return Unchanged
	}
	return undecided
}

func includes(all, some []dump.Value) bool {
	for _, s := range some {
		same := func(v dump.Value) bool {
			return bytes.Equal(v.Data, s.Data) && cmp.Or(v.ContentType, protocol.TypeOctets) == cmp.Or(s.ContentType, protocol.TypeOctets)
		}
		if !slices.ContainsFunc(all, same) {
			return false
		}
	}
	return true
}

// ttlMS converts an expiry to the time to live of a write at nowMS. 0 means no expiry, whatever the bucket's
// default is.
func ttlMS(expiresMS, nowMS int64) int64 {
	if expiresMS == 0 {
		return 0
	}
	return min(max(expiresMS-nowMS, 1), validate.MaxTTL.Milliseconds())
}
