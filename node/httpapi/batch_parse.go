package httpapi

import (
	"encoding/base64"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/gate/validate"
	"github.com/quoratedb/quorate/node/httpapi/internal/web"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// Request implements batch.Operations. It takes the same steps as a request for one key.
func (b *batchCall) Request(i int) (*step.Request, *render.Fault) {
	op := &b.ops[i]
	req := *b.shared
	req.ID = gate.RandomID()
	if req.Op.Writes() && op.Op != "put" && op.Op != "delete" {
		return nil, invalid("op must be put or delete")
	}
	if fault := parseOperation(op, &req); fault != nil {
		return nil, fault
	}
	switch {
	case op.IdempotencyKey != "":
		req.IdempotencyKey = op.IdempotencyKey
	case b.shared.IdempotencyKey != "":
		req.IdempotencyKey = validate.BatchKey(b.shared.IdempotencyKey, i)
	}

	if fault := b.call.Visit.Check(&req); fault != nil {
		return nil, fault
	}
	if fault := b.call.Visit.Bind(&req, b.bucket, b.ring); fault != nil {
		return nil, fault
	}
	return &req, b.complete(&req)
}

// complete takes the last steps for an operation whose bucket has accepted its parameters.
func (b *batchCall) complete(req *step.Request) *render.Fault {
	if req.IfMatch == noETags || req.IfNoneMatch == noETags {
		return invalid("if_match and if_none_match must be * or quoted ETags")
	}
	if req.Op != protocol.OpPut {
		return nil
	}
	return b.gate.CheckValue(req)
}

var operationsByName = map[string]protocol.Op{
	"put":    protocol.OpPut,
	"delete": protocol.OpDelete,
	"get":    protocol.OpGet,
	"check":  protocol.OpCheck,
}

// parseOperation copies an operation into req, except for its idempotency key.
func parseOperation(op *protocol.BatchOperation, req *step.Request) (fault *render.Fault) {
	req.Key, fault = keyOf(op)
	if fault != nil {
		return fault
	}
	req.Op = operationsByName[op.Op]
	expires := op.TTLMS != nil && *op.TTLMS != 0
	switch {
	case req.Op == 0:
		return invalid("op must be put, delete, get or check")
	case req.Op == protocol.OpPut:
		fault = parseValue(op, req)
	case op.Value != nil || op.ContentType != "" || expires:
		return invalid("a " + op.Op + " must not have a value, content_type or ttl_ms")
	}
	if fault != nil {
		return fault
	}

	req.IfMatch = etagMember(op.IfMatch)
	req.IfNoneMatch = etagMember(op.IfNoneMatch)
	if op.Context == nil {
		return nil
	}
	if *op.Context == "" {
		return emptyToken("context")
	}
	if !req.Op.Writes() {
		return render.Refuse(protocol.ContextInvalid, "a "+op.Op+" replaces nothing, so it takes no context")
	}
	req.ContextToken = *op.Context
	return nil
}

// etagMember is etagList for a member of an operation.
func etagMember(member *string) string {
	switch {
	case member == nil:
		return ""
	case *member == "":
		return noETags
	}
	return *member
}

// keyOf returns the key in an operation's key or key64. It is not validated.
func keyOf(op *protocol.BatchOperation) ([]byte, *render.Fault) {
	switch {
	case op.Key != nil && op.Key64 != "":
		return nil, invalid("key and key64 are mutually exclusive")
	case op.Key64 != "":
		return web.DecodeKey64(op.Key64)
	case op.Key == nil:
		return nil, invalid("key or key64 is missing")
	case strings.ContainsRune(*op.Key, utf8.RuneError): // the decoder puts it for an unpaired surrogate, which changes the key
		return nil, invalid("the key is not valid Unicode; send it as key64")
	}
	return []byte(*op.Key), nil
}

// parseValue copies the value, the content type and the ttl of a put.
func parseValue(op *protocol.BatchOperation, req *step.Request) *render.Fault {
	if op.Value == nil {
		return invalid("a put needs a value, as base64")
	}
	value, err := base64.StdEncoding.DecodeString(*op.Value)
	if err != nil {
		return invalid("value is not base64")
	}
	req.Value = value
	req.ContentType = op.ContentType
	switch {
	case op.TTLMS == nil:
	case *op.TTLMS == 0:
		req.TTL = step.Forever
	case *op.TTLMS < 0 || *op.TTLMS > validate.MaxTTL.Milliseconds(): // it might overflow a duration
		return invalid("ttl_ms must be between 1 ms and 100 years, or 0 for no expiry")
	default:
		req.TTL = time.Duration(*op.TTLMS) * time.Millisecond
	}
	return nil
}
