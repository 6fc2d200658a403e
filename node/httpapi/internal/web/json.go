package web

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"strings"
	"unicode/utf8"

	"github.com/quoratedb/quorate/node/gate/validate"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// maxControlBody bounds the JSON of an administrator's request.
const maxControlBody = 64 << 10

// BodyRules says which JSON bodies an operation accepts. Each is one object without unknown or duplicate members.
type BodyRules struct {
	MaxBytes int
	// AllowNull lets null stand for an absent member, as libraries write it. It is not for administration, where an
	// absent member can mean "everything".
	AllowNull bool
}

// Decode reads the JSON body of an administrator's request into document.
func (c *Call) Decode(document any) *render.Fault {
	return c.DecodeBy(BodyRules{MaxBytes: maxControlBody}, document)
}

// DecodeOptional is like Decode, but also accepts an empty body.
func (c *Call) DecodeOptional(document any) *render.Fault {
	if !c.HasBody() {
		return c.enter()
	}
	return c.Decode(document)
}

// DecodeBy reads a JSON body into document. Like Body, it takes the call's in-flight slot.
func (c *Call) DecodeBy(rules BodyRules, document any) *render.Fault {
	if fault := c.checkJSONType(); fault != nil {
		return fault
	}
	body, fault := c.Body(rules.MaxBytes)
	if fault != nil {
		return fault
	}
	if !utf8.Valid(body) {
		return invalid("the body is not UTF-8")
	}
	if tooManyValues(body) {
		return invalid(fmt.Sprintf("the body has too many JSON values; a batch has at most %d keys or operations", validate.MaxBatch))
	}
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(document); err != nil {
		return invalid("invalid JSON body: " + jsonError(err))
	}
	if _, err := decoder.Token(); !errors.Is(err, io.EOF) {
		return invalid("the body has trailing data after its JSON value")
	}
	if why := checkMembers(body, rules.AllowNull); why != "" {
		return invalid("invalid JSON body: " + why)
	}
	return nil
}

// maxValues bounds the members and list elements of one body. It is more than the largest
// batch has.
const maxValues = 16 * validate.MaxBatch

// tooManyValues reports whether text has more than maxValues commas outside of strings. It runs
// before the decoder, which needs up to a hundred times the memory that the text was charged.
func tooManyValues(text []byte) bool {
	if bytes.Count(text, []byte{','}) <= maxValues {
		return false
	}
	commas, inString := 0, false
	for i := 0; i < len(text) && commas <= maxValues; i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == '"':
			inString = !inString
		case c == ',' && !inString:
			commas++
		}
	}
	return commas > maxValues
}

// jsonError describes a decoding error without Go type names.
func jsonError(err error) string {
	var kind *json.UnmarshalTypeError
	switch {
	case errors.As(err, &kind) && kind.Field == "":
		return "it must be an object"
	case errors.As(err, &kind):
		return "member " + render.Quote(kind.Field) + " cannot be a " + kind.Value
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "unexpected end of input"
	}
	text := strings.TrimPrefix(err.Error(), "json: ")
	if len(text) > 120 {
		text = text[:120] + "..."
	}
	return strings.ToValidUTF8(text, "?")
}

// checkJSONType accepts JSON, no Content-Type, and the form type that curl -d and simple libraries send by default.
func (c *Call) checkJSONType() *render.Fault {
	if c.isEncoded() {
		return render.Refuse(protocol.UnsupportedMedia, "Content-Encoding is not supported")
	}
	text, _, fault := c.SingleHeader(HeaderContentType)
	if fault != nil || text == "" {
		return fault
	}
	mediaType, _, err := mime.ParseMediaType(text)
	isJSON := mediaType == TypeJSON || mediaType == TypeForm || strings.HasSuffix(mediaType, "+json")
	if err != nil || !isJSON {
		return render.Refuse(protocol.UnsupportedMedia, "the body must be application/json")
	}
	return nil
}
