package kernel

import (
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

// A call of a backup or restore has a deadline, but the work as a whole must have none. So each call does as much as
// the pace allows in a moment, and the caller goes on from there.
const (
	allowancesPerSecond = 8
	allowanceMin        = 128 << 10
	allowanceMax        = 1 << 20 // it also bounds the time for which the shard serves no client
	// A call that has waited for allowanceWait gets allowanceLate for free, so it progresses however busy the pacer is.
	allowanceWait = 500 * time.Millisecond
	allowanceLate = 4 << 10
)

// Allowance is the work that one call of a backup or restore may do now.
type Allowance struct {
	Bytes int // as the pacer counts them; the first row is always allowed

	pacer *Pacer // nil if the work is free
	paid  int
}

// Spent tells the pacer what the work has cost.
func (a Allowance) Spent(bytes int) {
	if a.pacer != nil {
		a.pacer.Charge(antientropy.ClassBackup, int64(bytes-a.paid))
	}
}

// Allow calls do when the pacer has granted the estimated bytes, or as many of them as one call may spend, and at the
// latest after half a second.
func (k *Kernel) Allow(estimate int, do func(Allowance)) {
	most := int(min(max(k.Pacer.Rate()/allowancesPerSecond, allowanceMin), allowanceMax))
	granted := Allowance{Bytes: most, pacer: &k.Pacer, paid: min(estimate, most)}
	w := &allowanceOp{k: k, do: do}
	w.id = k.Ops.Add(w)
	k.SetTimer(k.Mono()+allowanceWait, w.id, TimerDeadline)
	w.ticket = k.Pacer.tickets + 1
	k.Pacer.Pay(antientropy.ClassBackup, int64(granted.paid), func() { w.run(granted) })
}

// allowanceOp waits for the pacer.
type allowanceOp struct {
	k      *Kernel
	id     uint64
	ticket uint64
	do     func(Allowance)
}

func (w *allowanceOp) run(a Allowance) {
	w.k.Ops.Remove(w.id)
	w.do(a)
}

func (w *allowanceOp) OnTimer(TimerKind) {
	w.k.Pacer.rate.Cancel(antientropy.ClassBackup, w.ticket)
	delete(w.k.Pacer.waiting, w.ticket)
	w.run(Allowance{Bytes: allowanceLate})
}

func (w *allowanceOp) Activity() string { return "calls of backups that wait for the pacer" }

func (w *allowanceOp) OnMessage(step.Message) {}
func (w *allowanceOp) OnDurable()             {}
func (w *allowanceOp) OnDown(hashring.SID)    {}
