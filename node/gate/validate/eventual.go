package validate

import (
	"strconv"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// The HTTP headers that carry causal tokens. Errors name them on every port.
const (
	contextHeader   = "Quorate-Context"
	readAfterHeader = "Quorate-Read-After"
)

func forEventual(req *step.Request, bucket *hashring.Bucket, ring *hashring.Ring) *render.Fault {
	// An eventual bucket has no single version to compare with.
	comparesAndSets := req.IfMatch != "" || req.Op.Writes() && req.IfNoneMatch != ""
	if comparesAndSets {
		return NeedsStrong()
	}
	if fault := parseToken(req); fault != nil {
		return fault
	}
	if req.Op == protocol.OpIncrement && req.HasContext {
		return invalid("an increment replaces nothing, so it takes no Quorate-Context")
	}
	if fault := resolveCounts(req, bucket, ring); fault != nil {
		return fault
	}
	if req.TTL != 0 {
		if fault := TTL(req.TTL); fault != nil {
			return fault
		}
	}

	switch {
	case req.Op == protocol.OpDelete:
		bindID(req)
	case req.Op == protocol.OpIncrement && req.IdempotencyKey != "":
		req.StrongID = StrongID(req.IdempotencyKey) // a counter remembers its increments as a strong bucket does
	}
	return nil
}

// NeedsStrong returns the fault for compare-and-set in an eventual bucket.
func NeedsStrong() *render.Fault {
	return render.Refuse(protocol.ConditionalNeedsStrong,
		"If-Match, and If-None-Match on a write, require a strong bucket; this bucket is eventual")
}

// parseToken parses the operation's causal token. The shard checks that it belongs to this key, by its own ring.
func parseToken(req *step.Request) (fault *render.Fault) {
	write := req.Op.Writes()
	switch {
	case write && req.ContextToken != "":
		req.HasContext = true
		req.Context, fault = Token(contextHeader, req.ContextToken)
	case !write && req.AfterToken != "":
		req.HasAfter = true
		req.After, fault = Token(readAfterHeader, req.AfterToken)
	}
	return fault
}

// Token parses a causal token. name says in an error where it came from.
func Token(name, text string) (version.Context, *render.Fault) {
	token, err := version.ParseContext(text)
	if err != nil {
		return token, render.Refuse(protocol.ContextInvalid, name+": "+err.Error())
	}
	return token, nil
}

// resolveCounts turns a consistency level into r or w. The shard refuses counts above n, since only it knows n.
func resolveCounts(req *step.Request, bucket *hashring.Bucket, ring *hashring.Ring) *render.Fault {
	req.R = min(req.R, protocol.MaxCount)
	req.W = min(req.W, protocol.MaxCount)
	req.PW = min(req.PW, protocol.MaxCount)
	if req.Consistency == "" {
		return nil
	}
	if fault := Consistency(req.Consistency); fault != nil {
		return fault
	}

	name := "r"
	count := &req.R
	bucketDefault := bucket.R
	if req.Op.Writes() {
		name = "w"
		count = &req.W
		bucketDefault = bucket.W
	}
	if *count != 0 {
		return invalid("consistency and " + name + " are mutually exclusive; send only one")
	}
	switch req.Consistency {
	case "one":
		*count = 1
	case "all":
		*count = protocol.All
	case "quorum":
		// Without a default in the bucket, 0 already means a majority, which the shard computes from the ring that it
		// plans with.
		if bucketDefault != 0 {
			partition := ring.PartitionOf(protocol.Hash(req.Bucket, req.Key))
			*count = protocol.Count(hashring.Majority(ring.Counted(bucket, partition)))
		}
	default:
		*count = parseCount(req.Consistency)
	}
	return nil
}

// Consistency checks that text is a consistency level of eventual buckets, or a number of replicas.
func Consistency(text string) *render.Fault {
	const choices = "one, quorum, all, or a positive number of replicas"
	switch text {
	case "one", "quorum", "all":
		return nil
	case "leader", "lease", "replica", "stale":
		return invalid("consistency " + text + " is for strong buckets; in this bucket use " + choices)
	}
	if parseCount(text) == 0 {
		return invalid("consistency must be " + choices)
	}
	return nil
}

// parseCount returns 0 if text is not a number.
func parseCount(text string) protocol.Count {
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return 0
	}
	return protocol.Count(min(n, protocol.MaxCount))
}
