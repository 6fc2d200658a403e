package resp

import (
	"slices"
	"strings"
	"time"

	"github.com/quoratedb/quorate/node/gate/validate"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// timeUnit says how a command gives an expiry.
type timeUnit struct {
	ms       int64 // per unit
	absolute bool  // since 1970, rather than from now
}

var (
	seconds, atSeconds = timeUnit{1000, false}, timeUnit{1000, true}
	millis, atMillis   = timeUnit{1, false}, timeUnit{1, true}

	timeOptions = map[string]timeUnit{"ex": seconds, "px": millis, "exat": atSeconds, "pxat": atMillis}
)

// passed is the TTL of an expiry that is not in the future. It is never sent to a shard.
const passed = -time.Hour

// parseTTL returns the time from now to an expiry, or passed.
func (c *call) parseTTL(arg []byte, unit timeUnit) (time.Duration, *failure) {
	n, ok := integer(arg)
	if !ok {
		return 0, notInteger
	}
	now := int64(0)
	if unit.absolute {
		now = c.s.Backend.ClusterTime().EarliestMS // the key must not go before its time
	}
	switch {
	case n > (now+validate.MaxTTL.Milliseconds())/unit.ms:
		return 0, invalid("invalid expire time in '" + c.cmd.name + "' command: the limit is 100 years")
	case n <= now/unit.ms:
		return passed, nil
	}
	return time.Duration(n*unit.ms-now) * time.Millisecond, nil
}

// positiveTTL is parseTTL for the commands in which Redis refuses numbers below 1.
func (c *call) positiveTTL(arg []byte, unit timeUnit) (time.Duration, *failure) {
	if n, ok := integer(arg); ok && n < 1 {
		return 0, invalid("invalid expire time in '" + c.cmd.name + "' command")
	}
	return c.parseTTL(arg, unit)
}

// expiry returns the request that changes a key's TTL.
func expiry(key []byte, ttl time.Duration) *step.Request {
	if ttl == passed {
		return deletion(key)
	}
	return &step.Request{Request: protocol.Request{Op: protocol.OpExpire, Key: key, TTL: ttl}}
}

// TTL key, and PTTL
func ttl(unit timeUnit) func(*call, [][]byte) *failure {
	return func(c *call, args [][]byte) *failure {
		switch v, f := c.read(args[0]); {
		case f != nil:
			return f
		case !v.found:
			c.out.integer(-2)
		case v.ttl == 0:
			c.out.integer(-1)
		default:
			c.out.integer((v.ttl.Milliseconds() + unit.ms/2) / unit.ms)
		}
		return nil
	}
}

// ttlCondition compares a key's TTL, which is 0 if it does not expire, with the new one.
type ttlCondition func(old, next time.Duration) bool

// ttlConditions holds the valid sets of options, each in alphabetical order.
var ttlConditions = map[string]ttlCondition{
	"nx": func(old, _ time.Duration) bool { return old == 0 },
	"xx": func(old, _ time.Duration) bool { return old != 0 },
	"gt": func(old, next time.Duration) bool { return old != 0 && next > old },
	"lt": func(old, next time.Duration) bool { return old == 0 || next < old },

	"gt xx": func(old, next time.Duration) bool { return old != 0 && next > old },
	"lt xx": func(old, next time.Duration) bool { return old != 0 && next < old },
}

// EXPIRE key seconds [NX | XX] [GT | LT], and PEXPIRE, EXPIREAT and PEXPIREAT
func expire(unit timeUnit) func(*call, [][]byte) *failure {
	return func(c *call, args [][]byte) *failure {
		ttl, f := c.parseTTL(args[1], unit)
		switch {
		case f != nil:
			return f
		case len(args) == 2:
			return c.setTTL(args[0], ttl, nil)
		}
		var words []string
		for _, arg := range args[2:] {
			words = append(words, keyword(arg))
		}
		slices.Sort(words)
		if holds := ttlConditions[strings.Join(words, " ")]; holds != nil {
			// A few comparisons would tell what TTL returns.
			if f := c.check(protocol.OpGet, args[0]); f != nil {
				return f
			}
			return c.setTTL(args[0], ttl, holds)
		}
		return badSyntax
	}
}

// PERSIST key
func persist(c *call, args [][]byte) *failure {
	return c.setTTL(args[0], step.Forever, ttlConditions["xx"])
}

// setTTL changes the TTL of a key that exists and meets the condition, if any, and prints whether it did.
func (c *call) setTTL(key []byte, ttl time.Duration, holds ttlCondition) (f *failure) {
	done := false
	if holds == nil {
		req := expiry(key, ttl)
		req.If.IfPresent = true
		done, f = c.write(req)
	} else {
		_, f = c.update(key, func(old *value) (*step.Request, *failure) {
			done = old.found && holds(old.ttl, ttl)
			if !done {
				return nil, nil
			}
			return expiry(key, ttl), nil
		})
	}
	if f != nil {
		return f
	}
	c.out.flag(done)
	return nil
}

// GETEX key [EX s | PX ms | EXAT s | PXAT ms | PERSIST]
func getex(c *call, args [][]byte) (f *failure) {
	var ttl time.Duration
	switch {
	case len(args) == 1:
		return get(c, args)
	case len(args) == 2 && keyword(args[1]) == "persist":
		ttl = step.Forever
	case len(args) == 3 && timeOptions[keyword(args[1])].ms != 0:
		ttl, f = c.positiveTTL(args[2], timeOptions[keyword(args[1])])
	default:
		f = badSyntax
	}
	if f != nil {
		return f
	}
	old, f := c.update(args[0], func(old *value) (*step.Request, *failure) {
		if !old.found || ttl == step.Forever && old.ttl == 0 {
			return nil, nil
		}
		return expiry(args[0], ttl), nil
	})
	if f != nil {
		return f
	}
	c.out.value(&old)
	return nil
}
