package wire

import (
	"bytes"
	"encoding/binary"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// Flags of a request.
const (
	reqID byte = 1 << iota
	reqContext
	reqAfter
	reqOwnerOnly
	reqList
	reqValues // the list includes values
	reqReadFirst
	reqStrong // level, condition, id or delta
	reqKnown  = reqID | reqContext | reqAfter | reqOwnerOnly | reqList | reqValues | reqReadFirst | reqStrong
)

// Flags in a request's second byte of flags.
const (
	reqIdempotent byte = 1 << iota
	reqEarlier
	reqMoreKnown = reqIdempotent | reqEarlier
)

// Flags of the strong part of a request.
const (
	rqsMatch byte = 1 << iota
	rqsOr
	rqsPresent
	rqsNone
	rqsID
	rqsDelta
	rqsStripes
	rqsRestore
	rqsKnown = rqsMatch | rqsOr | rqsPresent | rqsNone | rqsID | rqsDelta | rqsStripes | rqsRestore
)

// hasStrong reports whether a request uses any field of strong buckets.
func hasStrong(r *step.Request) bool { return r.Level != protocol.LevelDefault || strongFlags(r) != 0 }

// strongFlags returns the flags of the strong fields that are set.
func strongFlags(r *step.Request) byte {
	return bitIf(!r.If.IfMatch.IsZero(), rqsMatch) |
		bitIf(len(r.If.Or) > 0, rqsOr) |
		bitIf(r.If.IfPresent, rqsPresent) |
		bitIf(r.If.IfNoneMatch, rqsNone) |
		bitIf(!r.StrongID.IsZero(), rqsID) |
		bitIf(r.Delta != 0, rqsDelta) |
		bitIf(r.Stripes != 0, rqsStripes) |
		bitIf(r.Restore != nil, rqsRestore)
}

func appendStrongRequest(dst []byte, r *step.Request) []byte {
	c := &r.If
	f := strongFlags(r)
	dst = append(dst, f, byte(r.Level))
	if f&rqsMatch != 0 {
		dst = appendVersion(dst, c.IfMatch)
	}
	if f&rqsOr != 0 {
		dst = append(dst, byte(len(c.Or)))
		for _, v := range c.Or {
			dst = appendVersion(dst, v)
		}
	}
	if f&rqsID != 0 {
		dst = append(binary.AppendUvarint(dst, uint64(r.StrongID.StampMS)), r.StrongID.Nonce[:]...)
	}
	if f&rqsDelta != 0 {
		dst = binary.AppendVarint(dst, r.Delta)
	}
	if f&rqsStripes != 0 {
		dst = append(dst, r.Stripes)
	}
	if f&rqsRestore != 0 {
		dst = appendRestore(dst, r.Restore)
	}
	return dst
}

func readStrongRequest(d *decoder, r *step.Request) {
	f := d.flags(rqsKnown)
	r.Level = protocol.Level(d.upTo(byte(protocol.LevelLease)))
	c := &r.If
	c.IfPresent, c.IfNoneMatch = f&rqsPresent != 0, f&rqsNone != 0
	if f&rqsMatch != 0 {
		c.IfMatch = readVersion(d)
	}
	if f&rqsOr != 0 {
		c.Or = readVersions(d)
	}
	if f&rqsID != 0 {
		r.StrongID = readStrongID(d)
	}
	if f&rqsDelta != 0 {
		r.Delta = d.varint()
	}
	if f&rqsStripes != 0 {
		r.Stripes = uint8(d.nonZero(uint64(d.upTo(step.MaxStripes))))
	}
	if f&rqsRestore != 0 {
		r.Restore = readRestore(d)
	}
	if f != strongFlags(r) || !hasStrong(r) { // a flag announced an empty field
		d.fail()
	}
}

// readVersions reads the additional versions of a condition.
func readVersions(d *decoder) []strong.Version {
	n := int(d.upTo(strong.MaxMatches))
	if n == 0 {
		d.fail()
		return nil
	}
	out := make([]strong.Version, n)
	for i := range out {
		out[i] = readVersion(d)
	}
	return out
}

// appendRequest appends what another shard needs of a request: the parsed forms, but neither the client's texts that
// they come from nor what never leaves the node. A context is encoded only if its Has flag is set, and the list
// fields only for OpList. No node forwards a list, so its End and Reverse have no encoding. Validation has lowered the
// counts to protocol.MaxCount, so each fits in a byte.
func (sp *splitter) appendRequest(dst []byte, r *step.Request) []byte {
	list := r.Op == protocol.OpList
	f := bitIf(!r.ID.IsZero(), reqID) |
		bitIf(r.HasContext, reqContext) |
		bitIf(r.HasAfter, reqAfter) |
		bitIf(r.OwnerOnly, reqOwnerOnly) |
		bitIf(list, reqList) |
		bitIf(list && r.List.Values, reqValues) |
		bitIf(r.ReadFirst, reqReadFirst) |
		bitIf(hasStrong(r), reqStrong)
	more := bitIf(r.Idempotent, reqIdempotent) | bitIf(r.Earlier != nil, reqEarlier)
	dst = append(dst, byte(r.Op), f, more, byte(r.R), byte(r.W), byte(r.PW), byte(r.Sloppy), r.Hops)
	dst = appendString(dst, r.Bucket)
	dst = appendBytes(dst, r.Key)
	if f&reqID != 0 {
		dst = append(dst, r.ID[:]...)
	}
	if f&reqContext != 0 {
		dst = appendContext(dst, &r.Context)
	}
	if f&reqAfter != 0 {
		dst = appendContext(dst, &r.After)
	}
	if more&reqEarlier != 0 {
		dst = sp.appendObject(dst, r.Earlier)
	}
	dst = appendDuration(appendDuration(dst, r.TTL), r.Timeout)
	if list {
		dst = binary.AppendUvarint(dst, uint64(r.List.Limit))
		dst = appendBytes(appendBytes(appendBytes(dst, r.List.Prefix), r.List.Start), r.List.After)
	}
	dst = appendString(dst, r.ContentType)
	if f&reqStrong != 0 {
		dst = appendStrongRequest(dst, r)
	}
	if r.Op == protocol.OpAtomic {
		dst = sp.appendSteps(dst, r.Steps)
	}
	dst = binary.BigEndian.AppendUint32(dst, r.Sum)
	return sp.appendValue(dst, r.Value)
}

// readRequest reads a request.
func readRequest(d *decoder) *step.Request {
	r := &step.Request{Request: protocol.Request{Op: protocol.Op(d.upTo(byte(protocol.OpCheck)))}}
	f := d.flags(reqKnown)
	more := d.flags(reqMoreKnown)
	r.Idempotent = more&reqIdempotent != 0
	isList := f&reqList != 0
	badOp := r.Op == 0 || r.Op == protocol.OpScan
	badList := isList != (r.Op == protocol.OpList) || f&reqValues != 0 && !isList
	if badOp || badList {
		d.fail()
		return nil
	}
	r.R = readReplicaCount(d)
	r.W = readReplicaCount(d)
	r.PW = readReplicaCount(d)
	r.Sloppy = protocol.Tri(d.upTo(byte(protocol.Yes)))
	r.Hops = d.u8()
	r.OwnerOnly = f&reqOwnerOnly != 0
	r.Bucket = d.text(MaxBucketName)
	r.Key = d.bytes(protocol.MaxKey)
	if f&reqID != 0 {
		r.ID = d.id16()
		if r.ID.IsZero() {
			d.fail()
		}
	}
	r.ReadFirst = f&reqReadFirst != 0
	r.HasContext = f&reqContext != 0
	if r.HasContext {
		readContext(d, &r.Context)
	}
	r.HasAfter = f&reqAfter != 0
	if r.HasAfter {
		readContext(d, &r.After)
	}
	if more&reqEarlier != 0 {
		r.Earlier = readObject(d)
	}
	r.TTL, r.Timeout = d.duration(), d.duration()
	if isList {
		r.List = step.ListRequest{
			Limit:  int(d.uvarintTo(protocol.MaxListLimit)),
			Values: f&reqValues != 0,
			Prefix: d.bytes(protocol.MaxKey),
			Start:  d.bytes(protocol.MaxKey),
			After:  d.bytes(protocol.MaxKey),
		}
	}
	r.ContentType = contentType(d.bytes(protocol.MaxContentType))
	if f&reqStrong != 0 {
		readStrongRequest(d, r)
	}
	if r.Op == protocol.OpAtomic {
		r.Steps = readSteps(d)
	}
	r.Sum = d.u32()
	r.Value = d.bytes(protocol.MaxValue)
	return r
}

// readReplicaCount reads a replica count: All, 0 for the default, or a number.
func readReplicaCount(d *decoder) protocol.Count {
	c := protocol.Count(int8(d.u8()))
	if c < protocol.All {
		d.fail()
		return 0
	}
	return c
}

// contextCounter precedes the counter with which a context may begin. It is 0
// in a form that is not the shortest, so no bucket id begins with it.
const contextCounter = "\x80\x00"

func appendContext(dst []byte, c *version.Context) []byte {
	if c.Counter != nil {
		dst = version.AppendCounter(append(dst, contextCounter...), c.Counter)
	}
	dst = binary.AppendUvarint(dst, c.Bucket)
	dst = binary.BigEndian.AppendUint64(dst, c.KeyHash)
	dst = binary.BigEndian.AppendUint64(dst, uint64(c.HLC))
	return appendVector(dst, c.Seen)
}

func readContext(d *decoder, c *version.Context) {
	if rest, ok := bytes.CutPrefix(d.b, []byte(contextCounter)); ok {
		d.b = rest
		c.Counter = readCounter(d)
	}
	c.Bucket = d.uvarint()
	c.KeyHash = d.u64()
	c.HLC = version.HLC(d.u64())
	c.Seen = readVector(d, MaxActors)
}
