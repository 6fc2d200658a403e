package bench

import "fmt"

// keyState is what the only writer of a key knows about it. Every attempt after acked carried a context
// that covers acked, so those attempts, and only those, may have overwritten it.
type keyState struct {
	name      string
	renamed   int    // see writeFirst
	attempt   uint64 // sequence number of the last write sent
	acked     uint64 // sequence number of the last write acknowledged, or 0
	context   string // from the last ack or up-to-date read; the ETag in a strong bucket
	uncertain bool   // strong buckets: a write of unknown outcome may have created a newer version
}

// settled reports whether the sequence numbers read include acked or a later one.
func (c *keyState) settled(acked uint64, read []uint64) bool {
	if acked == 0 {
		return true
	}
	for _, seq := range read {
		if seq >= acked {
			return true
		}
	}
	return false
}

// learn adopts the context of a read unless the read was stale.
func (c *keyState) learn(context string, read []uint64) {
	if context != "" && len(read) > 0 && c.settled(c.acked, read) {
		c.context = context
	}
}

// phantom returns an error if a read returned a sequence number that was never sent.
func (c *keyState) phantom(read []uint64) error {
	for _, seq := range read {
		if seq == 0 || seq > c.attempt {
			return fmt.Errorf("number %d was never written; the last one sent is %d", seq, c.attempt)
		}
	}
	return nil
}

// numbers returns the sequence numbers of all siblings.
func numbers(run, key string, size int, a *answer) ([]uint64, error) {
	out := make([]uint64, 0, len(a.values))
	for _, v := range a.values {
		seq, err := readValue(run, key, size, v)
		if err != nil {
			return nil, err
		}
		out = append(out, seq)
	}
	return out, nil
}
