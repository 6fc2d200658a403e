package httpapi

import (
	"strconv"
	"strings"
	"time"

	"github.com/quoratedb/quorate/node/gate/validate"
	"github.com/quoratedb/quorate/node/httpapi/internal/web"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// These functions copy what the client said into a request, for the gate to validate. They refuse only what a request
// cannot express: text that is not of its type, a repeated header, or a value that would read as "not given".

// prepare parses a request for one key and has the gate validate it. The request is not pooled, because a shard may keep
// it after replying.
func prepare(c *web.Call, op protocol.Op) (*step.Request, *render.Fault) {
	req := new(step.Request)
	req.Op = op
	var fault *render.Fault
	req.Bucket, req.Key, fault = c.Address()
	if fault != nil {
		return nil, fault
	}
	if fault := parseRouting(c, req); fault != nil {
		return nil, fault
	}
	if fault := parseParameters(c, req); fault != nil {
		return nil, fault
	}
	if req.IdempotencyKey == "" { // otherwise the gate derives the id
		req.ID = c.ID()
	}
	if fault := c.Prepare(req); fault != nil {
		return nil, fault
	}
	c.SetID(req.ID)
	if c.Strong() {
		return req, refuseVoidParameters(c, req)
	}
	return req, nil
}

// parseParameters reads the other headers and the query of a request for one key or a batch. req has its Op.
func parseParameters(c *web.Call, req *step.Request) *render.Fault {
	req.IfMatch = etagList(c, web.HeaderIfMatch)
	req.IfNoneMatch = etagList(c, web.HeaderIfNoneMatch)
	var fault *render.Fault
	if req.Op.Writes() {
		req.IdempotencyKey = firstHeader(c, web.HeaderIdempotencyKey) // the call has refused a second one
		req.ContextToken, fault = parseToken(c, web.HeaderContext)
	} else {
		req.AfterToken, fault = parseToken(c, web.HeaderReadAfter)
	}
	if fault != nil {
		return fault
	}
	req.Consistency, fault = parseConsistency(c)
	if fault != nil || c.Query.IsEmpty() {
		return fault
	}
	if fault := parseCounts(&c.Query, req); fault != nil {
		return fault
	}
	return parseOptions(&c.Query, req)
}

// parseRouting reads the headers that every route for keys has.
func parseRouting(c *web.Call, req *step.Request) (fault *render.Fault) {
	req.Timeout, fault = c.Timeout()
	if fault != nil {
		return fault
	}
	req.RingVersion, fault = c.RingVersion()
	if fault != nil {
		return fault
	}
	route, given, fault := c.SingleHeader(web.HeaderRoute)
	if fault != nil {
		return fault
	}
	if given && route != "owner" {
		return invalid(web.HeaderRoute + ` must be "owner"`)
	}
	req.OwnerOnly = given
	return nil
}

// parseForManyKeys begins a request for several keys of a bucket, whose name is still escaped.
func parseForManyKeys(c *web.Call, op protocol.Op, bucket string) (req *step.Request, fault *render.Fault) {
	req = new(step.Request)
	req.Op = op
	req.Bucket, fault = web.BucketName(bucket)
	if fault != nil {
		return nil, fault
	}
	fault = parseRouting(c, req)
	req.OwnerOnly = false // the keys have many owners
	return req, fault
}

func firstHeader(c *web.Call, name string) string {
	lines := c.Header(name)
	if len(lines) == 0 {
		return ""
	}
	return lines[0]
}

// noETags stands for an empty If-Match or If-None-Match, which must not be mistaken for no condition.
const noETags = ","

// etagList joins the lines of a header that lists ETags. It returns "" only if there is no such header.
func etagList(c *web.Call, name string) string {
	lines := c.Header(name)
	if len(lines) == 0 {
		return ""
	}
	list := strings.Join(lines, ",")
	if strings.Trim(list, ", \t") == "" {
		return noETags
	}
	return list
}

// refuseVoidParameters refuses, in a strong bucket, parameters that are present but say nothing.
func refuseVoidParameters(c *web.Call, req *step.Request) *render.Fault {
	switch {
	case req.IfMatch == noETags:
		return invalid(web.HeaderIfMatch + " is empty; it must be * or quoted ETags")
	case req.IfNoneMatch == noETags:
		return invalid(web.HeaderIfNoneMatch + " is empty; it must be * or quoted ETags")
	case c.Query.Has(web.ParamPW): // pw=0, or the gate would have refused it
		return invalid("pw is for eventual buckets: a strong write needs a majority")
	}
	return nil
}

// parseToken returns the causal token in a header, or "" if there is no such header.
func parseToken(c *web.Call, name string) (string, *render.Fault) {
	token, given, fault := c.SingleHeader(name)
	if fault == nil && given && token == "" {
		return "", emptyToken(name)
	}
	return token, fault
}

func emptyToken(name string) *render.Fault {
	return render.Refuse(protocol.ContextInvalid, name+": the token is empty")
}

// parseConsistency returns the consistency level. The query's consistency, r or w overrides the header.
func parseConsistency(c *web.Call) (string, *render.Fault) {
	header, inHeader, fault := c.SingleHeader(web.HeaderConsistency)
	if fault != nil {
		return "", fault
	}
	query, inQuery := c.Query.Get(web.ParamConsistency)
	emptyHeader := inHeader && header == ""
	emptyQuery := inQuery && query == ""
	if emptyHeader || emptyQuery {
		return "", invalid("consistency is empty")
	}
	overridden := inQuery || c.Query.Has(web.ParamR) || c.Query.Has(web.ParamW)
	if !overridden {
		return header, nil
	}
	// The gate will not see the header, but a mistake in it must not go unnoticed.
	if _, isStrongLevel := protocol.ParseLevel(header); inHeader && !isStrongLevel {
		return query, validate.Consistency(header)
	}
	return query, nil
}

func parseCounts(q *web.Query, req *step.Request) (fault *render.Fault) {
	req.R, fault = parseCount(q, web.ParamR, 1)
	if fault != nil {
		return fault
	}
	req.W, fault = parseCount(q, web.ParamW, 1)
	if fault != nil {
		return fault
	}
	req.PW, fault = parseCount(q, web.ParamPW, 0)
	return fault
}

// parseCount returns a number of replicas, or 0 if the query has none.
func parseCount(q *web.Query, param web.Param, least int) (protocol.Count, *render.Fault) {
	text, given := q.Get(param)
	if !given {
		return 0, nil
	}
	count, err := strconv.ParseUint(text, 10, 31)
	if err != nil || int(count) < least {
		return 0, invalid(param.String() + " must be a number of replicas, at least " + strconv.Itoa(least))
	}
	return protocol.Count(count), nil
}

func parseOptions(q *web.Query, req *step.Request) (fault *render.Fault) {
	switch sloppy, given := q.Get(web.ParamSloppy); {
	case sloppy == "true":
		req.Sloppy = protocol.Yes
	case sloppy == "false":
		req.Sloppy = protocol.No
	case given:
		return invalid("sloppy must be true or false")
	}
	switch resolution, given := q.Get(web.ParamResolve); {
	case resolution == "newest":
		req.Newest = true
	case given:
		return invalid(`resolve must be "newest"`)
	}
	if text, given := q.Get(web.ParamTTL); given {
		req.TTL, fault = parseTTL(text)
	}
	return fault
}

func parseTTL(text string) (time.Duration, *render.Fault) {
	if text == "keep" {
		return step.KeepTTL, nil
	}
	duration, err := time.ParseDuration(text) // it is 0 after an error, which is out of range
	if err == nil && duration == 0 {
		return step.Forever, nil
	}
	return duration, validate.TTL(duration)
}
