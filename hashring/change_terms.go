package hashring

import (
	"fmt"
	"slices"
)

// Creating the first strong bucket, a failover, and the activations that follow either one change the
// leadership of hundreds of partitions and nothing else. A change lists such partitions by number under
// their new term, which takes about 5 bytes each instead of 400.

// term is the primary and epoch of a strong partition.
type term struct {
	Primary     SID    `json:"primary"`
	Epoch       uint64 `json:"epoch"`
	Placed      uint64 `json:"placed"`
	Incarnation uint64 `json:"incarnation,omitempty"`
	Boot        uint64 `json:"boot,omitempty"`
	Activated   bool   `json:"activated,omitempty"`
}

// termChange lists partitions that have entered a term and are otherwise unchanged.
type termChange struct {
	term
	At []uint32 `json:"at"`
}

// applyTo returns part in this term. A partition without a configuration gets the usual
// first one.
func (t term) applyTo(part Partition) Partition {
	cfg := StrongConfig{Sets: [][]SID{slices.Clone(part.Replicas)}}
	if part.Strong != nil {
		cfg = *part.Strong
	}
	cfg.Epoch, cfg.Activated = t.Epoch, t.Activated
	cfg.Incarnation, cfg.Boot = t.Incarnation, t.Boot
	part.Primary = t.Primary
	part.Epoch = t.Epoch
	part.Placed = t.Placed
	part.Strong = &cfg
	return part
}

// addTerm lists partition p under its term if was and is differ in nothing else, and reports whether it
// did. index maps each term to its position in c.Terms.
func (c *change) addTerm(index map[term]int, p int, was, is *Partition) bool {
	if is.Strong == nil {
		return false
	}
	t := term{is.Primary, is.Epoch, is.Placed, is.Strong.Incarnation, is.Strong.Boot, is.Strong.Activated}
	if got := t.applyTo(*was); !got.same(is) {
		return false
	}
	if _, ok := index[t]; !ok {
		index[t], c.Terms = len(c.Terms), append(c.Terms, termChange{term: t})
	}
	group := &c.Terms[index[t]]
	group.At = append(group.At, uint32(p))
	return true
}

// takeTerms applies terms in place, so s must not share its partitions.
func (s *State) takeTerms(terms []termChange) error {
	count := 0
	for _, t := range terms {
		for _, p := range t.At {
			count++
			if p >= uint32(len(s.Partitions)) || count > len(s.Partitions) {
				return fmt.Errorf("ring change: %w: term %d refers to partition %d of %d", ErrMalformed, count, p, len(s.Partitions))
			}
			s.Partitions[p] = t.applyTo(s.Partitions[p])
		}
	}
	return nil
}
