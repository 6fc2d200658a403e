package protocol

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"slices"
)

// Context is the content of a causal token: what a client has seen of one key. It names its bucket and key, so that
// a token used for another key is an error and not a silent overwrite. A client treats tokens as opaque, except that
// a session joins those of one key.
type Context struct {
	Bucket  uint64 // bucket id; a bucket that is created again gets a higher one
	KeyHash uint64 // Hash of bucket and key
	HLC     uint64 // the greatest timestamp seen
	Seen    []Dot  // the newest write seen of each actor, in the order of the actors
	// Counter is the encoded state of the counter that was seen, if any. Only a delete uses it.
	Counter []byte
}

// Dot identifies one write: the actor that made it, and its number among that actor's, from 1.
type Dot struct{ Actor, Counter uint64 }

// ErrContext is returned for a token that is truncated, altered or not from a node.
var ErrContext = errors.New("the context token is damaged or was not made by quorate")

const (
	contextVersion = 1
	// MaxContextActors bounds the size of a token. A key with more actors keeps working, but its contexts
	// are refused as input.
	MaxContextActors = 1024
)

// tokenText is strict, so that the unused bits of the last digit are checked too.
var tokenText = base64.RawURLEncoding.Strict()

// AppendToken appends the token's text: base64url of version, fields and CRC-32C.
func (c *Context) AppendToken(dst []byte) []byte {
	// The fields are built in dst, since the checksum would move a buffer of their own to the heap.
	b := append(dst, contextVersion)
	b = binary.AppendUvarint(b, c.Bucket)
	b = binary.BigEndian.AppendUint64(b, c.KeyHash)
	b = binary.AppendUvarint(b, c.HLC)
	b = appendLength(b, len(c.Seen))
	for _, dot := range c.Seen {
		b = binary.BigEndian.AppendUint64(b, dot.Actor)
		b = binary.AppendUvarint(b, dot.Counter)
	}
	b = append(b, c.Counter...)
	b = binary.BigEndian.AppendUint32(b, Checksum(b[len(dst):]))
	text := tokenText.AppendEncode(b, b[len(dst):])[len(b):]
	return append(b[:len(dst)], text...)
}

// ParseContext parses a token. The result's Seen uses space, which may be nil, if that is large enough. The only
// error is ErrContext.
func ParseContext(token string, space []Dot) (Context, error) {
	b, err := tokenText.DecodeString(token)
	skippedLineBreaks := tokenText.EncodedLen(len(b)) != len(token)
	if err != nil || skippedLineBreaks || len(b) < 4 {
		return Context{}, ErrContext
	}
	body, sum := b[:len(b)-4], b[len(b)-4:]
	d := decoder{rest: body}
	d.require(Checksum(body) == binary.BigEndian.Uint32(sum))
	d.require(d.u8() == contextVersion)
	c := Context{Bucket: d.uvarint(), KeyHash: d.u64(), HLC: d.uvarint()}
	seen := space[:0]
	for i := range d.count(MaxContextActors, 9) {
		dot := Dot{Actor: d.u64(), Counter: d.uvarint()}
		inOrder := i == 0 || seen[i-1].Actor < dot.Actor
		d.require(inOrder && dot.Counter != 0)
		seen = append(seen, dot)
	}
	c.Seen = seen
	c.Counter = d.take(len(d.rest))
	if d.bad {
		return Context{}, ErrContext
	}
	return c, nil
}

// JoinAfterTokens returns a token for Request.AfterToken that includes the writes of two tokens of one key. If the
// bucket was created again in between, the newer bucket's token wins. A token that does not parse is ignored, and
// older is if both together have too many actors.
func JoinAfterTokens(older, newer string) string {
	if older == newer {
		return older
	}
	a, errOlder := ParseContext(older, nil)
	b, errNewer := ParseContext(newer, nil)
	switch {
	case errNewer != nil:
		return older
	case errOlder != nil || a.Bucket < b.Bucket:
		return newer
	case a.Bucket > b.Bucket:
		return older
	}
	seen := slices.Concat(a.Seen, b.Seen)
	slices.SortFunc(seen, func(x, y Dot) int { // each actor's newest write first
		return cmp.Or(cmp.Compare(x.Actor, y.Actor), cmp.Compare(y.Counter, x.Counter))
	})
	seen = slices.CompactFunc(seen, func(x, y Dot) bool { return x.Actor == y.Actor })
	if len(seen) > MaxContextActors {
		return newer
	}
	joined := Context{Bucket: a.Bucket, KeyHash: a.KeyHash, HLC: max(a.HLC, b.HLC), Seen: seen}
	return string(joined.AppendToken(nil))
}
