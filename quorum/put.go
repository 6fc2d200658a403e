package quorum

import (
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/protocol"
)

// Put counts the acks of one write (E2, E4). An ack means that the write is synced.
//
// Each owner has a slot. If the owner is unavailable, the slot goes to a fallback, which keeps a hint and
// counts once however many slots it has. Only the slots of full owners count. A building owner is still
// asked and waited for; an owner that is out only gets a hint. A joint place counts as one owner once both
// its stores have acked.
type Put struct {
	policy      Policy
	slots       []putSlot
	spare       []hashring.SID // fallbacks not used yet, nearest first
	used        []hashring.SID // fallbacks in use, shared when no spare is left
	next        int            // round robin over used
	asks        []Ask
	ownersFirst bool // see PreferOwners
	joint       int  // 1 + the index of the slot of policy.Joint.To; 0: none

	// Inline storage for three owners: one allocation instead of five.
	slotBuf [inline]putSlot
	askBuf  [inline]Ask
}

// inline is the number of owners that fit without a further allocation.
const inline = 3

type putSlot struct {
	owner  hashring.SID
	role   hashring.Role
	own    answer
	reason Reason

	fallback       hashring.SID
	fallbackAnswer answer
	fallbackReason Reason

	unhinted bool // Unhinted has returned the owner
}

// NewPut plans a write to the bucket's owners in a partition. roles may be nil if all are full; policy.N
// counts the full ones. fallbacks lists the live fallbacks in clockwise order. Take returns the first
// stores to ask.
func NewPut(policy Policy, owners []hashring.SID, roles []hashring.Role, fallbacks []hashring.SID, reachable func(hashring.SID) bool) *Put {
	return new(Put).Reset(policy, owners, roles, fallbacks, reachable)
}

// Reset is NewPut in the memory of p, which it returns. Earlier results of Take become invalid.
func (p *Put) Reset(
	policy Policy, owners []hashring.SID, roles []hashring.Role, fallbacks []hashring.SID, reachable func(hashring.SID) bool,
) *Put {
	*p = Put{policy: policy, spare: fallbacks}
	p.asks = p.askBuf[:0]
	p.slots = p.slotBuf[:min(len(owners), inline)]
	if len(owners) > inline {
		p.slots = make([]putSlot, len(owners))
	}
	for i, o := range owners {
		s := &p.slots[i]
		s.owner = o
		if roles != nil {
			s.role = roles[i]
		}
		if s.role == hashring.Joining && o == policy.Joint.To {
			p.joint = i + 1
		}
		switch {
		case s.role == hashring.Out:
			s.own, s.reason = failed, ReasonSuspect
		case reachable(o):
			s.own = asked
			p.asks = append(p.asks, Ask{To: o})
		default:
			s.own, s.reason = failed, ReasonUnreachable
		}
	}
	p.assignFallbacks(true) // slots that count choose first
	if roles != nil {
		p.assignFallbacks(false)
	}
	return p
}

// assignFallbacks finds fallbacks for the owners that are unavailable from the start.
func (p *Put) assignFallbacks(full bool) {
	for i := range p.slots {
		if s := &p.slots[i]; s.own == failed && s.full() == full {
			p.assignFallback(s)
		}
	}
}

// full reports whether the slot counts.
func (s *putSlot) full() bool {
	return s.role == hashring.Filled || plant.Is(plant.BuildingCounts) && s.role == hashring.Building
}

// Take returns and clears the list of stores to ask now.
func (p *Put) Take() []Ask {
	a := p.asks
	p.asks = nil // do not reuse the array: the caller may still be iterating over it
	return a
}

// Ack records that from has synced the object: as an owner if target is zero, otherwise as a hint for
// target.
func (p *Put) Ack(from, target hashring.SID) {
	if s := p.slot(from, target); s != nil {
		if plant.Is(plant.AckTwice) && target.IsZero() && s.own == acked {
			p.policy.Need--
		}
		if target.IsZero() {
			s.own = acked
		} else {
			s.fallbackAnswer = acked
		}
	}
}

// Fail records that from did not store the object, and passes its slot to the next fallback.
func (p *Put) Fail(from, target hashring.SID, why Reason) {
	s := p.slot(from, target)
	switch {
	case s == nil:
	case target.IsZero() && s.own == asked:
		s.own, s.reason = failed, why
		if s.fallbackAnswer != asked && s.fallbackAnswer != acked {
			p.assignFallback(s)
		}
	case !target.IsZero() && s.fallbackAnswer == asked:
		s.fallbackAnswer, s.fallbackReason = failed, why
		p.assignFallback(s)
	}
}

// Late asks a fallback in addition to an overdue owner. The owner's ack still counts if it arrives.
func (p *Put) Late(from hashring.SID) {
	if s := p.slot(from, hashring.SID{}); s != nil && s.own == asked && s.fallbackAnswer == idle {
		s.reason = ReasonTimeout
		p.assignFallback(s)
	}
}

// Waiting lists the owners that have been asked and have not answered.
func (p *Put) Waiting() (owners []hashring.SID) {
	for i := range p.slots {
		if p.slots[i].own == asked {
			owners = append(owners, p.slots[i].owner)
		}
	}
	return owners
}

// Unhinted returns the owners that failed and for which no fallback keeps a hint. If over is set, stores
// that have not answered count as failed. Each owner is returned only once.
func (p *Put) Unhinted(over bool) (owners []hashring.SID) {
	for i := range p.slots {
		s := &p.slots[i]
		gone := s.own == failed || over && s.own == asked
		kept := s.fallbackAnswer == acked || !over && s.fallbackAnswer == asked
		if gone && !kept && !s.unhinted {
			s.unhinted = true
			owners = append(owners, s.owner)
		}
	}
	return owners
}

// Done reports whether no request is outstanding.
func (p *Put) Done() bool {
	for i := range p.slots {
		if p.slots[i].own == asked || p.slots[i].fallbackAnswer == asked {
			return false
		}
	}
	return true
}

func (p *Put) slot(from, target hashring.SID) *putSlot {
	isHint := !target.IsZero()
	for i := range p.slots {
		s := &p.slots[i]
		asOwner := !isHint && s.owner == from && s.role != hashring.Out
		asFallback := isHint && s.owner == target && s.fallback == from
		if asOwner || asFallback {
			return s
		}
	}
	return nil
}

// assignFallback gives the slot to the next fallback. If all are in use, one of them keeps a second hint,
// which helps convergence but does not count (F47).
func (p *Put) assignFallback(s *putSlot) {
	switch {
	case len(p.spare) > 0:
		s.fallback, p.spare = p.spare[0], p.spare[1:]
		p.used = append(p.used, s.fallback)
	case s.fallbackAnswer == failed || len(p.used) == 0:
		return // no fallback is left to try
	default:
		s.fallback = p.reuseFallback(s)
	}
	s.fallbackAnswer = asked
	p.asks = append(p.asks, Ask{To: s.fallback, Target: s.owner})
}

// reuseFallback picks a fallback that is already in use. For a slot that counts it prefers one that does
// not count yet. Otherwise it goes round robin.
func (p *Put) reuseFallback(s *putSlot) hashring.SID {
	for _, u := range p.used {
		if s.full() && !slices.ContainsFunc(p.slots, func(t putSlot) bool { return t.full() && t.fallback == u }) {
			return u
		}
	}
	p.next++
	return p.used[(p.next-1)%len(p.used)]
}

// count returns the number of distinct owners and fallbacks whose answers are good.
func (p *Put) count(good answers) (owners, fallbacks int) {
	for i := range p.slots {
		s := &p.slots[i]
		if !s.full() {
			continue
		}
		has, by := p.has(i, good)
		switch {
		case has:
			owners++
		case !by.IsZero() && !p.counted(i, by, good):
			fallbacks++
		}
	}
	return owners, fallbacks
}

// has reports whether the place of slot i has acked, and returns the fallback that acked for it, if any. A
// fallback never completes half of a joint place; it counts as a fallback.
func (p *Put) has(i int, good answers) (has bool, by hashring.SID) {
	s := &p.slots[i]
	has = good.include(s.own)
	if good.include(s.fallbackAnswer) {
		by = s.fallback
	}
	if p.joint == 0 || s.owner != p.policy.Joint.From || plant.Is(plant.JointHalfAcks) {
		return has, by
	}
	to := &p.slots[p.joint-1]
	if by.IsZero() && good.include(to.fallbackAnswer) {
		by = to.fallback
	}
	return has && good.include(to.own), by
}

// counted reports whether a fallback has already been counted for a slot before i.
func (p *Put) counted(i int, by hashring.SID, good answers) bool {
	if plant.Is(plant.StandInTwice) {
		return false
	}
	for j := range p.slots[:i] {
		if !p.slots[j].full() {
			continue
		}
		if has, other := p.has(j, good); !has && other == by {
			return true
		}
	}
	return false
}

// answers is a set.
type answers uint8

const (
	onlyAcked    answers = 1 << acked
	ackedOrAsked answers = 1<<acked | 1<<asked
)

func (set answers) include(a answer) bool { return set&(1<<a) != 0 }

// Verdict returns Won once Need distinct stores have acked, PW of them full owners. Policy has two further conditions.
func (p *Put) Verdict() Verdict {
	owners, fallbacks := p.count(onlyAcked)
	if p.enough(owners, fallbacks, onlyAcked) && !p.awaitsOwners(owners) {
		return Won
	}
	owners, fallbacks = p.count(ackedOrAsked)
	if p.enough(owners, fallbacks, ackedOrAsked) {
		return Pending
	}
	return Lost
}

// PreferOwners sets whether the write waits for owners that can still make its quorum, although fallbacks already do. It
// reports whether that has changed. Owners lie in different zones, while the quickest fallback lies in the coordinator's (Z3).
func (p *Put) PreferOwners(prefer bool) (changed bool) {
	changed = prefer != p.ownersFirst
	p.ownersFirst = prefer
	return changed
}

func (p *Put) awaitsOwners(acked int) bool {
	if !p.ownersFirst || acked >= p.policy.Need {
		return false
	}
	possible, _ := p.count(ackedOrAsked)
	return possible >= p.policy.Need
}

func (p *Put) enough(owners, fallbacks int, good answers) bool {
	if !p.policy.Sloppy && !plant.Is(plant.StrictCountsHints) {
		fallbacks = 0
	}
	if !p.policy.Leaving.IsZero() && owners+fallbacks-p.leaver(good) < min(p.policy.Need, hashring.Majority(p.policy.N-1)) {
		return false
	}
	if p.lacksBuilding(good) {
		return false
	}
	return owners+fallbacks >= p.policy.Need && (owners >= p.policy.PW || plant.Is(plant.PrimaryWritesWaived))
}

// LacksBuilding reports whether the write needs the ack of a building owner, and does not have it.
func (p *Put) LacksBuilding() bool { return p.lacksBuilding(onlyAcked) }

// lacksBuilding reports whether a write to all places lacks a building owner. The destination of a move has a slot
// behind the places, and is not needed: its second pass brings it the write.
func (p *Put) lacksBuilding(good answers) bool {
	for i := range p.policy.AllPlaces {
		if s := &p.slots[i]; s.role == hashring.Building && !good.include(s.own) {
			return !plant.Is(plant.AllWithoutBuilding)
		}
	}
	return false
}

// leaver returns 1 if the leaving owner is among those counted, and otherwise 0.
func (p *Put) leaver(good answers) int {
	for i := range p.slots {
		if s := &p.slots[i]; s.owner == p.policy.Leaving && good.include(s.own) && !plant.Is(plant.LeavingSuffices) {
			return 1
		}
	}
	return 0
}

// Receipt counts the acks so far. In a strict write, fallbacks are listed but not included in Acks.
func (p *Put) Receipt() protocol.Receipt {
	owners, fallbacks := p.count(onlyAcked)
	r := protocol.Receipt{
		N:         p.policy.N,
		Need:      p.policy.Need,
		Acks:      owners,
		Owners:    owners,
		Fallbacks: fallbacks,
		Synced:    owners + fallbacks,
	}
	if p.policy.Sloppy {
		r.Acks += fallbacks
	}
	return r
}

// AppendSynced appends the stores that the receipt counts as synced. A fallback may appear several times, and of a joint
// place only the store that gives it up appears.
func (p *Put) AppendSynced(dst []hashring.SID) []hashring.SID {
	for i := range p.slots {
		switch has, by := p.has(i, onlyAcked); {
		case !p.slots[i].full():
		case has:
			dst = append(dst, p.slots[i].owner)
		case !by.IsZero():
			dst = append(dst, by)
		}
	}
	return dst
}

// Failures lists the owners that have not acked and the fallbacks that failed.
func (p *Put) Failures() (out []Failure) {
	for i := range p.slots {
		s := &p.slots[i]
		switch {
		case s.own == failed:
			out = append(out, Failure{s.owner, s.reason})
		case s.own == asked:
			out = append(out, Failure{s.owner, ReasonTimeout})
		}
		if s.fallbackAnswer == failed {
			out = append(out, Failure{s.fallback, s.fallbackReason})
		}
	}
	return out
}
