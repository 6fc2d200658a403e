package render

import (
	"strconv"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

// CheckKey checks the length of a key.
func CheckKey(key []byte) *Fault {
	if len(key) == 0 {
		return Refuse(protocol.InvalidArgument, "the key is empty; it must be 1 to 1024 bytes long")
	}
	if len(key) > protocol.MaxKey {
		return TooLong(len(key))
	}
	return nil
}

// TooLong returns the fault for a key that exceeds the limit.
func TooLong(bytes int) *Fault {
	return Refuse(protocol.KeyTooLong, "the key has "+itoa(bytes)+" bytes, the limit is "+itoa(protocol.MaxKey))
}

// CheckBucket checks the syntax of a bucket name.
func CheckBucket(name string) *Fault {
	if !protocol.ValidBucketName(name) {
		return Refuse(protocol.InvalidArgument, "a bucket name must match [a-z0-9][a-z0-9._-]{0,62}")
	}
	return nil
}

// TooLarge returns the fault for an oversized value. announced is its size, or negative if unknown.
func TooLarge(announced int64, limit int) *Fault {
	text := "the body is larger than "
	if announced >= 0 {
		text = "the body has " + strconv.FormatInt(announced, 10) + " bytes, the limit is "
	}
	return Refuse(protocol.ValueTooLarge, text+itoa(limit))
}

// CheckTimeout checks that a request timeout is in range.
func CheckTimeout(d time.Duration) *Fault {
	if d <= 0 || d > protocol.MaxDeadline {
		return Refuse(protocol.InvalidArgument, "Quorate-Timeout must be a duration such as 250ms, above 0 and at most "+protocol.MaxDeadline.String())
	}
	return nil
}

// CheckTTL checks that a time to live is in range.
func CheckTTL(d time.Duration) *Fault {
	if d < time.Millisecond || d > MaxTTL {
		return Refuse(protocol.InvalidArgument, "ttl must be a duration such as 90s or 24h, from 1ms to 100 years, or 0 for no expiry")
	}
	return nil
}

// CheckConsistency checks that v is a consistency level of eventual buckets or a replica count.
func CheckConsistency(v string) *Fault {
	const words = "one, quorum, all, or a positive number of replicas"
	switch v {
	case "one", "quorum", "all":
		return nil
	case "leader", "lease", "replica", "stale":
		return Refuse(protocol.InvalidArgument, "consistency "+v+" is for strong buckets; in this bucket use "+words)
	}
	if replicas(v) == 0 {
		return Refuse(protocol.InvalidArgument, "consistency must be "+words)
	}
	return nil
}

// replicas parses a replica count. It returns 0 if v is not a number.
func replicas(v string) uint32 {
	n, err := strconv.ParseUint(v, 10, 31)
	if err != nil {
		return 0
	}
	return uint32(n)
}

// ContentType returns the content type to store with a value.
func ContentType(v string) (string, *Fault) {
	switch {
	case v == "":
		return protocol.TypeOctets, nil
	case len(v) > protocol.MaxContentType:
		return "", Refuse(protocol.InvalidArgument, "the Content-Type is longer than 256 bytes")
	}
	return v, nil
}
