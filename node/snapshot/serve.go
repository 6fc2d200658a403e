package snapshot

import (
	"cmp"
	"hash/crc32"
	"slices"
	"strconv"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// Shards carries out requests concurrently. It returns their replies, or else one reply that is not Answered.
type Shards func([]*step.Request) (all []*step.Reply, failed *step.Reply)

const (
	readWidth = 16      // keys that a Read reads at a time
	readBytes = 4 << 20 // its response ends with the record that exceeds this
)

// Serve carries out a call on bucket b. It returns the response, or else a reply that says why it failed.
// Every call may be repeated.
func Serve(call Call, b *hashring.Bucket, m *Message, shards Shards) (*Message, *step.Reply) {
	switch {
	case m.Bucket > b.ID, m.Incarnation > b.Restore.Incarnation:
		return nil, &step.Reply{Code: protocol.Starting, Detail: "this node does not know the bucket's newest state yet"}
	case m.Bucket != b.ID:
		return nil, &step.Reply{Code: protocol.BucketNotFound, Detail: "the bucket was deleted, and another one has its name"}
	case call == Scan:
		return scan(b, m, shards)
	case call == Read:
		return read(b, m, shards)
	case m.Incarnation == 0 || m.Incarnation != b.Restore.Incarnation:
		return nil, &step.Reply{Code: protocol.Conflict, Detail: "this is not the bucket's newest restore"}
	}
	return restore(b, m, shards)
}

var damaged = &step.Reply{Code: protocol.Internal, Detail: "a value failed its checksum and was not returned"}

func scan(b *hashring.Bucket, m *Message, shards Shards) (*Message, *step.Reply) {
	q := &step.ScanRequest{Partition: m.Partition, After: m.After, Limit: m.Limit, Known: m.Known, Since: m.Since}
	all, failed := shards([]*step.Request{{
		Request: protocol.Request{Op: protocol.OpScan, Bucket: b.Name, Sloppy: strict(b)},
		Scan:    q,
		Backup:  true,
	}})
	if failed != nil {
		return nil, failed
	}
	s := all[0].Slice
	out := &Message{Missing: s.Missing, End: s.End, More: s.More, Walked: s.Walked, Cut: s.Cut, Behind: s.Behind}
	for i, row := range slices.Concat(s.Rows, s.Log) {
		r, intact := recordOf(&row, all[0].AtMS)
		switch {
		case !intact:
			return nil, damaged
		case i >= len(s.Rows):
			out.Log = append(out.Log, r)
		default: // if it has no value, or that has just expired, the caller reads the key
			r.Fingerprint = row.Gen
			out.Records = append(out.Records, r)
		}
	}
	return out, nil
}

// strict returns the Sloppy of a request that only owners may answer.
func strict(b *hashring.Bucket) protocol.Tri {
	if b.Mode == hashring.Strong {
		return protocol.Unset
	}
	return protocol.No
}

func read(b *hashring.Bucket, m *Message, shards Shards) (*Message, *step.Reply) {
	out, size := &Message{}, 0
	for keys := range slices.Chunk(m.Records, readWidth) {
		reqs := make([]*step.Request, len(keys))
		for i := range keys {
			reqs[i] = &step.Request{
				Request: protocol.Request{Op: protocol.OpGet, Bucket: b.Name, Key: keys[i].Key, Sloppy: strict(b)},
				Backup:  true,
			}
		}
		all, failed := shards(reqs)
		if failed != nil {
			return nil, failed
		}
		for i, rep := range all {
			row := step.Row{Key: keys[i].Key, Object: rep.Object}
			if rep.Strong != nil {
				row.Strong = rep.Strong.Value
			}
			r, intact := recordOf(&row, rep.AtMS)
			if !intact {
				return nil, damaged
			}
			out.Records = append(out.Records, r)
			size += r.Size()
			if size > readBytes {
				return out, nil
			}
		}
	}
	return out, nil
}

// recordOf returns what a client sees of a row at time nowMS, and whether the values match their checksums.
func recordOf(row *step.Row, nowMS int64) (r Record, intact bool) {
	r.Key, intact = row.Key, true
	plain := func(data []byte, contentType string, expiryMS int64, sum uint32) {
		r.Values = append(r.Values, Value{Data: data, ContentType: contentType, ExpiryMS: expiryMS})
		intact = intact && crc32.Checksum(data, castagnoli) == sum
	}
	switch v := row.Strong; {
	case !v.Live():
	case v.Counter:
		n, err := strconv.ParseInt(string(v.Data), 10, 64)
		intact = err == nil
		r.Values = []Value{{Counter: true, Sum: version.Sum{Low: n}, Stripes: v.Stripes, ExpiryMS: v.ExpiryMS}}
	default:
		plain(v.Data, v.ContentType, v.ExpiryMS, v.Sum)
	}
	for _, s := range row.Object.Live(nowMS) {
		if s.Counter != nil {
			r.Values = append(r.Values, Value{Counter: true, Sum: s.Counter.Sum(), Stripes: s.Counter.Stripes})
		} else {
			plain(s.Value, s.ContentType, s.ExpiryMS, s.Sum)
		}
	}
	if len(r.Values) > 0 {
		r.Fingerprint = row.Fingerprint()
	}
	return r, intact
}

func restore(b *hashring.Bucket, m *Message, shards Shards) (*Message, *step.Reply) {
	reqs := make([]*step.Request, len(m.Records))
	for i, r := range m.Records {
		if len(r.Values) == 0 {
			return nil, &step.Reply{Code: protocol.InvalidArgument, Detail: "a record has no value; nothing was written"}
		}
		reqs[i] = &step.Request{
			Request: protocol.Request{Op: protocol.OpPut, Bucket: b.Name, Key: r.Key, Sloppy: strict(b)},
			Restore: &step.Restore{Incarnation: m.Incarnation, Merge: b.Restore.Merge, Values: objectOf(r.Values, m.Incarnation)},
		}
	}
	if _, failed := shards(reqs); failed != nil {
		whole := *failed
		whole.Outcome = protocol.Unknown // other records may have been written
		return nil, &whole
	}
	return &Message{}, nil
}

// objectOf returns values in the form of step.Restore.Values.
func objectOf(values []Value, incarnation uint64) *version.Object {
	o := &version.Object{Context: version.Vector{{Counter: uint64(len(values))}}}
	for i, v := range slices.Backward(values) {
		s := version.Sibling{Dot: version.Dot{Counter: uint64(len(values) - i)}, ExpiryMS: v.ExpiryMS}
		if v.Counter {
			s.Counter = counterOf(v, incarnation)
		} else {
			s.Value = v.Data
			s.ContentType = v.ContentType
			s.Sum = crc32.Checksum(v.Data, castagnoli)
		}
		o.Siblings = append(o.Siblings, s)
	}
	return o
}

// counterOf returns a counter with v's sum. Its shares are named after the restore, so that the copies of a
// repeated write join to the same sum (R3). A sum beyond 64 bits takes four more shares per 2^64.
func counterOf(v Value, incarnation uint64) *version.Counter {
	dot := version.Dot{Actor: version.Actor(incarnation << 10), Counter: 1}
	c := new(version.Counter).Add(dot, v.Sum.Low, v.Stripes)
	for range 4 * max(v.Sum.Wraps, -v.Sum.Wraps) {
		dot.Actor += 2 // the actors that mint are odd
		c = c.Add(dot, int64(cmp.Compare(v.Sum.Wraps, 0))<<62, 0)
	}
	return c
}
