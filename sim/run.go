package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
	"github.com/quoratedb/quorate/sim/check"
)

const (
	// settleBound is how long a healed cluster may take to settle.
	settleBound = 5 * time.Minute
	// purgeGrace is how long it may go on after purging has last shrunk it. If the clocks were set back, values fall due
	// one by one for longer than settleBound.
	purgeGrace = time.Minute
	// readBound is how long the final reads may take.
	readBound = time.Minute
	// quietFor is longer than any request stays active after its reply.
	quietFor = 10 * time.Second
)

// Run simulates one seed. Any error is a *UsageError; failures during the run are in the Result.
func Run(o Options) (Result, error) {
	if err := o.fill(); err != nil {
		return Result{}, err
	}
	began := time.Now()
	w := newWorld(o, draw(&o))
	w.guard("the simulator", w.play)
	r := w.result()
	r.WallSeconds = time.Since(began).Seconds()
	return r, nil
}

func (w *World) play() {
	for _, n := range w.nodes {
		n.start()
	}
	w.load.start(w)
	w.nemesis.plan(w)
	w.runUntil(w.opt.Duration, nil)
	if w.failed() {
		return
	}
	w.heal()
	w.load.stopped = true
	w.settle()
	if w.failed() {
		return
	}
	if !converges {
		w.readAll(2)
	}
	if w.failed() {
		return
	}
	w.runUntil(w.now+quietFor, nil)
	w.settle() // something may have expired meanwhile
	w.verify()
	if !w.failed() {
		w.readAll(1)
		w.readStrong()
	}
}

func (w *World) failed() bool { return len(w.violations) > 0 }

// settle runs until nothing is pending, for at most settleBound, or while the number of records falls to new lows.
func (w *World) settle() {
	began := w.now
	fewest := w.storedRecords()
	for end := w.now + settleBound; !w.failed(); {
		w.auth.finishPlans()
		w.runUntil(w.now+time.Second, nil)
		pending := w.pending()
		if pending == "" {
			return
		}
		if records := w.storedRecords(); records < fewest {
			fewest = records
			end = max(end, w.now+purgeGrace)
		}
		if w.now >= end {
			w.violate(Violation{
				Check:  "liveness",
				Kind:   "STUCK",
				Detail: fmt.Sprintf("still pending %v after healing: %s", w.now-began, pending),
			})
			return
		}
	}
}

// storedRecords counts the records of eventual buckets on all nodes.
func (w *World) storedRecords() (records int) {
	for _, n := range w.nodes {
		for p := range n.eng.parts {
			records += len(n.eng.parts[p].records)
		}
	}
	return records
}

// readAll reads every key from all its owners: everything must be readable.
func (w *World) readAll(times int) {
	ring := w.auth.ringAt(w.auth.state.Version)
	var serving []*node
	for _, n := range w.nodes {
		if n.up {
			serving = append(serving, n)
		}
	}
	if len(serving) == 0 {
		w.violate(Violation{Check: "liveness", Kind: "UNREADABLE", Detail: "no node is up after healing"})
		return
	}
	reader := &client{id: len(w.load.clients), tokens: map[*keyTruth]*token{}}
	for range times {
		left := slices.Clone(w.truth.order)
		for end := w.now + readBound; len(left) > 0 && !w.failed(); {
			var again []*keyTruth
			var calls []*call
			for _, kt := range left[:min(len(left), 200)] {
				b, ok := ring.BucketByID(kt.bucket)
				if !ok {
					continue
				}
				n := serving[w.load.rand.IntN(len(serving))]
				calls = append(calls, w.load.ask(w, n, reader, &step.Request{
					Request: protocol.Request{
						Op:     protocol.OpGet,
						Bucket: b.Name,
						Key:    []byte(kt.key),
						R:      protocol.All,
					},
				}, nil))
			}
			w.runUntil(w.now+5*time.Second, func() bool { return !slices.ContainsFunc(calls, func(c *call) bool { return !c.done }) })
			for _, c := range calls {
				if c.reply == nil || c.reply.Code != protocol.OK && c.reply.Code != protocol.KeyNotFound {
					again = append(again, c.key)
				}
			}
			if len(again) > 0 { // back off, since the reads may have failed immediately
				w.runUntil(w.now+time.Second, nil)
			}
			left = append(again, left[min(len(left), 200):]...)
			if w.now >= end && len(left) > 0 {
				w.violate(w.truth.wrong(left[0], "liveness", "UNREADABLE", "%d keys cannot be read from all owners %v after healing",
					len(left), readBound))
			}
		}
	}
}

// verify checks the final state against the ground truth and the history.
func (w *World) verify() {
	if p := w.pending(); p != "" {
		w.violate(Violation{Check: "liveness", Kind: "NOT_AT_REST", Detail: "still pending: " + p})
	}
	ring := w.auth.ringAt(w.auth.state.Version)
	left := map[check.KeyRef]*version.Object{}
	for _, kt := range w.truth.order {
		if o, ok := w.truth.converged(kt, ring); ok {
			left[check.KeyRef{Bucket: kt.name, Key: kt.key}] = o
			w.truth.account(kt, o, "final")
		}
		if len(w.violations) >= maxViolations {
			return
		}
	}
	for _, n := range w.nodes {
		for _, s := range n.shards {
			st := s.core.Stats()
			w.probe.n[pReadRepair] += st.ReadRepairs
			w.probe.n[pSharedRead] += st.Hot.Relieved[step.ReliefSharedReads]
			w.probe.n[pHotReplica] += st.Hot.Relieved[step.ReliefReplicaReads]
			w.watch(s)
		}
		if err := n.eng.recount(); err != nil {
			w.violate(Violation{Check: "counters", Kind: "D5", Detail: n.name + " has wrong counters: " + err.Error()})
		}
	}
	w.verifyStrong()
	w.counters.verify(w)
	w.verifyWatchers()
	if !w.failed() {
		w.checkHistory(left)
	}
}

func (w *World) result() Result {
	r := Result{
		Seed:           w.opt.Seed,
		TraceHash:      fmt.Sprintf("%016x", w.trace),
		VirtualSeconds: w.now.Seconds(),
		Operations:     w.load.made,
		Faults:         w.nemesis.begun,
		Violations:     w.violations,
		Options:        w.draw,
		Outcomes:       w.load.counts,
		Probes:         map[string]uint64{},
	}
	if r.Violations == nil {
		r.Violations = []Violation{}
	}
	for _, f := range w.nemesis.faults {
		if !w.opt.HasKeep || slices.Contains(w.opt.Keep, f.ID) {
			r.FaultList = append(r.FaultList, *f)
		}
	}
	for p, name := range probeNames {
		if w.probe.n[p] > 0 {
			r.Probes[name] = w.probe.n[p]
		}
	}
	r.ScenariosReached = w.probe.reached()
	if w.opt.KeepHistory {
		r.History = w.load.history
	}
	if !r.OK() {
		r.Replay = w.opt.command()
	}
	return r
}

// command returns the command line that replays the run.
func (o *Options) command() string {
	s := fmt.Sprintf("quorate sim --seed %d --nodes %d --duration %v", o.Seed, o.Nodes, o.Duration)
	if o.Workloads != nil {
		s += " --workload " + strings.Join(o.Workloads, ",")
	}
	if o.Faults != nil {
		s += " --faults " + strings.Join(o.Faults, ",")
	}
	if o.HasKeep {
		ids := make([]string, len(o.Keep))
		for i, k := range o.Keep {
			ids[i] = fmt.Sprint(k)
		}
		s += " --keep " + strings.Join(ids, ",")
		if len(ids) == 0 {
			s += none
		}
	}
	if o.MaxOps > 0 {
		s += fmt.Sprintf(" --max-ops %d", o.MaxOps)
	}
	return s
}
