package render

import "strings"

const proxyAdvice = ", so it can never match; a proxy that compresses responses has probably rewritten it"

// RewrittenETag explains why an If-Match list has failed if one of its ETags is a version that was changed
// on the way to the client. Otherwise it returns "". Such a client would read and retry for ever.
func RewrittenETag(list string) string {
	for list = strings.TrimLeft(list, ", \t"); list != ""; {
		opaque, weak, rest, ok := nextTag(list)
		if !ok {
			return ""
		}
		list = rest
		if parseVersion(opaque) != unmatchable {
			if weak {
				return "the ETag in If-Match is weak (W/)" + proxyAdvice
			}
			continue
		}
		// Caddy and Apache append the name of the coding, as in -gzip, and Jetty puts two hyphens before it.
		at := strings.LastIndexAny(opaque, "-;")
		if at > 0 && parseVersion(strings.TrimRight(opaque[:at], "-")) != unmatchable {
			suffix := opaque[at:min(len(opaque), at+16)]
			return "the ETag in If-Match has the suffix " + suffix + proxyAdvice
		}
	}
	return ""
}
