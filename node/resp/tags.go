package resp

import (
	"bytes"

	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// oneTag reports whether several keys lie together, so that a command for them can be atomic. It then must be:
// one that exceeds the limits of an atomic batch is refused.
func (c *call) oneTag(keys [][]byte) bool {
	tag := protocol.Tag(keys[0])
	if !c.bucket.Tags || len(keys) == 1 || tag == nil {
		return false
	}
	for _, key := range keys {
		if !bytes.Equal(protocol.Tag(key), tag) {
			return false
		}
	}
	return true
}

func batch(steps []step.Request) *step.Request {
	req := new(step.Request)
	req.Atomic(steps)
	return req
}

// fetchTogether reads keys with one tag at one instant.
func (c *call) fetchTogether(keys [][]byte) ([]value, *failure) {
	var steps []step.Request
	stepOf := map[string]int{} // a batch may name a key only once
	for _, key := range keys {
		if _, seen := stepOf[string(key)]; !seen {
			stepOf[string(key)], steps = len(steps), append(steps, step.Request{Request: protocol.Request{Op: protocol.OpGet, Key: key}})
		}
	}
	rep := c.do(batch(steps))
	if rep.Code != protocol.OK {
		return nil, notApplied(render.FromReply(rep))
	}
	values := make([]value, len(keys))
	for i, key := range keys {
		switch v := rep.Strong.Values[stepOf[string(key)]]; {
		case !v.Live():
		case v.Stripes != 0:
			return nil, unsupported("a striped counter cannot be read together with other keys of its tag")
		case !render.Intact(v):
			return nil, notApplied(render.Refuse(protocol.Internal, "a value failed its checksum and was not returned"))
		default:
			if f := c.mem.take(len(v.Data)); f != nil {
				return nil, f
			}
			values[i] = value{found: true, data: v.Data}
		}
	}
	return values, nil
}
