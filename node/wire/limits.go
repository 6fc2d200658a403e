package wire

import (
	"errors"
	"fmt"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

const (
	// MessageFormat is the first byte of every message. Peers agree on a feature level when they connect, so this
	// byte is only a second line of defence.
	MessageFormat = 15
	// RecordFormat is the first byte of every stored record.
	RecordFormat = 1
)

// Decoder limits. They exceed the API's limits for a write, because replicas that accepted writes on both
// sides of a network split may merge to something larger, and E15 forbids dropping any of it.
const (
	// MaxSiblings limits an object's siblings: sixteen sides of a split, each at its limit.
	MaxSiblings = 16 * protocol.MaxSiblings
	// MaxActors limits an object's context, which has one actor per process start that wrote the key.
	MaxActors = 1 << 16
	// MaxEncodedObject limits an object's bytes: four sides of a split, each at its limit.
	MaxEncodedObject = 4 * protocol.MaxObject
	// MaxMessage limits a message's bytes: the largest object plus overhead.
	MaxMessage = MaxEncodedObject + 1<<20
	// MaxRows limits the rows in one slice: the largest list page plus a margin.
	MaxRows = protocol.MaxListLimit + 24
	// MaxCursor limits a cursor's bytes. A cursor is a storage key, which contains a client key.
	MaxCursor = protocol.MaxKey + 64
	// MaxBucketName limits a bucket name's bytes, far above the API's limit.
	MaxBucketName = 256
	// MaxDetail limits the bytes of a reply's detail text. The encoder truncates longer ones.
	MaxDetail = 4096
	// MaxStores limits the stores named in one reply: the owners and fallbacks that were asked.
	MaxStores = 1024
)

var (
	// ErrMalformed means that the input is not a valid encoding.
	ErrMalformed = errors.New("malformed encoding")
	// ErrCorrupt means that a record has a wrong checksum or layout.
	ErrCorrupt = step.ErrCorrupt
)

// VersionError reports a message or record version that this binary does not support.
type VersionError struct {
	What      string // "message", "record", or the kind of a strong row
	Got, Want byte
}

func (e *VersionError) Error() string {
	return fmt.Sprintf("%s version %d is not supported (supported: %d)", e.What, e.Got, e.Want)
}
