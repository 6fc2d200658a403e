package hashring

import (
	"fmt"
	"slices"
)

// The first strong bucket, a failover and the activations after both change hundreds of
// partitions, but only in who leads them. A change lists such partitions by number under
// their new term, which takes about 5 bytes each instead of 400.

// term is who leads a strong partition in which epoch.
type term struct {
	Primary   SID    `json:"primary"`
	Epoch     uint64 `json:"epoch"`
	Placed    uint64 `json:"placed"`
	Activated bool   `json:"activated,omitempty"`
}

// termChange lists partitions that have entered a term and are otherwise unchanged.
type termChange struct {
	term
	At []uint32 `json:"at"`
}

// applyTo returns part in this term. A partition without a configuration gets the usual
// first one.
func (t term) applyTo(part Partition) Partition {
	cfg := StrongConfig{Incarnation: 1, Sets: [][]SID{slices.Clone(part.Replicas)}}
	if part.Strong != nil {
		cfg = *part.Strong
	}
	cfg.Epoch, cfg.Activated = t.Epoch, t.Activated
	part.Primary, part.Epoch, part.Placed, part.Strong = t.Primary, t.Epoch, t.Placed, &cfg
	return part
}

// addTerm lists partition p under its term, if the term is all that turns was into is.
// index has the position of each term in c.Terms.
func (c *change) addTerm(index map[term]int, p int, was, is *Partition) bool {
	if is.Strong == nil {
		return false
	}
	t := term{is.Primary, is.Epoch, is.Placed, is.Strong.Activated}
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

// takeTerms works on s's own list of partitions.
func (s *State) takeTerms(terms []termChange) error {
	count := 0
	for _, t := range terms {
		for _, p := range t.At {
			if count++; p >= uint32(len(s.Partitions)) || count > len(s.Partitions) {
				return fmt.Errorf("ring change: %w: term %d is of partition %d of %d", ErrMalformed, count, p, len(s.Partitions))
			}
			s.Partitions[p] = t.applyTo(s.Partitions[p])
		}
	}
	return nil
}
