package sim

import (
	"time"

	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

var theBank = []byte("{T}0")

func account(i int) []byte { return accountOf(theBank, i) }

// batch begins an atomic batch.
func (s *script) batch(n *node, id strong.RequestID, steps ...step.Request) *call {
	return s.ask(n, protocol.OpAtomic, strongBucket, "", keyed(id), func(r *step.Request) { r.Atomic(steps) })
}

// pay returns the steps of a transfer between two accounts, as the script's client saw them last.
func (s *script) pay(from, to int, amount int64) []step.Request {
	return []step.Request{s.client.adjust(account(from), -amount), s.client.adjust(account(to), amount)}
}

// balances expects the accounts to begin with want.
func (s *script) balances(n *node, want ...int64) {
	r := s.wait(s.batch(n, strong.RequestID{}, audit(theBank)...))
	for i := range want {
		if r == nil || r.Code != protocol.OK || balanceOf(r.Strong.Values[i]) != want[i] {
			s.fail("account %d does not hold %d: %+v", i, want[i], r)
			return
		}
	}
}

var atomicScenarios = []scenario{
	{
		name:  "two transfers into one account",
		about: "the second is refused as a whole, although the first is not committed yet",
		draw:  strongly,
		bugs:  []plant.Bug{plant.AtomicChecksFirst, plant.AtomicHalfPending},
		steps: func(s *script) {
			s.served()
			s.hang(100*time.Millisecond, s.follow()...)
			one, two := s.batch(s.lead(), s.key(), s.pay(0, 1, 5)...), s.batch(s.lead(), s.key(), s.pay(2, 1, 3)...)
			s.expect(s.wait(one), "applied")
			s.expect(s.wait(two), "precondition_failed not_applied")
			if s.wrong == "" && two.reply.Strong.Count != 1 {
				s.fail("step %d is blamed", two.reply.Strong.Count)
			}
			s.balances(s.away(), -5, 5, 0)
		},
	},
	{
		name:  "a batch with gets is repeated",
		about: "the next primary returns what it read if that is unchanged, and never a later value",
		draw:  strongly,
		steps: func(s *script) {
			s.served()
			s.expect(s.wait(s.batch(s.away(), s.key(), s.pay(2, 3, 7)...)), "applied")
			id, steps := s.key(), append(s.pay(0, 1, 5), audit(theBank)[2:]...)
			s.expect(s.wait(s.batch(s.away(), id, steps...)), "applied")
			s.expect(s.wait(s.batch(s.away(), s.key(), s.pay(3, 0, 1)...)), "applied")
			s.moved(s.follow()[0])
			r := s.wait(s.batch(s.away(), id, steps...))
			s.expect(r, "applied")
			if s.wrong == "" && (!r.Strong.Again || balanceOf(r.Strong.Values[2]) != -7 || r.Strong.Values[3] != nil) {
				s.fail("the retry returns %+v", r.Strong)
			}
			s.balances(s.away(), -4, 5, -7, 6)
		},
	},
	{name: "batches reach a store by a snapshot", about: "its values and their sum are right, although transfers go on meanwhile",
		draw: func(d *Draw) { bySnapshots(d); d.Strong.LogEntries, d.BatchRows = 12, 1 }, steps: func(s *script) {
			s.served()
			late := s.follow()[0]
			s.cutOff(late)
			for i := range 90 {
				if i == 60 {
					s.rejoin(late)
				}
				s.expect(s.wait(s.batch(s.lead(), s.key(), s.pay(i%3, i%3+1, int64(1+i%2))...)), "applied")
			}
			s.run(5 * time.Second)
			s.met(pSnapshot)
		}},
}
