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

// problemError converts the problem document of a response, or of one result of a batch.
func problemError(p *protocol.Problem, status int) *Error {
	f := &Error{Status: status, Code: p.Code, Outcome: parseOutcome(p.Outcome), Retryable: p.Retryable, RetryAfter: msDuration(p.RetryAfterMS),
		Detail: cmp.Or(p.Detail, p.Title), Ring: p.RingVersion, Epoch: p.Epoch, Partition: value(p.Partition), Owners: p.Owners, ETag: ETag(p.ETag), Operation: value(p.Operation),
		RequestID: strings.TrimPrefix(p.Instance, "urn:quorate:request:")}
	if len(f.Detail) > detailMax {
		f.Detail = f.Detail[:detailMax]
	}
	if q := p.Quorum; q != nil {
		f.Quorum = &QuorumReport{N: q.N, Need: q.Need, Acks: q.Acks, Owners: q.Owners, Fallbacks: q.Fallbacks}
		for _, x := range q.Failed {
			f.Quorum.Failed = append(f.Quorum.Failed, Failure{x.Node, x.Reason})
		}
	}
	return f
}

type siblingJSON struct {
	ETag        string `json:"etag"`
	ContentType string `json:"content_type"`
	Value       []byte `json:"value"`
	HLC         string `json:"hlc"`
}

// parseSiblings parses a response body that holds several values.
func (p *response) parseSiblings(body []byte) error {
	var s struct {
		Siblings []siblingJSON `json:"siblings"`
		Context  Context       `json:"context"`
	}
	if err := json.Unmarshal(body, &s); err != nil {
		return badAnswer("invalid siblings JSON: %v", err)
	}
	if len(s.Siblings) < 2 {
		return badAnswer("got %d siblings, expected at least two", len(s.Siblings))
	}
	p.siblings, p.count, p.contentType = siblingList(s.Siblings), len(s.Siblings), ""
	if s.Context != "" {
		p.context = s.Context
	}
	return nil
}

func siblingList(from []siblingJSON) []Sibling {
	out := make([]Sibling, len(from))
	for i, s := range from {
		stamp, _ := strconv.ParseUint(s.HLC, 10, 64) // an invalid stamp sorts as the oldest
		out[i] = Sibling{Data: s.Value, ContentType: s.ContentType, ETag: ETag(s.ETag), Stamp: stamp}
		if out[i].Data == nil {
			out[i].Data = []byte{}
		}
	}
	slices.SortStableFunc(out, func(a, b Sibling) int { return cmp.Compare(b.Stamp, a.Stamp) })
	return out
}
