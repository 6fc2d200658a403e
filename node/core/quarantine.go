package core

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
)

// maxDamaged limits the quarantine. Records that do not fit are detected again later.
const maxDamaged = 1024

// quarantine is the set of records known to be damaged.
type quarantine struct {
	keys  map[keyName]*damaged
	order []*damaged // oldest first
}

type keyName struct {
	part   uint32
	bucket hashring.BucketID
	key    string
}

// damaged is one quarantined record.
type damaged struct {
	name  keyName
	ready time.Duration // earliest next attempt
	busy  bool          // a repair is running
	lost  bool          // no full owner had an intact copy at the last attempt
}

// quarantined reports whether the record is known to be damaged, even if it is readable.
func (k *kernel) quarantined(p uint32, b hashring.BucketID, key []byte) bool {
	if len(k.quarantine.keys) == 0 || plant.Is(plant.MismatchServed) {
		return false
	}
	_, ok := k.quarantine.keys[keyName{p, b, string(key)}]
	return ok
}

// foundDamaged quarantines a record that fails its checksum or does not match its leaf row, unless a new
// version is already staged.
func (k *kernel) foundDamaged(p uint32, b hashring.BucketID, key []byte) {
	m := &k.quarantine
	if k.overlay.record(p, b, key) != nil || len(m.order) >= maxDamaged || k.quarantined(p, b, key) {
		return
	}
	if m.keys == nil {
		m.keys = map[keyName]*damaged{}
	}
	d := &damaged{name: keyName{p, b, string(key)}, ready: k.now.Mono}
	m.keys[d.name] = d
	m.order = append(m.order, d)
	k.stats.Repair.Damaged++
	k.part(p).forgetActors() // E1: their dots for the key may be lost
}

// unquarantine ends the quarantine.
func (k *kernel) unquarantine(d *damaged) {
	m := &k.quarantine
	delete(m.keys, d.name)
	m.order = slices.DeleteFunc(m.order, func(o *damaged) bool { return o == d })
}
