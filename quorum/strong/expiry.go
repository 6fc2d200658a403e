package strong

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
)

// A value with an expiry is overdue once the log's time has reached it. It still exists until the primary
// commits its expiry, which is an ordinary delete (3.8). The primary does so when a request finds the key
// overdue, and sweeps the keys that no request touches.

const (
	// Forever is the longest TTL, and means no expiry.
	Forever = 100 * 365 * 24 * time.Hour
	// KeepTTL, as the TTL of a put, keeps the expiry of the value that it replaces.
	KeepTTL = Forever + 1
)

// Overdue reports whether v has an expiry at or before nowMS, in Unix milliseconds.
func (v *Value) Overdue(nowMS int64) bool { return v.Expiry() != 0 && v.ExpiryMS <= nowMS }

// Expiry returns v.ExpiryMS, or 0 for nil.
func (v *Value) Expiry() int64 {
	if v == nil {
		return 0
	}
	return v.ExpiryMS
}

// expiryOf returns the expiry of the value that op writes over old, or 0 for none. A TTL counts from the
// late end of the cluster time. The log's time lags by the delay of the members' acks, and stands still until a
// new primary knows their clocks (Y1).
func (r *Replica) expiryOf(op *Op, old *Value) int64 {
	ttl := op.TTL
	switch {
	case op.Kind == OpDelete:
		return 0
	case op.ExpiryMS != 0:
		return op.ExpiryMS
	case old.Live() && (op.Kind == OpIncrement || ttl == KeepTTL):
		return old.ExpiryMS
	case ttl == 0, ttl == KeepTTL:
		ttl = op.DefaultTTL
	}
	if ttl == 0 || ttl == Forever {
		return 0
	}
	from := r.logTime()
	if !plant.Is(plant.StrongTTLFromLog) {
		from = max(from, r.now.LatestMS)
	}
	return from + (ttl + time.Millisecond - 1).Milliseconds()
}

// overdue is Value.Overdue by the log's time.
func (r *Replica) overdue(v *Value) bool {
	if plant.Is(plant.StrongExpiryOwnClock) {
		return v.Overdue(r.now.WallMS)
	}
	return v.Expiry() != 0 && v.Overdue(r.logTime())
}

// unexpired is current for the primary. If the key is overdue, it appends the expiry and returns that (Y2).
func (r *Replica) unexpired(b hashring.BucketID, key []byte) (v *Value, index uint64, err error) {
	v, index, err = r.current(b, key)
	if err != nil || !r.overdue(v) {
		return v, index, err
	}
	if plant.Is(plant.StrongExpiryUnlogged) {
		return &Value{Version: v.Version, Tombstone: true}, index, nil
	}
	e := r.appendExpiry(b, key, v)
	return e.Value, e.Index, nil
}

// appendExpiry deletes a key whose newest value is old. The tombstone takes old's incarnation, which may
// be its bucket's, so that the key's versions still grow.
func (r *Replica) appendExpiry(b hashring.BucketID, key []byte, old *Value) *Entry {
	e := effectOn(b, key, old, &Value{Tombstone: true, Version: Version{Incarnation: old.Version.Incarnation}})
	r.sequence(e)
	r.expired++
	return e
}

// Expired returns the number of expiries that this store has appended since the process started.
func (r *Replica) Expired() uint64 { return r.expired }

// sweep is the primary's search for overdue keys (Y4). The storage keeps the keys in the order of their
// expiry, so a sweep reads only those that are due, and one more slice at most.
type sweep struct {
	// nextMS is at most the earliest expiry among the applied values. While a slice is loading, it covers
	// only the values applied since the request.
	nextMS    int64
	fromMS    int64  // where the loading slice starts
	token     uint64 // of that slice; 0: none
	notBefore time.Duration
	appended  uint64 // the next slice waits until this index is applied
}

// Expiring reports whether the last slice of a sweep is not applied yet.
func (r *Replica) Expiring() bool { return r.lead != nil && r.hard.Applied < r.lead.sweep.appended }

const (
	// sweepRows bounds the keys that one slice expires in one room. Clients of all partitions queue behind their entries.
	sweepRows = 64
	// sweepBytes bounds the values that one slice expires, because each is read first.
	sweepBytes = 1 << 20
	// sweepSleep is the longest that a sweep sleeps, in case the clocks jump ahead.
	sweepSleep = 10 * time.Second
)

// sweepApplied notes a value that has been applied.
func (r *Replica) sweepApplied(v *Value) {
	if l := r.lead; l != nil && v.ExpiryMS != 0 {
		l.sweep.nextMS = min(l.sweep.nextMS, v.ExpiryMS)
	}
}

// sweepNext asks for the next slice of keys by expiry, if one may be overdue.
func (r *Replica) sweepNext() {
	l := r.lead
	if l == nil || !l.active || !r.hard.Expires || plant.Is(plant.StrongNoSweep) {
		return
	}
	s := &l.sweep
	if s.token != 0 || s.nextMS == math.MaxInt64 || r.Expiring() {
		return
	}
	if left := s.nextMS - r.logTime(); left > 0 {
		r.wake(max(s.notBefore, r.now.Mono+time.Duration(min(left, sweepSleep.Milliseconds()))*time.Millisecond))
		return
	}
	if !r.due(s.notBefore, 0) {
		return
	}
	s.token = r.newID()
	s.fromMS = s.nextMS
	s.nextMS = math.MaxInt64
	s.notBefore = r.now.Mono + r.opts.Sweep
	r.out.Loads = append(r.out.Loads, Load{
		Token:      s.token,
		Part:       PartExpiries,
		Generation: r.hard.Generation,
		After:      binary.BigEndian.AppendUint64(nil, uint64(s.fromMS)),
		Rows:       r.sweepRows(),
		Bytes:      r.opts.SliceBytes,
	})
}

// sweepRows returns the size of a slice. Each waits for its commit, so it grows with the round trip.
func (r *Replica) sweepRows() int {
	near := min(sweepRows, r.opts.SliceRows)
	return r.now.RoundTrip.Widen(near, farFlightFactor*near)
}

// swept handles a loaded slice.
func (r *Replica) swept(rows []Row, more bool, err error) {
	s := &r.lead.sweep
	before := r.expired
	n := 0
	if err == nil {
		n, err = r.expireRows(rows)
	}
	s.token, s.appended = 0, r.log.lastIndex()
	switch {
	case err != nil:
		s.nextMS = min(s.nextMS, s.fromMS)
		r.damaged(err)
	case n < len(rows) || more:
		rest := rows[min(n, len(rows)-1)].Value
		s.nextMS = min(s.nextMS, rest.ExpiryMS)
		if r.expired > before && r.overdue(rest) {
			s.notBefore = 0 // catch up without a pause
		}
	}
}

// expireRows expires the overdue keys at the front of rows, and returns how many rows it has dealt with. The
// rows are only candidates: a key may have changed since they were read.
func (r *Replica) expireRows(rows []Row) (n int, err error) {
	for size := 0; n < len(rows) && size < sweepBytes && r.overdue(rows[n].Value); n++ {
		old, _, err := r.current(rows[n].Bucket, rows[n].Key)
		if err != nil {
			return n, err
		}
		size += old.Size()
		if r.overdue(old) {
			r.appendExpiry(rows[n].Bucket, rows[n].Key, old)
		}
	}
	return n, nil
}
