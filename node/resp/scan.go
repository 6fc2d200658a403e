package resp

import (
	"bytes"
	"strconv"

	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

const (
	// defaultCount is ten times Redis', because each page asks every partition.
	defaultCount = 100
	// maxPattern limits the time that matching one page can take.
	maxPattern = 256
	// maxCounted is the number of keys at which DBSIZE gives up.
	maxCounted = 100_000
)

// page lists the keys with a prefix that follow after. next is nil at the end.
func (c *call) page(prefix, after []byte, limit int) (keys [][]byte, next []byte, _ *failure) {
	req := &step.Request{Request: protocol.Request{Op: protocol.OpList}, List: step.ListRequest{Prefix: prefix, After: after, Limit: limit}}
	req.Bucket = c.bucket.Name
	if fault := c.visit.Permit(req); fault != nil {
		return nil, nil, notApplied(fault)
	}
	rep := c.do(req)
	f := render.FromReply(rep)
	if f == nil && !rep.List.Complete {
		f = render.Refuse(protocol.QuorumUnavailable, "a partition could not be read, so keys would be missing")
	}
	if f != nil {
		return nil, nil, notApplied(f)
	}
	for _, row := range rep.List.Rows {
		if row.Strong.Live() || row.Object.IsLive(rep.AtMS) {
			keys = append(keys, row.Key)
		}
	}
	return keys, rep.List.Next, nil
}

// scanOptions are the options of SCAN.
type scanOptions struct {
	pattern []byte
	count   int64
	strings bool // TYPE does not exclude strings
}

func parseScan(args [][]byte) (scanOptions, *failure) {
	o := scanOptions{pattern: []byte("*"), count: defaultCount, strings: true}
	for ; len(args) > 1; args = args[2:] {
		ok := true
		switch keyword(args[0]) {
		case "match":
			o.pattern = args[1]
		case "count":
			o.count, ok = integer(args[1])
		case "type":
			o.strings = keyword(args[1]) == "string"
		default:
			return o, badSyntax
		}
		if !ok {
			return o, notInteger
		}
	}
	switch {
	case len(args) > 0 || o.count < 1:
		return o, badSyntax
	case len(o.pattern) > maxPattern:
		return o, invalid("the pattern is longer than 256 bytes")
	}
	return o, nil
}

// SCAN cursor [MATCH pattern] [COUNT n] [TYPE type]
func scan(c *call, args [][]byte) *failure {
	o, f := parseScan(args[1:])
	if f != nil {
		return f
	}
	id, err := strconv.ParseUint(string(args[0]), 10, 64)
	after, known := c.s.cursors.find(id, c.bucket.ID)
	if err != nil || !known {
		return invalid("invalid cursor: this node has not issued it for this database, or has forgotten it; start again at 0")
	}
	keys, next, f := c.page(literalPrefix(o.pattern), after, int(min(o.count, protocol.MaxListLimit)))
	if f != nil {
		return f
	}
	matched, size := keys[:0], 0
	for _, key := range keys {
		if o.strings && match(o.pattern, key) {
			matched, size = append(matched, key), size+len(key)
		}
	}
	f = c.mem.take(size)
	if f != nil {
		return f
	}
	cursor := uint64(0)
	if next != nil {
		cursor = c.s.cursors.add(id, c.bucket.ID, bytes.Clone(next))
	}
	c.out.array(2)
	c.out.text(strconv.FormatUint(cursor, 10))
	c.out.array(len(matched))
	for _, key := range matched {
		c.out.bulk(key)
	}
	return nil
}

// DBSIZE counts by listing, since no node keeps a count for each bucket.
func dbsize(c *call, _ [][]byte) *failure {
	var after []byte
	for total := 0; ; c.visit.Charge(1, 0) {
		keys, next, f := c.page(nil, after, protocol.MaxListLimit)
		if f != nil {
			return f
		}
		total, after = total+len(keys), next
		if next == nil {
			c.out.integer(int64(total))
			return nil
		}
		if total >= maxCounted || c.left() < c.s.RoundTrip().Stretch(answerMargin, 4) {
			return unsupported("DBSIZE has stopped counting after " + strconv.Itoa(total) + " keys; use SCAN, or quorate list")
		}
	}
}
