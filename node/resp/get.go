package resp

import "sync/atomic"

// GET key
func get(c *call, args [][]byte) *failure {
	v, f := c.fetch(args[0])
	if f != nil {
		return f
	}
	c.out.value(&v)
	return nil
}

// MGET key [key ...]
func mget(c *call, keys [][]byte) *failure {
	fetch := c.fetchEach
	if c.oneTag(keys) {
		fetch = c.fetchTogether
	}
	values, f := fetch(keys)
	if f != nil {
		return f
	}
	c.out.array(len(values))
	for i := range values {
		c.out.value(&values[i])
	}
	return nil
}

func (c *call) fetchEach(keys [][]byte) ([]value, *failure) {
	values := make([]value, len(keys))
	_, f := c.each(len(keys), func(i int) (f *failure) {
		values[i], f = c.fetch(keys[i])
		return f
	})
	return values, f
}

// EXISTS key [key ...]
func exists(c *call, keys [][]byte) *failure {
	var found atomic.Int64
	_, f := c.each(len(keys), func(i int) *failure {
		v, f := c.read(keys[i])
		if v.found {
			found.Add(1)
		}
		return f
	})
	if f != nil {
		return f
	}
	c.out.integer(found.Load())
	return nil
}

// STRLEN key
func strlen(c *call, args [][]byte) *failure {
	v, f := c.read(args[0])
	if f != nil {
		return f
	}
	c.out.integer(int64(len(v.data)))
	return nil
}

// TYPE key
func typeOf(c *call, args [][]byte) *failure {
	switch v, f := c.read(args[0]); {
	case f != nil:
		return f
	case v.found:
		c.out.status("string")
	default:
		c.out.status("none")
	}
	return nil
}
