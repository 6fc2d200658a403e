package antientropy

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
)

func pairsOf(partitions, peers int) (out []Pair) {
	for p := range partitions {
		for n := range peers {
			out = append(out, Pair{uint32(p), 3, sid(2 + n)})
		}
	}
	return out
}

var done = Result{Complete: true}

// Priority order: wanted exchanges, endangered partitions, returned peers, then the longest wait.
func TestScheduleOrder(t *testing.T) {
	s := NewSchedule(sid(1))
	s.Set(0, pairsOf(6, 2))
	now := 20 * time.Second
	for _, p := range pairsOf(6, 2) { // all have been compared, p5 earliest
		if p.Partition != 5 {
			s.find(p).since = 10 * time.Second
		}
	}
	for _, p := range s.pairs {
		p.returned = false
	}
	s.Want(now, Pair{3, 3, sid(3)})
	s.Endangered(4, 1)
	s.Endangered(2, 1)
	s.Reachable(now, sid(3), false)
	s.Reachable(now, sid(3), true)
	s.find(Pair{2, 3, sid(3)}).returned = false
	want := []Pair{{3, 3, sid(3)}, {4, 3, sid(3)}, {0, 3, sid(3)}, {5, 3, sid(3)}, {1, 3, sid(3)}, {2, 3, sid(2)}}
	// p5 waits longer than p0 and p1; peer 3 is back everywhere but in p2.
	want[2] = Pair{5, 3, sid(3)}
	want[3] = Pair{0, 3, sid(3)}
	want[4] = Pair{1, 3, sid(3)}
	want[5] = Pair{2, 3, sid(2)}
	var got []Pair
	for {
		d, ok := s.Next(now)
		if !ok {
			break
		}
		got = append(got, d.Pair)
		if d.Thorough != (d.Pair == want[0]) {
			t.Errorf("got %+v; the exchange of %v must be thorough, and no other", d, want[0])
		}
	}
	if len(got) != 6 || got[0] != want[0] || got[1] != want[1] {
		t.Fatalf("%v, want %v", got, want)
	}
	rank := map[Pair]int{}
	for i, p := range got {
		rank[p] = i
	}
	if rank[Pair{5, 3, sid(3)}] > rank[Pair{0, 3, sid(3)}] {
		t.Errorf("%v: p5 waited longest", got)
	}
}

// A partition has one exchange at a time, a peer a few, the shard a few more.
func TestScheduleBounds(t *testing.T) {
	s := NewSchedule(sid(1))
	s.Set(0, pairsOf(100, 3))
	perPeer, perPartition := map[hashring.SID]int{}, map[uint32]int{}
	n := 0
	for {
		d, ok := s.Next(time.Minute)
		if !ok {
			break
		}
		n++
		perPeer[d.Peer]++
		perPartition[d.Partition]++
		if perPeer[d.Peer] > maxPerPeer || perPartition[d.Partition] > 1 {
			t.Fatalf("want at most %d exchanges per peer and 1 per partition; got %v and %v", maxPerPeer, perPeer, perPartition)
		}
	}
	if n != MaxLeading {
		t.Errorf("%d are led", n)
	}
	for p := range uint32(MaxServing + 5) {
		why, _ := s.Admit(time.Minute, Pair{50 + p, 3, sid(2)})
		if want := p >= MaxServing; (why == ReasonBusy) != want {
			t.Errorf("serving %d more: %v", p, why)
		}
	}
	if why, _ := s.Admit(time.Minute+servedFor, Pair{90, 3, sid(2)}); why != ReasonNone {
		t.Errorf("after the others have gone silent: %v", why)
	}
}

// No pair starves, even if others are always urgent, endangered or incomplete, and peers fail.
func TestScheduleIsFair(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 3))
	s := NewSchedule(sid(1))
	pairs := pairsOf(40, 2)
	s.Set(0, pairs)
	type running struct {
		Pair
		until Duration
	}
	var run []running
	began := map[Pair]Duration{}
	var worst Duration
	for now := Duration(0); now < 4*time.Hour; now += time.Second {
		for i := uint32(0); i < 20; i++ { // half of the partitions always shout
			s.Endangered(i, 3)
			s.Want(now, Pair{i, 3, sid(2)})
		}
		for i := 0; i < len(run); i++ {
			if run[i].until > now {
				continue
			}
			r := Result{Complete: true}
			if run[i].Partition < 20 {
				r = Result{Moving: 1}
			}
			if rng.IntN(10) == 0 {
				r = Result{Reason: ReasonTimeout}
			}
			s.End(now, run[i].Pair, r)
			run = append(run[:i], run[i+1:]...)
			i--
		}
		for len(run) < 2 {
			d, ok := s.Next(now)
			if !ok {
				break
			}
			worst = max(worst, now-began[d.Pair])
			began[d.Pair] = now
			run = append(run, running{d.Pair, now + 5*time.Second})
		}
	}
	for _, p := range pairs {
		worst = max(worst, 4*time.Hour-began[p])
	}
	t.Logf("the longest wait was %v", worst)
	if worst > MaxWeight+10*time.Minute {
		t.Errorf("a pair waited %v", worst)
	}
}

// Equal pairs wait, incomplete ones are retried soon, failing ones back off, and a peer that returns is
// compared at once.
func TestSchedulePaces(t *testing.T) {
	pair := Pair{0, 3, sid(2)}
	s := NewSchedule(sid(1))
	s.Set(0, []Pair{pair})
	now := Duration(0)
	rest := func(r Result) Duration {
		if _, ok := s.Next(now); !ok {
			t.Fatalf("not due at %v", now)
		}
		s.End(now, pair, r)
		if _, ok := s.Next(now); ok {
			t.Fatalf("due at once after %+v", r)
		}
		at := s.Wake(now)
		if _, ok := s.Next(at - 1); ok {
			t.Fatalf("due before %v", at)
		}
		d := at - now
		now = at
		return d
	}
	if d := rest(done); d != idleFor {
		t.Errorf("the pair rests for %v, want %v", d, idleFor)
	}
	if d := rest(Result{Moving: 1}); d != againAfter {
		t.Errorf("again after %v", d)
	}
	for i, want := range []Duration{1, 2, 4, 8, 16, 32, 60, 60} {
		if d := rest(Result{Reason: ReasonTimeout, Resume: 7}); d != want*time.Second {
			t.Errorf("failure %d: again after %v", i, d)
		}
	}
	if d, _ := s.Next(now); d.Resume != 7 {
		t.Errorf("resumes at %d", d.Resume)
	}
	s.End(now, pair, Result{Reason: ReasonTimeout})
	s.Reachable(now, sid(2), false)
	if _, ok := s.Next(now + time.Hour); ok {
		t.Error("a peer that is down is compared")
	}
	s.Reachable(now, sid(2), true)
	if _, ok := s.Next(now); !ok {
		t.Error("a peer that is back must wait")
	}
}

// A ticket is met only by a complete exchange that began after it was issued.
func TestWantIsMetByWhatBeginsAfter(t *testing.T) {
	pair := Pair{0, 3, sid(2)}
	s := NewSchedule(sid(1))
	s.Set(0, []Pair{pair})
	s.Next(0)
	ticket, ok := s.Want(time.Second, pair)
	s.End(2*time.Second, pair, done)
	if !ok || s.Met(pair, ticket) {
		t.Fatal("met by an exchange that began before")
	}
	d, ok := s.Next(3 * time.Second)
	if !ok || !d.Thorough {
		t.Fatalf("Next = %+v, %v; want a thorough exchange", d, ok)
	}
	s.End(4*time.Second, pair, Result{Moving: 1})
	if s.Met(pair, ticket) {
		t.Fatal("met by an exchange that left something")
	}
	s.Next(time.Minute)
	s.End(time.Minute, pair, Result{Reason: ReasonTimeout})
	if s.Met(pair, ticket) {
		t.Fatal("met by one that failed")
	}
	s.Next(2 * time.Minute)
	s.End(2*time.Minute, pair, done)
	if !s.Met(pair, ticket) {
		t.Fatal("not met")
	}
	if !s.Stands(pair, ticket) || s.Stands(pair, ticket+1) {
		t.Error("a ticket does not stand while its pair does")
	}
	if d, _ := s.Next(3 * time.Minute); d.Thorough {
		t.Error("still thorough")
	}
	if _, ok := s.Want(0, Pair{9, 3, sid(2)}); ok {
		t.Error("a wish for a pair that is none")
	}
}

// When both ends lead, the lesser sid's exchange goes on; with a third one the
// partition is busy. Requests of an exchange that was not admitted belong to none.
func TestAdmit(t *testing.T) {
	for _, c := range []struct {
		self, peer, running int // running: with whom this store leads one, 0: none
		why                 Reason
		yield               bool
	}{
		{1, 2, 0, ReasonNone, false},
		{1, 2, 2, ReasonBusy, false},
		{3, 2, 2, ReasonNone, true},
		{3, 2, 1, ReasonBusy, false},
		{1, 2, 3, ReasonBusy, false},
	} {
		s := NewSchedule(sid(c.self))
		pair := Pair{0, 3, sid(c.peer)}
		if c.running != 0 {
			s.Set(0, []Pair{{0, 3, sid(c.running)}})
			s.Next(0)
		}
		if why, yield := s.Admit(0, pair); why != c.why || yield != c.yield {
			t.Errorf("case %+v: Admit = %v, %v; want %v, %v", c, why, yield, c.why, c.yield)
		} else if s.Serves(0, pair) != (why == ReasonNone) {
			t.Errorf("case %+v: Serves = %v, want true exactly if the exchange was admitted", c, s.Serves(0, pair))
		}
	}
	s := NewSchedule(sid(1))
	s.Set(0, pairsOf(1, 2))
	s.Admit(0, Pair{0, 3, sid(2)})
	if why, _ := s.Admit(0, Pair{0, 3, sid(3)}); why != ReasonBusy {
		t.Errorf("a third exchange got reason %v, want busy", why)
	}
	if _, ok := s.Next(0); ok {
		t.Error("a served partition is led beside")
	}
	s.Served(Pair{0, 3, sid(3)})
	if why, _ := s.Admit(0, Pair{0, 3, sid(3)}); why != ReasonBusy {
		t.Errorf("ended by another: %v", why)
	}
	s.Served(Pair{0, 3, sid(2)})
	if why, _ := s.Admit(0, Pair{0, 3, sid(3)}); why != ReasonNone {
		t.Errorf("after the end: %v", why)
	}
}

// Debt reports the known differences and the time since all peers were in sync.
func TestDebt(t *testing.T) {
	s := NewSchedule(sid(1))
	s.Set(0, pairsOf(2, 2))
	end := func(at Duration, p int, peer int, r Result) {
		pair := Pair{uint32(p), 3, sid(peer)}
		s.find(pair).running, s.find(pair).began = true, at
		s.running = append(s.running, s.find(pair))
		s.End(at+time.Second, pair, r)
	}
	end(10*time.Second, 0, 2, done)
	end(20*time.Second, 0, 3, done)
	end(10*time.Second, 1, 2, done)
	end(20*time.Second, 1, 3, Result{Moving: 5, Damaged: 2})
	s.Want(0, Pair{1, 3, sid(2)})
	s.Next(25 * time.Second)
	got := s.Debts(30 * time.Second)
	if len(got) != 2 || got[0] != (Debt{Partition: 0, Behind: 20 * time.Second}) ||
		got[1] != (Debt{Partition: 1, Keys: 7, Behind: 30 * time.Second, Never: true, Running: true, Dirty: true}) {
		t.Errorf("got debts %+v; want p0 20 s behind, and p1 30 s behind with 7 keys, never synced, running and dirty", got)
	}
	s.Progress(Pair{1, 3, sid(2)}, 900, Result{})
	if got := s.Debts(0); got[1].Keys != 900 {
		t.Errorf("got debts %+v, want 900 keys in partition 1", got)
	}
	s.Set(0, pairsOf(1, 2))
	if got := s.Debts(0); len(got) != 1 || len(s.running) != 0 {
		t.Errorf("got debts %+v and %d running exchanges, want one debt and none running", got, len(s.running))
	}
}

// A leading peer that fails blocks the partition's other exchanges only until the failure is detected.
func TestASilentLeaderHoldsUpNobody(t *testing.T) {
	s := NewSchedule(sid(1))
	s.Set(0, []Pair{{0, 3, sid(2)}, {0, 3, sid(3)}})
	admit := func(now Duration) {
		if why, _ := s.Admit(now, Pair{0, 3, sid(2)}); why != ReasonNone {
			t.Fatalf("the exchange was refused with reason %v, want it admitted", why)
		}
		if d, ok := s.Next(now); ok {
			t.Fatalf("%+v beside it", d)
		}
	}
	admit(time.Minute)
	s.Reachable(time.Minute, sid(2), false)
	if d, ok := s.Next(time.Minute); !ok || d.Peer != sid(3) {
		t.Errorf("after it has gone: %+v %v", d, ok)
	}
	s.End(time.Minute, Pair{0, 3, sid(3)}, done)
	s.Reachable(time.Minute, sid(2), true)
	admit(2 * time.Minute)
	if _, ok := s.Next(2*time.Minute + answerWithin); ok {
		t.Error("a question that was lost would come again")
	}
	if _, ok := s.Next(2*time.Minute + servedFor); !ok {
		t.Error("it is waited for")
	}
}

func TestScheduleSkipsOnlyRoutineTurns(t *testing.T) {
	pair := Pair{N: 3, Peer: hashring.SID{2}}
	equal := Result{Complete: true}
	for name, c := range map[string]struct {
		last     Result
		wanted   bool
		returned bool
		skip     bool
	}{
		"equal":              {last: equal, skip: true},
		"differences remain": {last: Result{Moving: 1}},
		"the peer was busy":  {last: Result{Reason: ReasonBusy}},
		"cut off":            {last: Result{Reason: ReasonStopped}},
		"wanted":             {last: equal, wanted: true},
		"the peer is back":   {last: equal, returned: true},
	} {
		s, now := NewSchedule(hashring.SID{1}), Duration(0)
		s.Set(now, []Pair{pair})
		skips := func(every int) bool {
			now += idleFor
			if _, ok := s.Next(now); !ok {
				t.Fatalf("%s: not due at %v", name, now)
			}
			return s.SkipRoutine(now, pair, every)
		}
		if skips(4) {
			t.Fatal("the first exchange was skipped")
		}
		s.End(now, pair, equal)
		skips(1)
		s.End(now, pair, c.last)
		if c.wanted {
			s.Want(now, pair)
		}
		s.Reachable(now, pair.Peer, !c.returned)
		s.Reachable(now, pair.Peer, true)
		if got := skips(4); got != c.skip {
			t.Errorf("%s: skipped is %t", name, got)
		}
	}
}

// An exchange that keeps failing at the same point makes no progress.
func TestWorkCountsWhatIsNew(t *testing.T) {
	var w work
	for _, c := range []struct {
		result Result
		want   uint64
	}{
		{Result{Compared: 100, Sent: 3, Reason: ReasonTimeout}, 103},
		{Result{Compared: 100, Reason: ReasonTimeout}, 103},
		{Result{Compared: 50, Received: 2, Reason: ReasonTimeout}, 105},
		{Result{Compared: 120, Complete: true}, 125},
		{Result{Compared: 10, Complete: true}, 135},
	} {
		w.end(&c.result)
		if got := w.total(); got != c.want {
			t.Errorf("after %+v: got %d, want %d", c.result, got, c.want)
		}
	}
}
