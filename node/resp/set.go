package resp

import (
	"bytes"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// setOptions are the options of SET.
type setOptions struct {
	condition string // "", "nx", "xx" or "ifeq"
	equal     []byte // with "ifeq"
	get       bool
	ttl       time.Duration // 0 if none is given, step.KeepTTL, or passed
}

func (c *call) parseSet(args [][]byte) (o setOptions, f *failure) {
	for ; len(args) > 0 && f == nil; args = args[1:] {
		word := keyword(args[0])
		conditionFits := o.condition == "" || o.condition == word
		switch unit, timed := timeOptions[word]; {
		case (word == "nx" || word == "xx") && conditionFits:
			o.condition = word
		case word == "ifeq" && o.condition == "" && len(args) > 1:
			o.condition = word
			o.equal = args[1]
			args = args[1:]
		case word == "get":
			o.get = true
		case word == "keepttl" && o.ttl == 0:
			o.ttl = step.KeepTTL
		case timed && o.ttl == 0 && len(args) > 1:
			args = args[1:]
			o.ttl, f = c.positiveTTL(args[0], unit)
		default:
			f = badSyntax
		}
	}
	return o, f
}

// allows reports whether the condition holds for a key's value.
func (o *setOptions) allows(old *value) bool {
	switch o.condition {
	case "nx":
		return !old.found
	case "xx":
		return old.found
	case "ifeq":
		return old.found && bytes.Equal(old.data, o.equal)
	}
	return true
}

// SET key value [NX | XX | IFEQ value] [GET] [EX s | PX ms | EXAT s | PXAT ms | KEEPTTL]
func set(c *call, args [][]byte) *failure {
	o, f := c.parseSet(args[2:])
	if f != nil {
		return f
	}
	return c.set(args[0], args[1], o)
}

// GETSET key value
func getset(c *call, args [][]byte) *failure { return c.set(args[0], args[1], setOptions{get: true}) }

// SETEX key seconds value, and PSETEX
func setex(unit timeUnit) func(*call, [][]byte) *failure {
	return func(c *call, args [][]byte) *failure {
		ttl, f := c.positiveTTL(args[1], unit)
		if f != nil {
			return f
		}
		return c.set(args[0], args[2], setOptions{ttl: ttl})
	}
}

// SETNX key value
func setnx(c *call, args [][]byte) *failure {
	_, done, f := c.store(args[0], args[1], setOptions{condition: "nx"})
	if f != nil {
		return f
	}
	c.out.flag(done)
	return nil
}

// set stores a value and prints the reply of SET.
func (c *call) set(key, data []byte, o setOptions) *failure {
	switch old, done, f := c.store(key, data, o); {
	case f != nil:
		return f
	case o.get:
		c.out.value(&old)
	case done:
		c.out.ok()
	default:
		c.out.null()
	}
	return nil
}

// store writes a value if the options allow it. old is set only if they require a read.
func (c *call) store(key, data []byte, o setOptions) (old value, done bool, f *failure) {
	dependsOnOldValue := o.condition != "" || o.get || o.ttl == step.KeepTTL
	if dependsOnOldValue && !c.strong() {
		return old, false, c.needsStrong("set with NX, XX, IFEQ, GET or KEEPTTL")
	}
	req, f := c.put(key, data, o.ttl)
	if f != nil {
		return old, false, f
	}
	if o.ttl == passed { // the value would expire at once
		req = deletion(key)
	}
	if !o.get && o.condition != "ifeq" {
		req.If = strong.Condition{IfNoneMatch: o.condition == "nx", IfPresent: o.condition == "xx"}
		done, f = c.write(req)
		return old, done, f
	}
	f = c.check(protocol.OpGet, key)
	if f != nil {
		return old, false, f
	}
	old, f = c.update(key, func(old *value) (*step.Request, *failure) {
		done = o.allows(old)
		if !done {
			return nil, nil
		}
		return new(*req), nil // the core may keep the request of an earlier attempt
	})
	return old, done, f
}

// MSET key value [key value ...]
func mset(c *call, args [][]byte) (f *failure) {
	var keys [][]byte
	var puts []step.Request
	seen := map[string]bool{}
	for i := len(args) - 2; i >= 0; i -= 2 { // the last value of a key counts
		req, f := c.put(args[i], args[i+1], 0)
		if f != nil {
			return f
		}
		if !seen[string(req.Key)] {
			seen[string(req.Key)] = true
			keys = append(keys, req.Key)
			puts = append(puts, *req)
		}
	}
	if c.oneTag(keys) {
		_, f = c.write(batch(puts))
	} else {
		f = c.writeEach(len(puts), func(i int) *failure {
			_, f := c.write(&puts[i])
			return f
		})
	}
	if f != nil {
		return f
	}
	c.out.ok()
	return nil
}

// APPEND key value
func appendTo(c *call, args [][]byte) *failure {
	old, f := c.update(args[0], func(old *value) (*step.Request, *failure) {
		req, f := c.put(args[0], slices.Concat(old.data, args[1]), step.KeepTTL)
		if old.kind != "" && old.kind != strong.TypeInteger && old.kind != protocol.TypeOctets { // it was written over HTTP
			req.ContentType = old.kind
		}
		return req, f
	})
	if f != nil {
		return f
	}
	c.out.integer(int64(len(old.data) + len(args[1])))
	return nil
}

// INCR key, INCRBY key n, and DECR and DECRBY with a sign of -1
func incr(sign int64) func(*call, [][]byte) *failure {
	return func(c *call, args [][]byte) *failure {
		delta, ok := int64(1), true
		if len(args) > 1 {
			delta, ok = integer(args[1])
		}
		switch {
		case !ok:
			return notInteger
		case sign < 0 && delta == math.MinInt64:
			return overflows
		}
		sum, f := c.add(args[0], sign*delta)
		if f != nil {
			return f
		}
		c.out.integer(sum)
		return nil
	}
}

// add adds to a counter or to a string that is a number, and returns the sum.
func (c *call) add(key []byte, delta int64) (sum int64, f *failure) {
	switch rep := c.do(&step.Request{Request: protocol.Request{Op: protocol.OpIncrement, Key: key, Delta: delta}}); rep.Code {
	case protocol.OK:
		if rep.Strong == nil {
			return 0, &failure{wordUnknown, "the bucket was replaced by an eventual one meanwhile", protocol.Internal}
		}
		return rep.Strong.Count, nil
	case protocol.Conflict: // an overflow, or a value that is not marked as a number
	default:
		return 0, fromFault(render.FromReply(rep), true)
	}
	_, f = c.update(key, func(old *value) (*step.Request, *failure) {
		n, ok := integer(old.data)
		sum = n + delta
		switch {
		case old.found && !ok:
			return nil, notInteger
		case (sum > n) != (delta > 0):
			return nil, overflows
		}
		return c.put(key, strconv.AppendInt(nil, sum, 10), step.KeepTTL)
	})
	return sum, f
}
