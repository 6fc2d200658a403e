package proposals

import (
	"cmp"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

// place returns a proposal's partition and epoch.
func place(pr *step.Proposal) (partition uint32, epoch uint64) {
	switch {
	case pr.Filled != nil:
		return pr.Filled.Partition, pr.Filled.Epoch
	case pr.Place != nil:
		return pr.Place.Partition, pr.Place.Epoch
	}
	return pr.Purge.Partition, pr.Purge.Epoch
}

// batches splits proposals into commands. Each has one kind, lists distinct partitions in ascending order,
// and stays within the size limits. The commands may go in any order, because filling a place makes the
// partition's other proposals stale.
func batches(todo []step.Proposal) (out [][]step.Proposal) {
	todo = slices.Clone(todo)
	slices.SortStableFunc(todo, func(a, b step.Proposal) int {
		pa, _ := place(&a)
		pb, _ := place(&b)
		return cmp.Or(cmp.Compare(kindOf(&a), kindOf(&b)), cmp.Compare(pa, pb))
	})
	for len(todo) > 0 {
		var batch, rest []step.Proposal
		bytes := 0
		for _, pr := range todo {
			if !fits(&pr, batch, bytes) {
				rest = append(rest, pr)
				continue
			}
			batch = append(batch, pr)
			bytes += textBytes(&pr)
		}
		out = append(out, batch)
		todo = rest
	}
	return out
}

// fits reports whether pr may follow the proposals of batch, whose clocks have the given size.
func fits(pr *step.Proposal, batch []step.Proposal, bytes int) bool {
	if len(batch) == 0 {
		return true
	}
	last := &batch[len(batch)-1]
	partition, _ := place(pr)
	lastPartition, _ := place(last)
	hasRoom := len(batch) < maxTogether(pr) && bytes+textBytes(pr) <= proposalBytes
	return hasRoom && kindOf(pr) == kindOf(last) && partition != lastPartition
}

func kindOf(pr *step.Proposal) int {
	switch {
	case pr.Filled != nil:
		return 0
	case pr.Place != nil:
		return 1
	}
	return 2
}

// maxTogether returns how many proposals of this kind fit in one command.
func maxTogether(pr *step.Proposal) int {
	if pr.Place != nil {
		return hashring.MaxMoved
	}
	return hashring.MaxPlaces
}

// textBytes estimates the base64 size of a proposal's clock.
func textBytes(pr *step.Proposal) int {
	if pr.Purge == nil {
		return 0
	}
	return (pr.Purge.Clock.Bytes() + 2) / 3 * 4
}

func command(batch []step.Proposal) hashring.Command {
	if batch[0].Filled != nil {
		c := &hashring.FilledPlaces{}
		for _, pr := range batch {
			c.Places = append(c.Places, *pr.Filled)
		}
		return hashring.Command{Kind: hashring.KindFilled, Filled: c}
	}
	if batch[0].Place != nil {
		c := &hashring.Places{}
		for _, pr := range batch {
			c.Changes = append(c.Changes, *pr.Place)
		}
		return hashring.Command{Kind: hashring.KindPlaces, Places: c}
	}
	c := &hashring.PurgeRounds{}
	for _, pr := range batch {
		c.Rounds = append(c.Rounds, *pr.Purge)
	}
	return hashring.Command{Kind: hashring.KindPurge, Purge: c}
}
