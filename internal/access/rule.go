// Package access defines what a client may do: verbs, rules, tokens and their limits. It is pure; node/gate
// applies it to connections and requests. docs/SECURITY.md describes it for operators.
package access

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Verb is a set of kinds of request.
type Verb uint8

// Verbs.
const (
	Read    Verb = 1 << iota // get a key's value
	Write                    // put, delete and increment
	List                     // see which keys exist
	Metrics                  // see the state of the cluster, but no keys or values
	Admin                    // everything, including the other verbs
)

var verbNames = []string{"read", "write", "list", "metrics", "admin"}

func (v Verb) String() string {
	var names []string
	for i, name := range verbNames {
		if v&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return strings.Join(names, ",")
}

// AnyBucket in a rule matches every bucket. In a question it means the cluster as a whole, which only such
// rules cover.
const AnyBucket = "*"

// Rule allows verbs on the keys of a bucket that begin with a prefix. Its text is VERBS:BUCKET/PREFIX, as
// in "read,write:invoices/2026/". The prefix is optional and percent-encoded. "admin" and "metrics" are
// short for "admin:*" and "metrics:*".
type Rule struct {
	Verbs  Verb
	Bucket string
	Prefix string // any bytes
}

// ParseRule reads the text of a rule. It checks the bucket's name only for being present.
func ParseRule(text string) (r Rule, err error) {
	verbs, scope, scoped := strings.Cut(text, ":")
	for name := range strings.SplitSeq(verbs, ",") {
		i := slices.Index(verbNames, name)
		if i < 0 {
			return r, errors.New("a rule begins with verbs: read, write, list, metrics or admin")
		}
		r.Verbs |= 1 << i
	}
	if !scoped && r.clusterVerbs() {
		scope = AnyBucket
	}
	var prefix string
	r.Bucket, prefix, _ = strings.Cut(scope, "/")
	if strings.HasSuffix(prefix, "*") {
		return r, errors.New("a prefix is not a pattern: leave out the *, or write %2A to match it")
	}
	r.Prefix, err = unescape(prefix)
	if err != nil {
		return r, err
	}
	return r, r.check()
}

// clusterVerbs reports whether all verbs make sense without a bucket.
func (r Rule) clusterVerbs() bool { return r.Verbs&^(Metrics|Admin) == 0 }

func (r Rule) check() error {
	switch {
	case r.Verbs == 0 || r.Verbs >= Admin<<1:
		return errors.New("a rule needs a verb")
	case r.Bucket == "":
		return fmt.Errorf("name a bucket, as in %s:default, or use %s:* for all", r.Verbs, r.Verbs)
	case r.Verbs&Metrics != 0 && (r.Bucket != AnyBucket || r.Prefix != ""):
		return errors.New("metrics applies to the cluster, not to a bucket or prefix")
	case r.Verbs&Admin != 0 && r.Prefix != "":
		return errors.New("admin applies to the cluster or a whole bucket, not to a prefix")
	case strings.HasPrefix(r.Prefix, "\xff"): // such a rule could cover the stripes of other prefixes' counters
		return errors.New("a prefix must not begin with %FF, which is reserved")
	}
	return nil
}

func (r Rule) String() string {
	switch {
	case r.Prefix != "":
		return r.Verbs.String() + ":" + r.Bucket + "/" + escape(r.Prefix)
	case r.Bucket == AnyBucket && r.clusterVerbs():
		return r.Verbs.String()
	}
	return r.Verbs.String() + ":" + r.Bucket
}

func (r Rule) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

func (r *Rule) UnmarshalText(b []byte) (err error) {
	*r, err = ParseRule(string(b))
	return err
}

// escape leaves only characters that JSON and logs print as they are.
func escape(prefix string) string {
	var b []byte
	for i := range len(prefix) {
		if c := prefix[i]; c <= ' ' || c > '~' || strings.IndexByte(`%*"\<>&`, c) >= 0 {
			b = fmt.Appendf(b, "%%%02X", c)
		} else {
			b = append(b, c)
		}
	}
	return string(b)
}

func unescape(text string) (string, error) {
	var b []byte
	for i := 0; i < len(text); i++ {
		c := text[i]
		if c == '%' {
			n, err := strconv.ParseUint(text[i+1:min(i+3, len(text))], 16, 8)
			i += 2
			if err != nil || i >= len(text) {
				return "", errors.New("in a prefix, % must be followed by two hexadecimal digits")
			}
			c = byte(n)
		}
		b = append(b, c)
	}
	return string(b), nil
}

func (r Rule) in(bucket string) bool { return r.Bucket == AnyBucket || r.Bucket == bucket }
func (r Rule) grants(v Verb) bool    { return r.Verbs&(v|Admin) != 0 }

// Rules allows what any of its rules allows, and nothing else.
type Rules []Rule

// Everything is what an administrator may do.
var Everything = Rules{{Verbs: Admin, Bucket: AnyBucket}}

// Allow reports whether one verb is allowed on a key. Rules cover prefixes, so it is then also allowed on
// every key that begins with that one.
func (rs Rules) Allow(v Verb, bucket string, key []byte) bool {
	for _, r := range rs {
		if r.grants(v) && r.in(bucket) && len(key) >= len(r.Prefix) && string(key[:len(r.Prefix)]) == r.Prefix {
			return true
		}
	}
	return false
}

// AllowSome reports whether any of the verbs is allowed on any key of a bucket.
func (rs Rules) AllowSome(v Verb, bucket string) bool {
	return slices.ContainsFunc(rs, func(r Rule) bool { return r.grants(v) && r.in(bucket) })
}

// Mention reports whether any rule has the verb, whatever its bucket.
func (rs Rules) Mention(v Verb) bool {
	return slices.ContainsFunc(rs, func(r Rule) bool { return r.grants(v) })
}
