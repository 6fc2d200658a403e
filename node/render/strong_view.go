package render

import (
	"strconv"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// StrongResult is the result of a strong read as the client sees it.
type StrongResult struct {
	Status  int           // 200, or 304 without the value
	Value   *strong.Value // never a tombstone
	Version strong.Version
}

// PresentStrong turns the reply to a strong read into the client's view and verifies the value's checksum.
// match and noneMatch are the raw If-Match and If-None-Match headers, "" if absent.
func PresentStrong(rep *step.Reply, match, noneMatch string) (v StrongResult, f *Fault) {
	if rep.Code != protocol.OK && rep.Code != protocol.KeyNotFound {
		return v, FromReply(rep)
	}
	if s := rep.Strong; s != nil && s.Value.Live() {
		v.Value, v.Version = s.Value, s.Value.Version
	}
	if match != "" {
		f = checkMatch(rep, match, &v)
		if f != nil {
			return v, f
		}
	}
	switch {
	case v.Value == nil:
		return v, &Fault{Code: protocol.KeyNotFound, Detail: "the key has no value", Reply: rep}
	case !Intact(v.Value):
		return v, &Fault{Code: protocol.Internal, Detail: "the value failed its checksum and was not returned", Reply: rep, Damaged: true}
	case noneMatch != "" && matchesVersion(noneMatch, v.Version):
		v.Status, v.Value = 304, nil
		return v, nil
	}
	v.Status = 200
	return v, nil
}

// Intact reports whether a value matches its checksum. Counters always pass: the primary computes them, so
// only the log entry's checksum covers them.
func Intact(v *strong.Value) bool { return v.Counter || protocol.Checksum(v.Data) == v.Sum }

// checkMatch rejects a read whose If-Match condition fails.
func checkMatch(rep *step.Reply, match string, v *StrongResult) *Fault {
	c, f := Condition(match, "")
	if f != nil || c.Holds(v.Value) {
		return f
	}
	return &Fault{
		Code:   protocol.PreconditionFailed,
		Detail: "the key's current version does not match If-Match",
		Reply:  rep,
		ETag:   VersionETag(v.Version),
	}
}

// matchesVersion is MatchesETag for a strong bucket's version.
func matchesVersion(list string, v strong.Version) bool {
	var scratch [64]byte
	return protocol.MatchesETag(list, string(AppendVersion(scratch[:0], v)))
}

// StrongContentType returns the content type to serve a strong value with.
func StrongContentType(v *strong.Value) string {
	switch {
	case v.Counter:
		return "text/plain"
	case v.ContentType == "":
		return protocol.TypeOctets
	}
	return v.ContentType
}

// Counter returns the value of a counter. ok is false if v is not a counter.
func Counter(v *strong.Value) (n int64, ok bool) {
	if v == nil || !v.Counter {
		return 0, false
	}
	n, err := strconv.ParseInt(string(v.Data), 10, 64)
	return n, err == nil
}

// AppendStale appends the value of the Quorate-Stale header: the log index that a stale read reflects.
func AppendStale(b []byte, s *step.StrongReply) []byte {
	return strconv.AppendUint(append(b, "applied="...), s.Applied, 10)
}

// Created reports whether req, if it succeeded, created the key under If-None-Match: *.
func Created(req *step.Request) bool { return req.Op == protocol.OpPut && req.If.IfNoneMatch }
