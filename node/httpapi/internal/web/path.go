package web

import (
	"net/url"
	"strings"

	"github.com/gorilla/mux"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/gate/validate"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// The beginnings of the two paths of a key.
const (
	keysPrefix        = "/v1/kv/"
	defaultKeysPrefix = "/keys/"
)

// IsKeyPath reports whether a raw path matches one of the two routes that end with a key.
func IsKeyPath(path string) bool {
	_, _, _, ok := splitKeyPath(path)
	return ok
}

// splitKeyPath matches those routes exactly as the router does. named is false if the path has no bucket.
func splitKeyPath(path string) (bucket, key string, named, ok bool) {
	if rest, found := strings.CutPrefix(path, keysPrefix); found {
		bucket, key, ok = strings.Cut(rest, "/")
		return bucket, key, true, ok
	}
	key, ok = strings.CutPrefix(path, defaultKeysPrefix)
	return "", key, false, ok
}

// SplitAction splits "name:action", even if the client escaped the colon. Without a colon, name is text as it is.
func SplitAction(text string) (name, action string) {
	unescaped, err := url.PathUnescape(text)
	if err != nil || !strings.Contains(unescaped, ":") {
		return text, ""
	}
	name, action, _ = strings.Cut(unescaped, ":")
	return name, action
}

// Var returns a variable of the route's path, still escaped. It is "" on the fast path, whose handlers use Address.
func (c *Call) Var(name string) string {
	if c.link.r == nil {
		return ""
	}
	return mux.Vars(c.link.r)[name]
}

// Address returns the bucket and the key of a request for one key. They are unescaped, but not validated. The key is in
// the path or in key64, never in both.
func (c *Call) Address() (bucket string, key []byte, fault *render.Fault) {
	bucket, escapedKey, named := c.link.address()
	if !named {
		bucket = hashring.DefaultBucket
	}
	bucket, fault = unescape("bucket", bucket)
	if fault != nil {
		return "", nil, fault
	}
	if c.Query.Has(ParamKey64) {
		if escapedKey != "" {
			return "", nil, invalid("the key is given both in the path and in key64")
		}
		key, fault = c.Query.key64()
		return bucket, key, fault
	}
	text, fault := unescape("key", escapedKey)
	return bucket, []byte(text), fault
}

// Bucket returns the validated name in the path's variable {bucket}.
func (c *Call) Bucket() (string, *render.Fault) { return BucketName(c.Var("bucket")) }

// BucketName unescapes and validates a bucket's name.
func BucketName(escaped string) (string, *render.Fault) {
	name, fault := unescape("bucket", escaped)
	if fault != nil {
		return "", fault
	}
	return name, validate.BucketName(name)
}

// unescape decodes a part of a path. what names it in an error.
func unescape(what, text string) (string, *render.Fault) {
	if strings.IndexByte(text, '%') < 0 {
		return text, nil
	}
	unescaped, err := url.PathUnescape(text)
	if err != nil {
		return "", render.Refuse(protocol.InvalidArgument, "the "+what+" is not percent-encoded correctly")
	}
	return unescaped, nil
}
