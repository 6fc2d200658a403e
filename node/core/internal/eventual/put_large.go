package eventual

import "time"

// Why large writes are shed by their bytes.
//
// The other limits count requests, or bytes that wait for the local disk. Neither notices a few hundred large values
// that queue on their way to the other owners. The transport drops most of those, and the rest arrive after their
// deadlines. A bound that always held would refuse bursts that a healthy cluster takes, so this one holds only after a
// large write has been late.

const (
	// largeWrite is the size from which a message takes the connection for large ones.
	largeWrite = 64 << 10
	// largeWindow bounds the unanswered large writes of a node, in bytes. It is what the transport queues for one peer.
	largeWindow = 16 << 20
	// congestedFor is how long that bound holds after a large write has been late.
	congestedFor = 10 * time.Second
)

// largeWrites describes the large writes that a shard coordinates.
type largeWrites struct {
	bytes          int // of those that are not answered yet
	congestedUntil time.Duration
}

// congested reports whether a new write of so many bytes must be refused.
func (c *Requests) congested(bytes int) bool {
	if bytes < largeWrite || c.Mono() >= c.large.congestedUntil {
		return false
	}
	return c.large.bytes >= largeWindow/c.Config().Shards
}

// countLarge counts a large write until it is answered.
func (o *putOp) countLarge(bytes int) {
	if bytes >= largeWrite {
		o.largeBytes = bytes
		o.c.large.bytes += bytes
	}
}

// uncountLarge undoes countLarge. Calling it again does nothing.
func (o *putOp) uncountLarge() {
	o.c.large.bytes -= o.largeBytes
	o.largeBytes = 0
}

// noteLate begins a congestion if the write is large and still lacks its quorum.
func (o *putOp) noteLate() {
	if o.largeBytes > 0 {
		o.c.large.congestedUntil = o.c.Mono() + congestedFor
	}
}
