package wire

import (
	"hash/crc32"
	"slices"
	"time"

	"pgregory.net/rapid"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/version"
)

// Generators of everything the codec carries, all fields set at random, zero
// values included. Empty byte strings are nil, which is what a decoder gives.

func bytesOf(t *rapid.T, name string, least, most int) []byte {
	b := rapid.SliceOfN(rapid.Byte(), least, most).Draw(t, name)
	if len(b) == 0 {
		return nil
	}
	return b
}

func genSID(t *rapid.T, name string) (s hashring.SID) {
	if rapid.Bool().Draw(t, name+" set") {
		copy(s[:], rapid.SliceOfN(rapid.Byte(), 16, 16).Draw(t, name))
	}
	return s
}

func genVector(t *rapid.T, least int) version.Vector {
	actors := rapid.SliceOfNDistinct(rapid.Uint64(), least, 7, rapid.ID).Draw(t, "actors")
	if len(actors) == 0 {
		return nil
	}
	slices.Sort(actors)
	v := make(version.Vector, len(actors))
	for i, a := range actors {
		v[i] = version.Dot{Actor: version.Actor(a), Counter: rapid.Uint64Min(1).Draw(t, "counter")}
	}
	return v
}

func genObject(t *rapid.T) *version.Object {
	o := &version.Object{Context: genVector(t, 0)}
	for _, top := range o.Context {
		for range rapid.IntRange(0, 2).Draw(t, "siblings of actor") {
			dot := version.Dot{Actor: top.Actor, Counter: rapid.Uint64Range(1, top.Counter).Draw(t, "dot")}
			if n := len(o.Siblings); n > 0 && o.Siblings[n-1].Dot.Compare(dot) >= 0 {
				continue
			}
			o.Siblings = append(o.Siblings, genSibling(t, dot))
		}
	}
	until := int64(1) << 41
	for _, top := range o.Context {
		if len(o.Replaced) < version.MaxReplaced && rapid.Bool().Draw(t, "replaced") {
			until -= rapid.Int64Range(1, 1<<30).Draw(t, "earlier by")
			dot := version.Dot{Actor: top.Actor, Counter: rapid.Uint64Range(1, top.Counter).Draw(t, "dot")}
			o.Replaced = append(o.Replaced, version.Replaced{Request: rapid.Uint64().Draw(t, "request"), Dot: dot, RetryUntilMS: until})
		}
	}
	return o
}

func genSibling(t *rapid.T, dot version.Dot) version.Sibling {
	return version.Sibling{
		Dot: dot, HLC: version.HLC(rapid.Uint64().Draw(t, "hlc")), Tombstone: rapid.Bool().Draw(t, "tombstone"),
		ExpiryMS: rapid.Int64Min(0).Draw(t, "expiry"), Request: version.RequestID(genSID(t, "request")),
		ContentType: rapid.SampledFrom([]string{"", "text/plain", "application/json", "image/png", "x/y; a=b"}).Draw(t, "type"),
		Value:       bytesOf(t, "value", 0, 40), Sum: rapid.Uint32().Draw(t, "sum"), Counter: genCounter(t),
		RetryUntilMS: rapid.Int64Min(0).Draw(t, "retry until"),
	}
}

func genCounter(t *rapid.T) (c *version.Counter) {
	if rapid.IntRange(0, 3).Draw(t, "counter") > 0 {
		return nil
	}
	for _, dot := range genVector(t, 0) {
		c = c.Join(c.Deletion()).Add(dot, rapid.Int64().Draw(t, "delta"), rapid.Uint8Max(step.MaxStripes).Draw(t, "stripes"))
	}
	return c.Claim(version.Claim{Holder: rapid.Uint64().Draw(t, "holder"), UpToMS: rapid.Int64Min(1).Draw(t, "claim")})
}

func maybeObject(t *rapid.T) *version.Object {
	if rapid.Bool().Draw(t, "object there") {
		return genObject(t)
	}
	return nil
}

func genContext(t *rapid.T) version.Context {
	return version.Context{Bucket: rapid.Uint64().Draw(t, "context bucket"), KeyHash: rapid.Uint64().Draw(t, "context key"),
		HLC: version.HLC(rapid.Uint64().Draw(t, "context hlc")), Seen: genVector(t, 0), Counter: genCounter(t)}
}

func duration(t *rapid.T, name string) time.Duration {
	return time.Duration(rapid.Int64().Draw(t, name))
}

func genReason(t *rapid.T) quorum.Reason {
	return rapid.SampledFrom([]quorum.Reason{quorum.ReasonNone, quorum.ReasonStaleEpoch, quorum.ReasonSiblings,
		quorum.ReasonTooLarge}).Draw(t, "reason")
}

func genRequest(t *rapid.T) *step.Request {
	r := &step.Request{
		Request: protocol.Request{
			Op:          protocol.Op(rapid.IntRange(int(protocol.OpGet), int(protocol.OpList)).Draw(t, "op")),
			Bucket:      rapid.StringN(0, 20, 60).Draw(t, "bucket"),
			Key:         bytesOf(t, "key", 0, 30),
			Value:       bytesOf(t, "value", 0, 50),
			ContentType: rapid.StringN(0, 20, 80).Draw(t, "type"),
			R:           protocol.Count(rapid.Int8Min(-1).Draw(t, "r")),
			W:           protocol.Count(rapid.Int8Min(-1).Draw(t, "w")),
			PW:          protocol.Count(rapid.Int8Min(-1).Draw(t, "pw")),
			Sloppy:      protocol.Tri(rapid.IntRange(0, 2).Draw(t, "sloppy")),
			TTL:         duration(t, "ttl"),
			Timeout:     duration(t, "timeout"),
			OwnerOnly:   rapid.Bool().Draw(t, "owner only"),
		},
		ID:         version.RequestID(genSID(t, "id")),
		Sum:        rapid.Uint32().Draw(t, "sum"),
		HasContext: rapid.Bool().Draw(t, "has context"),
		ReadFirst:  rapid.Bool().Draw(t, "read first"),
		HasAfter:   rapid.Bool().Draw(t, "has after"),
		Hops:       rapid.Byte().Draw(t, "hops"),
		Idempotent: rapid.Bool().Draw(t, "idempotent"),
		Earlier:    maybeObject(t),
	}
	if r.HasContext {
		r.Context = genContext(t)
	}
	if r.HasAfter {
		r.After = genContext(t)
	}
	if r.Op == protocol.OpList {
		r.List = step.ListRequest{Prefix: bytesOf(t, "prefix", 0, 9), Start: bytesOf(t, "start", 0, 9), After: bytesOf(t, "after", 0, 9),
			Limit: rapid.IntRange(0, protocol.MaxListLimit).Draw(t, "limit"), Values: rapid.Bool().Draw(t, "values")}
	}
	if rapid.Bool().Draw(t, "strong") {
		genStrongRequest(t, r)
	}
	if r.Op == protocol.OpInspect && rapid.Bool().Draw(t, "atomic") {
		r.Op = protocol.OpAtomic
		for range rapid.IntRange(1, 3).Draw(t, "steps") {
			step := step.Request{Request: protocol.Request{
				Op:    rapid.SampledFrom([]protocol.Op{protocol.OpPut, protocol.OpGet, protocol.OpCheck}).Draw(t, "step"),
				Key:   bytesOf(t, "key", 1, 30),
				Value: bytesOf(t, "value", 0, 50),
			}}
			step.If.IfPresent = rapid.Bool().Draw(t, "present")
			r.Steps = append(r.Steps, step)
		}
	}
	return r
}

func genReply(t *rapid.T) *step.Reply {
	n := rapid.Int32()
	r := &step.Reply{
		Code:           protocol.Code(rapid.IntRange(0, int(protocol.CodeCount)-1).Draw(t, "code")),
		Outcome:        protocol.Outcome(rapid.IntRange(0, 3).Draw(t, "outcome")),
		Detail:         rapid.StringN(0, 40, 160).Draw(t, "detail"),
		Object:         maybeObject(t),
		NothingWritten: rapid.Bool().Draw(t, "nothing"),
		Receipt: protocol.Receipt{N: int(n.Draw(t, "n")), Need: int(n.Draw(t, "need")), Acks: int(n.Draw(t, "acks")),
			Owners: int(n.Draw(t, "owners")), Fallbacks: int(n.Draw(t, "fallbacks")), Synced: int(n.Draw(t, "synced")),
			Zones: int(n.Draw(t, "zones"))},
		RingVersion: rapid.Uint64().Draw(t, "ring"),
		Epoch:       rapid.Uint64().Draw(t, "epoch"),
		Partition:   rapid.Uint32().Draw(t, "partition"),
		ServedBy:    genSID(t, "served by"),
		RetryAfter:  duration(t, "retry"),
		Shared:      rapid.Bool().Draw(t, "shared"),
	}
	if rapid.Bool().Draw(t, "context there") {
		r.Context = genContext(t)
	}
	for range rapid.IntRange(0, 3).Draw(t, "failed") {
		r.Failed = append(r.Failed, quorum.Failure{Store: genSID(t, "store"), Reason: genReason(t)})
	}
	for range rapid.IntRange(0, 3).Draw(t, "owner sids") {
		r.Owners = append(r.Owners, genSID(t, "owner"))
	}
	for range rapid.IntRange(0, 3).Draw(t, "inspected") {
		row := step.InspectRow{Store: genSID(t, "store"), Fallback: rapid.Bool().Draw(t, "fallback"),
			State: step.ReplicaState(rapid.IntRange(0, int(step.ReplicaStates)-1).Draw(t, "state")), Hash: rapid.Uint64().Draw(t, "hash"),
			Size: int(n.Draw(t, "size")), HLC: version.HLC(rapid.Uint64().Draw(t, "hlc")), InSync: rapid.Bool().Draw(t, "in sync")}
		for range rapid.IntRange(0, 2).Draw(t, "dots") {
			row.Dots = append(row.Dots, version.Dot{
				Actor:   version.Actor(rapid.Uint64().Draw(t, "actor")),
				Counter: rapid.Uint64().Draw(t, "counter"),
			})
		}
		r.Inspect = append(r.Inspect, row)
	}
	if rapid.Bool().Draw(t, "list there") {
		r.List = &step.ListPage{Next: bytesOf(t, "next", 0, 9), Complete: rapid.Bool().Draw(t, "complete")}
		for range rapid.IntRange(0, 3).Draw(t, "list rows") {
			r.List.Rows = append(r.List.Rows, step.ListRow{Key: bytesOf(t, "key", 1, 9), Object: maybeObject(t)})
		}
	}
	if rapid.Bool().Draw(t, "strong") {
		genStrongReply(t, r)
	} else {
		r.Code = min(r.Code, protocol.ClockSkew)
	}
	return r
}

func genRows(t *rapid.T, objects bool) (rows []step.Row) {
	for range rapid.IntRange(0, 4).Draw(t, "rows") {
		r := step.Row{Bucket: hashring.BucketID(rapid.Uint64().Draw(t, "row bucket")), Key: bytesOf(t, "row key", 1, 20),
			Target: genSID(t, "row target"), Gen: rapid.Uint64().Draw(t, "gen"), Cursor: bytesOf(t, "row cursor", 0, 30)}
		if objects {
			r.Object = maybeObject(t)
		}
		rows = append(rows, r)
	}
	return rows
}

// sample is a full object of fixed content for golden files, seeds and benchmarks.
func sample(valueSize int) *version.Object {
	value := make([]byte, valueSize)
	for i := range value {
		value[i] = byte(i)
	}
	return &version.Object{
		Context: version.Vector{{Actor: 0x1122334455667788, Counter: 300}, {Actor: 0xa1a2a3a4a5a6a7a8, Counter: 7}},
		Siblings: []version.Sibling{{
			Dot:         version.Dot{Actor: 0x1122334455667788, Counter: 300},
			HLC:         version.HLCFromMS(1_700_000_000_000) + 3,
			Request:     version.RequestID{1, 2, 3, 15: 9},
			ContentType: "text/plain",
			Value:       value,
			Sum:         crc32.Checksum(value, castagnoli),
		}},
	}
}
