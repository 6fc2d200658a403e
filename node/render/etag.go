package render

import (
	"math"
	"strconv"
	"strings"

	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// AppendVersion appends the ETag of a value in a strong bucket.
func AppendVersion(b []byte, v strong.Version) []byte { return protocol.Version(v).AppendETag(b) }

// VersionETag returns the ETag of v, or "" for the zero version.
func VersionETag(v strong.Version) string { return protocol.Version(v).ETag() }

// unmatchable is a version that no key ever has. It represents ETags that this cluster cannot have issued.
var unmatchable = strong.Version{Incarnation: math.MaxUint64, Epoch: math.MaxUint64, Index: math.MaxUint64}

// parseVersion parses an ETag without its quotes. It returns unmatchable if text is not a version.
func parseVersion(text string) strong.Version {
	v, ok := protocol.ParseVersion(text)
	if !ok || v.IsZero() {
		return unmatchable
	}
	return strong.Version(v)
}

// ParseVersionETag parses a quoted ETag. ok is false if a strong bucket cannot have issued it.
func ParseVersionETag(text string) (v strong.Version, ok bool) {
	if len(text) < 2 || text[0] != '"' || text[len(text)-1] != '"' {
		return v, false
	}
	v = parseVersion(text[1 : len(text)-1])
	if v == unmatchable {
		return strong.Version{}, false
	}
	return v, true
}

// nextTag splits the first entity tag off a list (RFC 9110, 8.8.3). ok is false if it is malformed.
func nextTag(list string) (opaque string, weak bool, rest string, ok bool) {
	list, weak = strings.CutPrefix(list, "W/")
	if list == "" || list[0] != '"' {
		return "", weak, "", false
	}
	opaque, rest, ok = strings.Cut(list[1:], `"`)
	for i := range len(opaque) {
		if c := opaque[i]; c <= ' ' || c == 0x7f {
			return "", weak, "", false
		}
	}
	rest = strings.Trim(rest, " \t")
	if rest != "" {
		if rest[0] != ',' {
			return "", weak, "", false
		}
		rest = strings.TrimLeft(rest, ", \t")
	}
	return opaque, weak, rest, ok
}

// Condition parses the If-Match and If-None-Match headers of a write; "" means absent.
func Condition(match, noneMatch string) (c strong.Condition, f *Fault) {
	if match != "" && noneMatch != "" {
		return c, Refuse(protocol.InvalidArgument, "a write cannot have both If-Match and If-None-Match")
	}
	match, noneMatch = strings.Trim(match, " \t"), strings.Trim(noneMatch, " \t")
	switch {
	case noneMatch == "*":
		c.IfNoneMatch = true
	case noneMatch != "":
		f = Refuse(protocol.InvalidArgument, "If-None-Match on a write must be *, which requires the key to be absent")
	case match == "*":
		c.IfPresent = true
	case match != "":
		f = matchAny(&c, match)
	}
	return c, f
}

// matchAny parses the ETags of an If-Match header. Weak ETags match nothing (RFC 9110), and neither do
// ETags that a strong bucket cannot have issued.
func matchAny(c *strong.Condition, list string) *Fault {
	for list = strings.TrimLeft(list, ", \t"); list != ""; {
		opaque, weak, rest, ok := nextTag(list)
		if !ok {
			return Refuse(protocol.InvalidArgument, `If-Match must be * or a list of quoted ETags, such as "1.7.42"`)
		}
		v := parseVersion(opaque)
		list = rest
		switch {
		case weak || v == unmatchable: // can never match
		case c.IfMatch.IsZero():
			c.IfMatch = v
		case len(c.Or) == strong.MaxMatches-1:
			return Refuse(protocol.InvalidArgument, "If-Match has more than "+strconv.Itoa(strong.MaxMatches)+" ETags")
		default:
			c.Or = append(c.Or, v)
		}
	}
	if c.IfMatch.IsZero() {
		c.IfMatch = unmatchable
	}
	return nil
}
