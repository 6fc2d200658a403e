package validate

import (
	"fmt"
	"strconv"
	"time"

	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

const (
	// MaxTTL keeps expiry times, which are int64 Unix milliseconds, far from overflow.
	MaxTTL = step.Forever
	// MaxBatch limits the keys of one request.
	MaxBatch = 1000
)

func invalid(detail string) *render.Fault { return render.Refuse(protocol.InvalidArgument, detail) }

// Key checks the length of a key.
func Key(key []byte) *render.Fault {
	if len(key) == 0 {
		return invalid("the key is empty; it must be 1 to 1024 bytes long")
	}
	if len(key) > protocol.MaxKey {
		return KeyTooLong(len(key))
	}
	return nil
}

// KeyTooLong returns the fault for a key of so many bytes.
func KeyTooLong(bytes int) *render.Fault {
	return render.Refuse(protocol.KeyTooLong, fmt.Sprintf("the key has %d bytes, the limit is %d", bytes, protocol.MaxKey))
}

// BucketName checks the syntax of a bucket's name.
func BucketName(name string) *render.Fault {
	if !protocol.ValidBucketName(name) {
		return invalid("a bucket name must match [a-z0-9][a-z0-9._-]{0,62}")
	}
	return nil
}

// ValueTooLarge returns the fault for a value beyond the limit. announced is its size in bytes, or negative if unknown.
func ValueTooLarge(announced int64, limit int) *render.Fault {
	if announced < 0 {
		return render.Refuse(protocol.ValueTooLarge, "the body is larger than "+strconv.Itoa(limit))
	}
	return render.Refuse(protocol.ValueTooLarge, fmt.Sprintf("the body has %d bytes, the limit is %d", announced, limit))
}

// Timeout checks that a request's timeout is in range.
func Timeout(d time.Duration) *render.Fault {
	if d <= 0 || d > protocol.MaxDeadline {
		return invalid("Quorate-Timeout must be a duration such as 250ms, above 0 and at most " + protocol.MaxDeadline.String())
	}
	return nil
}

// TTL checks that a time to live is in range.
func TTL(d time.Duration) *render.Fault {
	if d < time.Millisecond || d > MaxTTL {
		return invalid("ttl must be a duration such as 90s or 24h, from 1ms to 100 years, or 0 for no expiry")
	}
	return nil
}

// Stripes checks the number of stripes that an increment names, and returns it as a shard takes it. One stripe is the
// counter's own key, and gives 0.
func Stripes(n int64) (uint8, *render.Fault) {
	switch {
	case n < 1 || n > step.MaxStripes:
		return 0, invalid("stripes must be 1 to " + strconv.Itoa(step.MaxStripes))
	case n == 1:
		return 0, nil
	}
	return uint8(n), nil
}

// ContentType checks the content type of a value. Whichever port stores it, an HTTP header must be able to return it.
func ContentType(kind string) *render.Fault {
	if len(kind) > protocol.MaxContentType {
		return invalid("the Content-Type is longer than 256 bytes")
	}
	for i := range len(kind) {
		isControl := kind[i] < ' ' && kind[i] != '\t' || kind[i] == 0x7f
		if isControl {
			return invalid("the Content-Type has a control character")
		}
	}
	return nil
}
