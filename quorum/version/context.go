package version

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/quoratedb/quorate/protocol"
)

// Context is what a client has seen of one key, carried as an opaque token
// between a read and a write. It names its bucket and key, so that a token used
// for another key is an error and not a silent overwrite.
type Context struct {
	Bucket  uint64 // bucket id
	KeyHash uint64 // murmur3 of bucket and key, as for placement
	HLC     HLC    // greatest stamp seen
	Seen    Vector
	// Counter is the state of the counter that was seen, if any. A delete covers its increments (E14).
	Counter *Counter
}

// IsZero reports whether there is no context at all. An empty context is different: it names its key, and
// a write that carries it replaces no sibling.
func (c Context) IsZero() bool {
	return c.Bucket == 0 && c.KeyHash == 0 && c.HLC == 0 && len(c.Seen) == 0
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// usualActors is how many actors a context may have before its conversion to or from a token allocates for them.
const usualActors = 8

// AppendToken appends the token's text.
func (c Context) AppendToken(dst []byte) []byte {
	var space [usualActors]protocol.Dot
	seen := space[:0]
	for _, d := range c.Seen {
		seen = append(seen, protocol.Dot{Actor: uint64(d.Actor), Counter: d.Counter})
	}
	token := protocol.Context{Bucket: c.Bucket, KeyHash: c.KeyHash, HLC: uint64(c.HLC), Seen: seen}
	if c.Counter != nil {
		token.Counter = AppendCounter(make([]byte, 0, 128), c.Counter)
	}
	return token.AppendToken(dst)
}

// Token returns the token as a string.
func (c Context) Token() string { return string(c.AppendToken(make([]byte, 0, 256))) }

// ParseContext parses a token. Its only error is protocol.ErrContext.
func ParseContext(text string) (Context, error) {
	var space [usualActors]protocol.Dot
	token, err := protocol.ParseContext(text, space[:])
	if err != nil {
		return Context{}, protocol.ErrContext
	}
	c := Context{Bucket: token.Bucket, KeyHash: token.KeyHash, HLC: HLC(token.HLC), Seen: make(Vector, len(token.Seen))}
	for i, d := range token.Seen {
		c.Seen[i] = Dot{Actor(d.Actor), d.Counter}
	}
	if token.Counter == nil {
		return c, nil
	}
	counter, rest := DecodeCounter(token.Counter)
	if counter == nil || len(rest) != 0 {
		return Context{}, protocol.ErrContext
	}
	c.Counter = counter
	return c, nil
}

type decoder struct {
	b   []byte
	bad bool
}

func (d *decoder) uvarint() uint64 {
	v, n := binary.Uvarint(d.b)
	if n <= 0 {
		d.bad, d.b = true, nil
		return 0
	}
	d.b = d.b[n:]
	return v
}

func (d *decoder) fixed64() uint64 {
	if len(d.b) < 8 {
		d.bad, d.b = true, nil
		return 0
	}
	v := binary.BigEndian.Uint64(d.b)
	d.b = d.b[8:]
	return v
}
