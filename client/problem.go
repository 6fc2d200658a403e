package client

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

func msDuration(ms int64) time.Duration { return time.Duration(max(ms, 0)) * time.Millisecond }

// detailMax bounds the length of Error.Detail.
const detailMax = 2048

// parseProblem converts an error response to an *Error, even if the body is malformed.
func parseProblem(status int, body []byte) *Error {
	var p protocol.Problem
	if len(body) == 0 || json.Unmarshal(body, &p) != nil || p.Code == "" {
		f := faultOf(status)
		f.NoDocument = true
		f.Detail = "the response has no problem document"
		if len(body) == 0 {
			f.Detail = ""
		}
		return f
	}
	return problemError(&p, status)
}

// problemError converts a problem document that came with the given status.
func problemError(p *protocol.Problem, status int) *Error {
	f := &Error{
		Status:     status,
		Code:       p.Code,
		Outcome:    Outcome(protocol.ParseOutcome(p.Outcome)),
		Retryable:  p.Retryable,
		RetryAfter: msDuration(p.RetryAfterMS),
		Detail:     clipDetail(cmp.Or(p.Detail, p.Title)),
		Ring:       p.RingVersion,
		Epoch:      p.Epoch,
		Partition:  value(p.Partition),
		Operation:  value(p.Operation),
		Owners:     p.Owners,
		ETag:       ETag(p.ETag),
		RequestID:  strings.TrimPrefix(p.Instance, "urn:quorate:request:"),
	}
	if q := p.Quorum; q != nil {
		f.Quorum = &QuorumReport{N: q.N, Need: q.Need, Acks: q.Acks, Owners: q.Owners, Fallbacks: q.Fallbacks}
		for _, failure := range q.Failed {
			f.Quorum.Failed = append(f.Quorum.Failed, Failure(failure))
		}
	}
	return f
}

func clipDetail(detail string) string { return detail[:min(len(detail), detailMax)] }

// parseSiblings parses a response body that holds several values.
func (p *response) parseSiblings(body []byte) error {
	var s protocol.Problem
	if err := json.Unmarshal(body, &s); err != nil {
		return badAnswer("invalid siblings JSON: %v", err)
	}
	if len(s.Siblings) < 2 {
		return badAnswer("got %d siblings, expected at least two", len(s.Siblings))
	}
	p.siblings = siblingList(s.Siblings)
	p.Siblings = uint32(len(s.Siblings))
	p.ContentType = ""
	if s.Context != "" {
		p.Context = s.Context
	}
	return nil
}

func siblingList(from []protocol.SiblingDoc) []Sibling {
	out := make([]Sibling, len(from))
	for i, s := range from {
		stamp, _ := strconv.ParseUint(s.HLC, 10, 64) // an invalid stamp sorts as the oldest
		out[i] = Sibling{Data: notNil(s.Value), ContentType: s.ContentType, ETag: ETag(s.ETag), Stamp: stamp}
	}
	return newestFirst(out)
}

func newestFirst(siblings []Sibling) []Sibling {
	slices.SortStableFunc(siblings, func(a, b Sibling) int { return cmp.Compare(b.Stamp, a.Stamp) })
	return siblings
}

// notNil returns an empty value as an empty slice, because nil stands for a value that was not asked for.
func notNil(value []byte) []byte {
	if value == nil {
		return []byte{}
	}
	return value
}
