package hashring

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/internal/plant"
)

// Ring versions, epochs and log indexes are counters on disk. If all directories of a cluster are set back to a
// copy, the counters repeat, and no node can know it. Clients still hold versions and cursors from the history
// that was lost. This file has the two things that tell histories apart: incarnations, for versions (S16), and
// the nonces of former starts, for cursors (N5).

// Seed is what a pure state machine cannot know: the time, and a random number. The Raft leader adds one to each
// command.
type Seed struct {
	TimeMS int64  `json:"time_ms"` // cluster time (E8), in Unix milliseconds
	Random uint32 `json:"random"`
}

// An incarnation is a time in Unix nanoseconds. The clock supplies the milliseconds, and the rest is random.
const (
	// narrowStep bounds the random part. It is small so that incarnations do not run ahead of the clock: the
	// next history must begin above them.
	narrowStep = uint64(time.Millisecond)
	// wideStep bounds it while the clock is more than clockBehind below the newest incarnation. Such a clock
	// tells no histories apart, so the random part has to.
	wideStep    = uint64(time.Second)
	clockBehind = uint64(10 * time.Second)
	// latestSeedMS keeps a clock that is centuries ahead from using up the 64 bits.
	latestSeedMS = MaxIncarnation / 1000
)

// issueIncarnation returns a new incarnation, which is above all earlier ones, the seed's time and floor.
func (s *State) issueIncarnation(seed Seed, floor uint64) uint64 {
	clock := uint64(min(max(seed.TimeMS, 0), latestSeedMS)) * uint64(time.Millisecond)
	if plant.Is(plant.IncarnationIgnoresClock) {
		clock = 0
	}
	last := max(s.Incarnation, floor)
	step := narrowStep
	if clock+clockBehind < last {
		step = wideStep
	}
	random := uint64(seed.Random) % step
	if plant.Is(plant.IncarnationNotRandom) {
		random = 0
	}
	s.Incarnation = max(last+1, clock) + random
	return s.Incarnation
}

// incarnateEpochs completes the strong configurations of the epochs that have begun since old. They share one
// incarnation, which keeps the ring change small.
func (s *State) incarnateEpochs(old *State, seed Seed) {
	var incarnation uint64
	for p := range s.Partitions {
		config := s.Partitions[p].Strong
		shared := p < len(old.Partitions) && config == old.Partitions[p].Strong
		if config == nil || shared || config.Incarnation != 0 {
			continue
		}
		if incarnation == 0 {
			incarnation = s.issueIncarnation(seed, 0)
		}
		config.Incarnation = incarnation
		if primary, ok := s.Store(s.Partitions[p].Primary); ok {
			config.Boot = primary.Boot
		}
	}
}

// incarnateBucket puts the versions of a strong bucket above those of every partition, because with tags a key
// lies in another partition than it did in an earlier bucket of that name. After a restore it also puts them
// above those of the backup (R5).
func (s *State) incarnateBucket(b *Bucket, seed Seed) {
	b.Incarnation = 0
	if b.Mode == Strong {
		b.Incarnation = s.issueIncarnation(seed, b.Restore.Incarnation*uint64(time.Microsecond))
	}
}

// MaxFormerStarts bounds State.FormerStarts. A watch that is away for more restarts is reset.
const MaxFormerStarts = 256

// rememberStart records the nonce of a start that a later one replaces.
func (s *State) rememberStart(nonce uint64) {
	if nonce != 0 && !slices.Contains(s.FormerStarts, nonce) { // a store may reuse one
		s.FormerStarts = newestStarts(s.FormerStarts, []uint64{nonce})
	}
}

// newestStarts returns the last MaxFormerStarts of old followed by added. It does not modify old.
func newestStarts(old, added []uint64) []uint64 {
	if len(added) == 0 {
		return old
	}
	all := slices.Concat(old, added)
	return all[max(0, len(all)-MaxFormerStarts):]
}

// startsNotIn returns the nonces that known lacks, in their order.
func startsNotIn(nonces, known []uint64) (missing []uint64) {
	if slices.Equal(nonces, known) {
		return nil
	}
	for _, nonce := range nonces {
		if !slices.Contains(known, nonce) {
			missing = append(missing, nonce)
		}
	}
	return missing
}

// KnowsStart reports whether a start with this nonce (D6) is part of the cluster's history. It is false for the
// starts that a rollback has undone, and for those that are very old or not registered yet.
func (s *State) KnowsStart(nonce uint64) bool {
	current := slices.ContainsFunc(s.Stores, func(st Store) bool { return st.Nonce == nonce })
	return current || slices.Contains(s.FormerStarts, nonce)
}
