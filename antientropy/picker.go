package antientropy

import (
	"slices"

	"github.com/quoratedb/quorate/hashring"
)

// MaxPicked bounds the hints that one sweep drops.
const MaxPicked = 4096

// Hint describes one hint to a Picker.
type Hint struct {
	Bucket hashring.BucketID
	Key    []byte
	Gen    uint64
	Size   uint64
	KeptMS int64 // the wall-clock part of Gen
}

// Picker selects the hints that a sweep drops: the oldest by generation. Hints may be offered in any
// order.
type Picker struct {
	sweep    Sweep
	picked   []Hint // sorted by generation
	bytes    uint64
	oldestMS int64 // of those that stay
	any      bool
}

// NewPicker returns a Picker for s.
func NewPicker(s Sweep) *Picker { return &Picker{sweep: s} }

// Offer considers one hint of the line.
func (p *Picker) Offer(h Hint) {
	if p.sweep.BeforeMS != 0 {
		if h.KeptMS >= p.sweep.BeforeMS || len(p.picked) >= MaxPicked {
			p.stays(h)
			return
		}
		p.insert(h)
		return
	}
	if p.bytes >= p.sweep.Bytes && len(p.picked) > 0 && h.Gen > p.picked[len(p.picked)-1].Gen {
		p.stays(h)
		return
	}
	p.insert(h)
	for n := len(p.picked) - 1; n > 0; n-- { // keep the newest if the rest free enough
		last := p.picked[n]
		if p.bytes-last.Size < p.sweep.Bytes && n < MaxPicked {
			break
		}
		p.picked, p.bytes = p.picked[:n], p.bytes-last.Size
		p.stays(last)
	}
}

func (p *Picker) insert(h Hint) {
	i, _ := slices.BinarySearchFunc(p.picked, h.Gen, func(x Hint, gen uint64) int {
		if x.Gen < gen {
			return -1
		}
		return 1
	})
	p.picked = slices.Insert(p.picked, i, h)
	p.bytes += h.Size
}

func (p *Picker) stays(h Hint) {
	if !p.any || h.KeptMS < p.oldestMS {
		p.any, p.oldestMS = true, h.KeptMS
	}
}

// Picked returns the hints to drop, oldest first, and the time of the oldest remaining hint. The caller
// must drop a hint only if its generation is unchanged.
func (p *Picker) Picked() (drop []Hint, oldestMS int64) { return p.picked, p.oldestMS }
