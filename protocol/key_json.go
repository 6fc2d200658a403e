package protocol

import (
	"encoding/base64"
	"unicode/utf8"
)

// KeyJSON returns the members "key" and "key64" of a document. A key that is valid UTF-8 is given as text, and any
// other in base64url.
func KeyJSON(key []byte) (text *string, key64 string) {
	if utf8.Valid(key) {
		return new(string(key)), ""
	}
	return nil, base64.RawURLEncoding.EncodeToString(key)
}
