package kernel

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
)

// maxDamaged limits the quarantine. Records that do not fit are detected again later.
const maxDamaged = 1024

// Quarantine is the set of records known to be damaged. The store neither serves them nor mints dots for their keys
// until they are repaired (D4, E1).
type Quarantine struct {
	k      *Kernel
	byName map[RecordName]*Damaged
	order  []*Damaged // oldest first
}

// RecordName identifies a record.
type RecordName struct {
	Partition uint32
	Bucket    hashring.BucketID
	Key       string
}

// Damaged is one quarantined record. The fields after its name belong to whoever repairs it.
type Damaged struct {
	RecordName
	RetryAt   time.Duration // earliest next attempt
	Repairing bool          // an attempt is running
	Lost      bool          // no full owner had an intact copy at the last attempt
}

// Has reports whether the record is known to be damaged, even if it is readable.
func (q *Quarantine) Has(p uint32, b hashring.BucketID, key []byte) bool {
	if len(q.byName) == 0 || plant.Is(plant.MismatchServed) {
		return false
	}
	return q.byName[RecordName{p, b, string(key)}] != nil
}

// Holds reports whether this entry is still in the quarantine.
func (q *Quarantine) Holds(d *Damaged) bool { return q.byName[d.RecordName] == d }

// All returns the entries, oldest first. The slice is valid until the next Add or Remove.
func (q *Quarantine) All() []*Damaged { return q.order }

// Crowded reports whether records that can still be repaired take half of the room. The scrub then waits, because it
// would not find the records that do not fit before its next pass.
func (q *Quarantine) Crowded() bool {
	repairable := 0
	for _, d := range q.order {
		if !d.Lost {
			repairable++
		}
	}
	return repairable > maxDamaged/2
}

// Add quarantines a record that fails its checksum or does not match its leaf row, unless a new
// version is already staged.
func (q *Quarantine) Add(p uint32, b hashring.BucketID, key []byte) {
	if q.k.Records.IsStaged(p, b, key) || len(q.order) >= maxDamaged || q.Has(p, b, key) {
		return
	}
	d := &Damaged{RecordName: RecordName{p, b, string(key)}, RetryAt: q.k.now.Mono}
	q.byName[d.RecordName] = d
	q.order = append(q.order, d)
	q.k.stats.Repair.Damaged++
	q.k.Partition(p).ForgetActors() // their dots for the key may be lost (E1)
}

// Remove ends a record's quarantine.
func (q *Quarantine) Remove(d *Damaged) {
	delete(q.byName, d.RecordName)
	q.order = slices.DeleteFunc(q.order, func(other *Damaged) bool { return other == d })
}
