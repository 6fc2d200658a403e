package render

import (
	"strconv"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// View is the result of an eventual read as the client sees it.
type View struct {
	// Status is 200, or 304 without the value.
	Status int
	Value  *version.Sibling
	// Siblings is the number of live siblings, whether returned or not.
	Siblings int
	Hash     uint64 // the version, see protocol.AppendETag
}

// siblingsFault returns the fault for a read that found siblings.
func siblingsFault(rep *step.Reply, hash uint64, seen []*version.Sibling) *Fault {
	return &Fault{
		Code:     protocol.Siblings,
		Reply:    rep,
		ETag:     protocol.ETag(hash),
		Siblings: seen,
		Detail: "the key has " + strconv.Itoa(len(seen)) +
			" concurrent values: write the merged value with this context, or read with resolve=newest",
	}
}

// Scratch is caller-owned space that avoids an allocation for an object with a single value.
type Scratch = [1]*version.Sibling

// Present turns the reply to a read into the client's view at wall time nowMS and verifies every value's
// checksum. noneMatch is an If-None-Match list. Siblings are a fault unless newest is set.
func Present(rep *step.Reply, nowMS int64, noneMatch string, newest bool, scratch *Scratch) (View, *Fault) {
	if rep.Code != protocol.OK && rep.Code != protocol.KeyNotFound {
		return View{}, FromReply(rep)
	}
	seen := Live(rep.Object, nowMS, scratch)
	if len(seen) == 0 {
		return View{}, &Fault{Code: protocol.KeyNotFound, Detail: "the key has no value", Reply: rep}
	}
	for _, s := range seen {
		if protocol.Checksum(s.Value) != s.Sum {
			return View{}, damaged(rep)
		}
	}
	v := View{Siblings: len(seen), Hash: rep.Object.Hash()}
	if len(seen) > 1 && !newest {
		// Ignore If-None-Match: it applies only to responses that would be 200 (RFC 9110, 13.2.1), and the
		// client may have got this same ETag with resolve=newest.
		return v, siblingsFault(rep, v.Hash, seen)
	}
	if noneMatch != "" && !expired(rep.Object, nowMS) && matches(noneMatch, v.Hash) {
		v.Status = 304
		return v, nil
	}
	v.Status, v.Value = 200, seen[0]
	return v, nil
}

// damaged omits the reply's context, since a write with it would replace values the client never saw.
func damaged(rep *step.Reply) *Fault {
	bare := *rep
	bare.Context = version.Context{}
	return &Fault{Code: protocol.Internal, Detail: "the value failed its checksum and was not returned", Reply: &bare, Damaged: true}
}

// Live returns the siblings that are visible at wall time nowMS, newest first.
func Live(o *version.Object, nowMS int64, scratch *Scratch) []*version.Sibling {
	if o != nil && len(o.Siblings) == 1 && o.Siblings[0].Counter == nil {
		s := &o.Siblings[0]
		if s.Tombstone || s.ExpiryMS != 0 && s.ExpiryMS <= nowMS {
			return nil
		}
		scratch[0] = s
		return scratch[:]
	}
	return o.Live(nowMS)
}

// expired reports whether any sibling has expired. Expiry changes what readers see without changing the
// version, so a matching ETag then proves nothing.
func expired(o *version.Object, nowMS int64) bool {
	for i := range o.Siblings {
		if e := o.Siblings[i].ExpiryMS; e != 0 && e <= nowMS {
			return true
		}
	}
	return false
}

// ContentTypeOf returns the content type to serve a sibling with.
func ContentTypeOf(s *version.Sibling) string {
	if s.ContentType == "" {
		return protocol.TypeOctets
	}
	return s.ContentType
}

// matches reports whether an If-None-Match list contains a version, by weak comparison (RFC 9110).
func matches(list string, hash uint64) bool {
	var scratch [18]byte
	return protocol.MatchesETag(list, string(protocol.AppendETag(scratch[:0], hash)))
}

// SiblingETag returns the ETag of the sibling that has the dot d.
func SiblingETag(d version.Dot) string { return protocol.SiblingETag(uint64(d.Actor), d.Counter) }
