package httpapi

import (
	"encoding/binary"
	"math/rand/v2"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// parsed holds the parameters of a data request that are not part of step.Request.
type parsed struct {
	newest      bool   // resolve=newest
	consistency string // one, quorum, all, or ""
	ring        uint64 // the client's ring version, 0: not given
	noneMatch   string // If-None-Match of a read
	match       string // If-Match of a read of a strong bucket
}

// parseKey takes the key from the path or from key64, never from both.
func parseKey(path string, q *query) ([]byte, *render.Fault) {
	var key []byte
	if k64, given := q.get(paramKey64); given {
		if path != "" {
			return nil, render.Refuse(protocol.InvalidArgument, "the key is given both in the path and in key64")
		}
		// Do not decode text that is too long to be a key.
		if len(k64) > (protocol.MaxKey+2)*4/3+2 {
			return nil, render.TooLong(len(k64) * 3 / 4)
		}
		var ok bool
		if key, ok = base64Bytes(k64); !ok {
			return nil, render.Refuse(protocol.InvalidArgument, "key64 is not base64url")
		}
	} else if strings.IndexByte(path, '%') < 0 {
		key = []byte(path)
	} else {
		text, err := url.PathUnescape(path)
		if err != nil {
			return nil, render.Refuse(protocol.InvalidArgument, "the key is not percent-encoded correctly")
		}
		key = []byte(text)
	}
	return key, render.CheckKey(key)
}

// parseBucket unescapes and checks a bucket's name.
func parseBucket(path string) (string, *render.Fault) {
	if strings.IndexByte(path, '%') >= 0 {
		text, err := url.PathUnescape(path)
		if err != nil {
			return "", render.Refuse(protocol.InvalidArgument, "the bucket is not percent-encoded correctly")
		}
		path = text
	}
	return path, render.CheckBucket(path)
}

// parseEventual fills req and out with the parameters specific to eventual buckets. The query overrides
// headers. The core applies the bucket's defaults.
func parseEventual(h headers, q *query, req *step.Request, out *parsed) *render.Fault {
	write := req.Op.Writes()
	if f := parseConditions(h, write, out); f != nil {
		return f
	}
	if f := parseTokens(h, write, req); f != nil {
		return f
	}
	if f := parseConsistency(h, q, write, req, out); f != nil {
		return f
	}
	if q.given == 0 {
		return nil
	}
	return parseOptions(q, req, out)
}

// parseCommon reads the headers that every data route has.
func parseCommon(h headers, req *step.Request, out *parsed) *render.Fault {
	if v, given, f := one(h, hdrTimeout); f != nil {
		return f
	} else if given {
		if req.Timeout, f = parseTimeout(v); f != nil {
			return f
		}
	}
	if v, given, f := one(h, hdrRing); f != nil {
		return f
	} else if given {
		n, err := strconv.ParseUint(v, 10, 64)
		if err != nil {
			return render.Refuse(protocol.InvalidArgument, hdrRing+" must be a ring version number")
		}
		out.ring = n
	}
	if v, given, f := one(h, hdrRoute); f != nil {
		return f
	} else if given {
		if v != "owner" {
			return render.Refuse(protocol.InvalidArgument, hdrRoute+` must be "owner"`)
		}
		req.OwnerOnly = true
	}
	return nil
}

func parseTimeout(v string) (time.Duration, *render.Fault) {
	d, err := time.ParseDuration(v)
	if err != nil {
		d = 0 // report it as out of range
	}
	return d, render.CheckTimeout(d)
}

// parseConditions rejects compare-and-set: an eventual bucket has no single version to compare with.
func parseConditions(h headers, write bool, out *parsed) *render.Fault {
	none := h.Values(hdrIfNoneMatch)
	if len(h.Values(hdrIfMatch)) > 0 || write && len(none) > 0 {
		return render.NeedsStrong()
	}
	switch len(none) {
	case 0:
	case 1:
		out.noneMatch = none[0]
	default:
		out.noneMatch = strings.Join(none, ",")
	}
	return nil
}

// parseTokens parses the causal token. The core checks that it belongs to this key, using its own ring.
func parseTokens(h headers, write bool, req *step.Request) *render.Fault {
	name := hdrReadAfter
	if write {
		name = hdrContext
	}
	v, given, f := one(h, name)
	if f != nil || !given {
		return f
	}
	c, f := render.Token(name, v)
	if f != nil {
		return f
	}
	if write {
		req.Context, req.HasContext = c, true
	} else {
		req.After, req.HasAfter = c, true
	}
	return nil
}

// parseConsistency parses the consistency level. r or w overrides the header, but is rejected as ambiguous
// if the query also has consistency.
func parseConsistency(h headers, q *query, write bool, req *step.Request, out *parsed) *render.Fault {
	v, given, f := one(h, hdrConsistency)
	if f != nil {
		return f
	}
	if given {
		if f := render.CheckConsistency(v); f != nil {
			return f
		}
		out.consistency = v
	}
	count, to := paramR, &req.R
	if write {
		count, to = paramW, &req.W
	}
	number, hasNumber := q.get(count)
	if v, given := q.get(paramConsistency); given {
		if hasNumber {
			return render.Refuse(protocol.InvalidArgument, "consistency and "+paramNames[count]+" are mutually exclusive; send only one")
		}
		if f := render.CheckConsistency(v); f != nil {
			return f
		}
		out.consistency = v
	}
	if hasNumber {
		out.consistency = ""
		*to, f = parseCount(paramNames[count], number, 1)
	}
	return f
}

// parseCount parses a replica count. The core rejects counts above n.
func parseCount(name, v string, least int) (protocol.Count, *render.Fault) {
	n, err := strconv.ParseUint(v, 10, 31)
	if err != nil || int(n) < least {
		return 0, render.Refuse(protocol.InvalidArgument, name+" must be a number of replicas, at least "+strconv.Itoa(least))
	}
	return render.Count(uint32(n)), nil
}

func parseOptions(q *query, req *step.Request, out *parsed) (f *render.Fault) {
	if v, given := q.get(paramPW); given {
		if req.PW, f = parseCount("pw", v, 0); f != nil {
			return f
		}
	}
	if v, given := q.get(paramSloppy); given {
		switch v {
		case "true":
			req.Sloppy = protocol.Yes
		case "false":
			req.Sloppy = protocol.No
		default:
			return render.Refuse(protocol.InvalidArgument, "sloppy must be true or false")
		}
	}
	if v, given := q.get(paramResolve); given {
		if v != "newest" {
			return render.Refuse(protocol.InvalidArgument, `resolve must be "newest"`)
		}
		out.newest = true
	}
	return parseTTL(q, req)
}

func parseTTL(q *query, req *step.Request) *render.Fault {
	v, given := q.get(paramTTL)
	if !given {
		return nil
	}
	d, err := time.ParseDuration(v)
	switch {
	case err != nil:
		d = 0 // report it as out of range
	case d == 0:
		d = step.Forever
	}
	req.TTL = d
	return render.CheckTTL(d)
}

// requestID derives the id from the Idempotency-Key, or returns a random one.
func requestID(h headers, write bool) (id version.RequestID, f *render.Fault) {
	if write {
		v, given, f := one(h, hdrIdempotencyKey)
		if f != nil {
			return randomID(), f
		}
		if given {
			if !protocol.ValidIdempotencyKey(v) {
				return randomID(), render.BadIdempotencyKey()
			}
			return render.HashID(v), nil
		}
	}
	return randomID(), nil
}

// randomID needs no secrecy, only that two never meet: 128 bits.
func randomID() (id version.RequestID) {
	binary.NativeEndian.PutUint64(id[:8], rand.Uint64())
	binary.NativeEndian.PutUint64(id[8:], rand.Uint64())
	return id
}
