package web

import (
	"encoding/base64"
	"net/url"
	"slices"
	"strings"

	"github.com/quoratedb/quorate/node/gate/validate"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// Param is a query parameter of some route.
type Param uint8

// The parameters, in the order in which errors list them.
const (
	ParamBucket Param = iota
	ParamConsistency
	ParamCursor
	ParamEnd
	ParamInitial
	ParamKey
	ParamKey64
	ParamLayout
	ParamLimit
	ParamNodes
	ParamPartition
	ParamPrefix
	ParamPW
	ParamQuorum
	ParamR
	ParamResolve
	ParamReverse
	ParamSloppy
	ParamStart
	ParamSync
	ParamTTL
	ParamValues
	ParamVerbose
	ParamW
	paramCount
)

var paramNames = [paramCount]string{
	ParamBucket:      "bucket",
	ParamConsistency: "consistency",
	ParamCursor:      "cursor",
	ParamEnd:         "end",
	ParamInitial:     "initial",
	ParamKey:         "key",
	ParamKey64:       "key64",
	ParamLayout:      "layout",
	ParamLimit:       "limit",
	ParamNodes:       "nodes",
	ParamPartition:   "partition",
	ParamPrefix:      "prefix",
	ParamPW:          "pw",
	ParamQuorum:      "quorum",
	ParamR:           "r",
	ParamResolve:     "resolve",
	ParamReverse:     "reverse",
	ParamSloppy:      "sloppy",
	ParamStart:       "start",
	ParamSync:        "sync",
	ParamTTL:         "ttl",
	ParamValues:      "values",
	ParamVerbose:     "verbose",
	ParamW:           "w",
}

// String returns the parameter's name in a query.
func (p Param) String() string { return paramNames[p] }

// ParamSet is a set of parameters.
type ParamSet uint32

// Params returns the set of the given parameters.
func Params(list ...Param) (set ParamSet) {
	for _, p := range list {
		set |= 1 << p
	}
	return set
}

func (s ParamSet) has(p Param) bool { return s&(1<<p) != 0 }

// describe says, for an error, which parameters a route with this set accepts.
func (s ParamSet) describe() string {
	var names []string
	for p := range paramCount {
		if s.has(p) {
			names = append(names, p.String())
		}
	}
	if names == nil {
		return "this route accepts none"
	}
	return "this route accepts " + strings.Join(names, ", ")
}

// Query is a parsed query string. It has each parameter at most once.
type Query struct {
	given  ParamSet
	values [paramCount]string
}

// parse parses raw without building a map. It refuses repeated parameters and those that are not allowed, so that a
// typo never weakens a read.
func (q *Query) parse(raw string, allowed ParamSet) *render.Fault {
	for raw != "" {
		var pair string
		pair, raw, _ = strings.Cut(raw, "&")
		if pair == "" {
			continue
		}
		name, value, _ := strings.Cut(pair, "=")
		name, err := url.QueryUnescape(name)
		if err != nil || strings.Contains(pair, ";") {
			return invalid("the query string is not well formed")
		}
		index := slices.Index(paramNames[:], name)
		p := Param(index)
		if index < 0 || !allowed.has(p) {
			return render.Refuse(protocol.UnknownParameter, "unknown query parameter "+render.Quote(name)+"; "+allowed.describe())
		}
		if q.Has(p) {
			return invalid("the query parameter " + name + " appears more than once")
		}
		q.values[p], err = url.QueryUnescape(value)
		if err != nil {
			return invalid("the value of " + name + " is not percent-encoded correctly")
		}
		q.given |= 1 << p
	}
	return nil
}

// IsEmpty reports whether the client sent no parameter.
func (q *Query) IsEmpty() bool { return q.given == 0 }

// Has reports whether the client sent a parameter.
func (q *Query) Has(p Param) bool { return q.given.has(p) }

// Get returns a parameter, and whether the client sent it.
func (q *Query) Get(p Param) (text string, given bool) { return q.values[p], q.Has(p) }

// Bool returns a parameter that is true or false. One without a value is true, and an absent one is false.
func (q *Query) Bool(p Param) (bool, *render.Fault) {
	text, given := q.Get(p)
	switch {
	case !given || text == "false":
		return false, nil
	case text == "true" || text == "":
		return true, nil
	}
	return false, invalid(p.String() + " must be true or false")
}

// Key returns the validated key in the parameter key or key64.
func (q *Query) Key() ([]byte, *render.Fault) {
	if !q.Has(ParamKey64) {
		key := []byte(q.values[ParamKey])
		return key, validate.Key(key)
	}
	if q.Has(ParamKey) {
		return nil, invalid("key and key64 are mutually exclusive")
	}
	key, fault := q.key64()
	if fault != nil {
		return nil, fault
	}
	return key, validate.Key(key)
}

func (q *Query) key64() ([]byte, *render.Fault) { return DecodeKey64(q.values[ParamKey64]) }

// maxKey64 is the length of the longest key as base64, with room for padding.
const maxKey64 = (protocol.MaxKey+2)*4/3 + 2

// DecodeKey64 decodes a key from base64url, with or without padding. It does not validate the key, but refuses text
// that is far too long without decoding it.
func DecodeKey64(text string) ([]byte, *render.Fault) {
	if len(text) > maxKey64 {
		return nil, validate.KeyTooLong(len(text) * 3 / 4)
	}
	key, err := base64.RawURLEncoding.Strict().DecodeString(strings.TrimRight(text, "="))
	if err != nil {
		return nil, invalid("key64 is not base64url")
	}
	return key, nil
}
