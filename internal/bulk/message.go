package bulk

import (
	"errors"
	"fmt"
	"time"
)

// MaxWindow is the greatest Limits.Window, and the most batches that a receiver holds.
const MaxWindow = 32

// Limits are the sizes and times of a stream. Its two ends need not have the same.
type Limits struct {
	Window     int           // batches that are read but not yet stored, at most MaxWindow
	BatchRows  int           // the most rows that the caller puts into a batch
	BatchBytes int           // the caller ends a batch with the row that reaches this size
	Patience   time.Duration // between probes, and at least before a batch is sent again
	Silence    time.Duration // without any message, after which the stream ends
}

// DefaultLimits suit a round trip of up to 300 ms. A batch keeps a shard busy for about a millisecond.
var DefaultLimits = Limits{
	Window:     8,
	BatchRows:  1024,
	BatchBytes: 256 << 10,
	Patience:   2 * time.Second,
	Silence:    15 * time.Second,
}

// Config configures one end of a stream whose batches hold a T.
type Config[T any] struct {
	Limits
	// Sum returns a hash of a batch's rows. Both ends must use the same function.
	Sum func(T) uint64
}

// Why a stream has ended early. In each case a new stream can go on where the receiver stands.
var (
	ErrSilent  = errors.New("the other end of the transfer is silent")
	ErrRefused = errors.New("the receiver has refused the transfer")
	ErrGarbled = errors.New("a batch does not continue the transfer")
)

// Batch is a run of consecutive rows.
type Batch[T any] struct {
	Rows T
	Next []byte // the position after the rows; only the caller reads it
	Last bool   // nothing follows
	// Bytes is the size of the rows. It is not sent: it lets a few huge rows fill the sender's window.
	Bytes int
}

// Kind is the type of a message. The comments list the fields that each uses besides Stream.
type Kind uint8

const (
	Open      Kind = 0
	Probe     Kind = 1
	Data      Kind = 2 // Seq: the batch's number, from 1; At: the position before it; Batch; Sum: of all batches so far
	Ack       Kind = 3 // Seq: batches received without a gap; Stored: of those, the durable ones; At: where the stream begins
	Refuse    Kind = 4 // the receiver does not admit this stream, or no longer knows it
	KindCount Kind = 5
)

func (k Kind) String() string {
	if k >= KindCount {
		return "unknown"
	}
	return [...]string{"open", "probe", "data", "ack", "refuse"}[k]
}

// ToSender reports whether messages of this kind come from the receiver.
func (k Kind) ToSender() bool { return k == Ack || k == Refuse }

// Message is one flat struct for all kinds. The network may lose, repeat and reorder messages. They are never changed
// once they are sent.
type Message[T any] struct {
	Kind   Kind
	Stream uint64 // chosen by the sender; never used twice
	Seq    uint64
	Stored uint64
	Sum    uint64
	At     []byte
	Batch  Batch[T]
}

func (m *Message[T]) String() string {
	switch m.Kind {
	case Data:
		return fmt.Sprintf("data %d", m.Seq)
	case Ack:
		return fmt.Sprintf("ack of %d, %d stored", m.Seq, m.Stored)
	}
	return m.Kind.String()
}

// Refusal returns the answer to a sender's message whose stream has no Receiver.
func Refusal[T any](m *Message[T]) *Message[T] { return &Message[T]{Kind: Refuse, Stream: m.Stream} }

// chain adds a batch's hash to the running one. The multiplier is odd, so no earlier difference is ever lost.
func chain(running, batch uint64) uint64 { return running*0x9e3779b97f4a7c15 + batch }
