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

// Shards carries out a request, and returns its reply.
type Shards func(*step.Request) *step.Reply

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
	case !b.Restore.Runs(m.Incarnation):
		return nil, &step.Reply{Code: protocol.Conflict, Detail: "this is not the bucket's newest restore, or that has finished"}
	}
	return restore(b, m, shards)
}

var damaged = &step.Reply{Code: protocol.Internal, Detail: "a value failed its checksum and was not returned"}

func scan(b *hashring.Bucket, m *Message, shards Shards) (*Message, *step.Reply) {
	q := &step.ScanRequest{
		Partition: m.Partition,
		MaxBytes:  m.MaxBytes,
		After:     m.After,
		Limit:     m.Limit,
		Known:     m.Known,
		Changes:   m.Changes,
		Bookmarks: m.Bookmarks,
		Since:     m.Since,
	}
	for i := range m.Records {
		q.Keys = append(q.Keys, m.Records[i].Key)
	}
	reply := shards(&step.Request{
		Request: protocol.Request{Op: protocol.OpScan, Bucket: b.Name, Sloppy: strict(b)},
		Scan:    q,
		Backup:  true,
	})
	if !reply.Answered() {
		return nil, reply
	}
	s := reply.Slice
	records, rowsIntact := recordsOf(s.Rows, reply.AtMS)
	log, logIntact := recordsOf(s.Log, reply.AtMS)
	if !rowsIntact || !logIntact {
		return nil, damaged
	}
	return &Message{
		Missing:   s.Missing,
		End:       s.End,
		More:      s.More,
		Walked:    s.Walked,
		Live:      s.Live,
		Cut:       s.Cut,
		Applied:   s.Applied,
		Log:       log,
		Bookmarks: s.Bookmarks,
		Records:   records,
	}, nil
}

// strict returns the Sloppy of a request that only owners may answer.
func strict(b *hashring.Bucket) protocol.Tri {
	if b.Mode == hashring.Strong {
		return protocol.Unset
	}
	return protocol.No
}

func read(b *hashring.Bucket, m *Message, shards Shards) (*Message, *step.Reply) {
	if len(m.Records) != 1 {
		return nil, &step.Reply{Code: protocol.InvalidArgument, Detail: "a read must name one key"}
	}
	key := m.Records[0].Key
	reply := shards(&step.Request{
		Request: protocol.Request{Op: protocol.OpGet, Bucket: b.Name, Key: key, Sloppy: strict(b)},
		Backup:  true,
	})
	if !reply.Answered() {
		return nil, reply
	}
	row := step.Row{Key: key, Object: reply.Object}
	if reply.Strong != nil {
		row.Strong = reply.Strong.Value
	}
	r, intact := recordOf(&row, reply.AtMS)
	if !intact {
		return nil, damaged
	}
	return &Message{Records: []Record{r}}, nil
}

// recordsOf is recordOf for several rows.
func recordsOf(rows []step.Row, nowMS int64) (records []Record, intact bool) {
	records = make([]Record, len(rows))
	for i := range rows {
		records[i], intact = recordOf(&rows[i], nowMS)
		if !intact {
			return nil, false
		}
	}
	return records, true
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
	invalid := &step.Reply{Code: protocol.InvalidArgument, Detail: "a restore needs records with values, in key order; nothing was written"}
	if len(m.Records) == 0 {
		return nil, invalid
	}
	batch := &step.RestoreBatch{Incarnation: m.Incarnation, Rows: make([]step.Row, len(m.Records))}
	for i, r := range m.Records {
		if len(r.Values) == 0 || i > 0 && ByKey(m.Records[i-1], r) >= 0 {
			return nil, invalid
		}
		batch.Rows[i] = step.Row{Key: r.Key, Object: objectOf(r.Values, m.Incarnation)}
	}
	reply := shards(&step.Request{Request: protocol.Request{Op: protocol.OpRestore, Bucket: b.Name}, Batch: batch})
	if !reply.Answered() {
		failed := *reply
		failed.Outcome = protocol.Unknown // records of other partitions may have been written
		return nil, &failed
	}
	return &Message{Restored: reply.Restored}, nil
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
