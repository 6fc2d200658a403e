package resp

import (
	"bytes"
	"slices"
	"sync/atomic"

	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// DEL key [key ...], and UNLINK
func del(c *call, keys [][]byte) *failure {
	slices.SortFunc(keys, bytes.Compare)
	keys = slices.CompactFunc(keys, bytes.Equal)
	var deleted atomic.Int64
	f := c.writeEach(len(keys), func(i int) *failure {
		found, f := c.remove(keys[i])
		if found {
			deleted.Add(1)
		}
		return f
	})
	if f != nil {
		return f
	}
	c.out.integer(deleted.Load())
	return nil
}

// remove deletes a key and reports whether it had a value.
func (c *call) remove(key []byte) (found bool, _ *failure) {
	req := deletion(key)
	if c.strong() {
		req.If.IfPresent = true
		switch rep := c.do(req); rep.Code {
		case protocol.PreconditionFailed:
			return false, nil
		case protocol.Conflict:
			return c.removeStriped(key)
		default:
			return true, fromFault(render.FromReply(rep), true)
		}
	}
	switch old, f := c.read(key); {
	case !old.found:
		return false, f
	case old.stripes != 0:
		return c.removeStriped(key)
	default:
		req.HasContext, req.Context = true, old.context
		return c.write(req)
	}
}

// removeStriped deletes a striped counter, which takes neither a condition nor a context. That may take twice
// the request's timeout and half a second.
func (c *call) removeStriped(key []byte) (found bool, _ *failure) {
	req := deletion(key)
	req.Timeout = c.left() / 3
	return c.write(req)
}

// GETDEL key
func getdel(c *call, args [][]byte) *failure {
	old, f := c.update(args[0], func(old *value) (*step.Request, *failure) {
		if !old.found {
			return nil, nil
		}
		return deletion(args[0]), nil
	})
	if f != nil {
		return f
	}
	c.out.value(&old)
	return nil
}

// DELEX key IFEQ value
func delex(c *call, args [][]byte) *failure {
	if keyword(args[1]) != "ifeq" {
		return unsupported("DELEX supports only IFEQ")
	}
	equal := false
	_, f := c.update(args[0], func(old *value) (*step.Request, *failure) {
		equal = old.found && bytes.Equal(old.data, args[2])
		if !equal {
			return nil, nil
		}
		return deletion(args[0]), nil
	})
	if f != nil {
		return f
	}
	c.out.flag(equal)
	return nil
}
