package httpapi

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"mime"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

func base64Text(b []byte) string { return base64.RawURLEncoding.EncodeToString(b) }

// decode reads a JSON body of at most limit bytes into v. It must be one object without unknown or
// duplicate members.
func (c *call) decode(v any, limit int) *render.Fault {
	return c.decodeBody(v, limit, false)
}

// decodeOptional is like decode but also accepts an empty body.
func (c *call) decodeOptional(v any, limit int) *render.Fault {
	return c.decodeBody(v, limit, true)
}

func (c *call) decodeBody(v any, limit int, maybe bool) *render.Fault {
	if maybe && c.length == 0 {
		_, f := c.body(limit)
		return f
	}
	if f := checkJSONType(c.h); f != nil {
		return f
	}
	body, f := c.body(limit)
	if f != nil {
		return f
	}
	if !utf8.Valid(body) {
		return render.Refuse(protocol.InvalidArgument, "the body is not UTF-8")
	}
	if tooManyValues(body) {
		return render.Refuse(protocol.InvalidArgument, "the body has too many JSON values; a batch has at most "+strconv.Itoa(MaxBatch)+" keys or operations")
	}
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return render.Refuse(protocol.InvalidArgument, "invalid JSON body: "+jsonError(err))
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return render.Refuse(protocol.InvalidArgument, "the body has trailing data after its JSON value")
	}
	// Batches allow null, because libraries write it for absent members. Control requests do not: there an
	// absent member can mean "everything", as in a repair.
	if why := checkMembers(body, limit > maxControlBody); why != "" {
		return render.Refuse(protocol.InvalidArgument, "invalid JSON body: "+why)
	}
	return nil
}

// maxValues bounds the members and list elements of one body. It is more than the largest
// batch has.
const maxValues = 16 * MaxBatch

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
		return "member " + quoteShort(kind.Field) + " cannot be a " + kind.Value
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "unexpected end of input"
	}
	text := strings.TrimPrefix(err.Error(), "json: ")
	if len(text) > 120 {
		text = text[:120] + "..."
	}
	return strings.ToValidUTF8(text, "?")
}

// checkJSONType accepts JSON, no Content-Type, and the form type that curl -d and simple libraries send by
// default.
func checkJSONType(h headers) *render.Fault {
	if v := h.Values(hdrContentCoding); len(v) > 0 && !(len(v) == 1 && v[0] == "identity") {
		return render.Refuse(protocol.UnsupportedMedia, "Content-Encoding is not supported")
	}
	v, given, f := one(h, hdrContentType)
	if f != nil || !given || v == "" {
		return f
	}
	kind, _, err := mime.ParseMediaType(v)
	if err == nil && (kind == typeJSON || kind == "application/x-www-form-urlencoded" || strings.HasSuffix(kind, "+json")) {
		return nil
	}
	return render.Refuse(protocol.UnsupportedMedia, "the body must be application/json")
}

// jsonKey takes a key from key or key64.
func jsonKey(text *string, text64 string) ([]byte, *render.Fault) {
	switch {
	case text != nil && text64 != "":
		return nil, render.Refuse(protocol.InvalidArgument, "key and key64 are mutually exclusive")
	case text64 != "":
		key, ok := base64Bytes(text64)
		if !ok {
			return nil, render.Refuse(protocol.InvalidArgument, "key64 is not base64url")
		}
		return key, render.CheckKey(key)
	case text == nil:
		return nil, render.Refuse(protocol.InvalidArgument, "key or key64 is missing")
	}
	// The decoder replaces an unpaired surrogate with U+FFFD, which would change the key.
	if strings.ContainsRune(*text, utf8.RuneError) {
		return nil, render.Refuse(protocol.InvalidArgument, "the key is not valid Unicode; send it as key64")
	}
	return []byte(*text), render.CheckKey([]byte(*text))
}
