package protocol

import (
	"strconv"
	"strings"
)

// Version is the version of a value in a strong bucket. It increases with every write to the key (S16).
type Version struct {
	Incarnation, Epoch, Index uint64
}

// IsZero reports whether v is no version.
func (v Version) IsZero() bool { return v == Version{} }

// AppendETag appends the ETag of v: incarnation.epoch.index in quotes.
func (v Version) AppendETag(b []byte) []byte {
	b = strconv.AppendUint(append(b, '"'), v.Incarnation, 10)
	b = strconv.AppendUint(append(b, '.'), v.Epoch, 10)
	b = strconv.AppendUint(append(b, '.'), v.Index, 10)
	return append(b, '"')
}

// ETag returns the ETag of v, or "" for the zero version.
func (v Version) ETag() string {
	if v.IsZero() {
		return ""
	}
	var scratch [64]byte
	return string(v.AppendETag(scratch[:0]))
}

// ParseVersion parses the ETag of a Version, given without its quotes. ok is false unless text is exactly what
// AppendETag writes between them.
func ParseVersion(text string) (v Version, ok bool) {
	for i, to := range [...]*uint64{&v.Incarnation, &v.Epoch, &v.Index} {
		digits, rest, more := strings.Cut(text, ".")
		n, err := strconv.ParseUint(digits, 10, 64)
		leadingZero := len(digits) > 1 && digits[0] == '0'
		if err != nil || leadingZero || more != (i < 2) {
			return Version{}, false
		}
		*to = n
		text = rest
	}
	return v, true
}

// MatchesETag reports whether a list of ETags matches tag.
func MatchesETag(list, tag string) bool {
	for item := range strings.SplitSeq(list, ",") {
		item = strings.TrimSpace(item)
		if item == "*" || strings.TrimPrefix(item, "W/") == tag {
			return true
		}
	}
	return false
}

const hexDigits = "0123456789abcdef"

func appendHex64(b []byte, v uint64) []byte {
	for shift := 60; shift >= 0; shift -= 4 {
		b = append(b, hexDigits[v>>shift&15])
	}
	return b
}

// AppendETag appends the ETag of a key in an eventual bucket: the hash of its version, as 16 hex digits in quotes.
func AppendETag(b []byte, hash uint64) []byte {
	return append(appendHex64(append(b, '"'), hash), '"')
}

// ETag is AppendETag as a string.
func ETag(hash uint64) string { return string(AppendETag(nil, hash)) }

// SiblingETag returns the ETag of one sibling, which is its dot.
func SiblingETag(actor, counter uint64) string {
	b := appendHex64([]byte{'"'}, actor)
	b = strconv.AppendUint(append(b, '-'), counter, 16)
	return string(append(b, '"'))
}

// RingETag returns the ETag of a ring version.
func RingETag(v uint64) string { return `"` + strconv.FormatUint(v, 10) + `"` }
