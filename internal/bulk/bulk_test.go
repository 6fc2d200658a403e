package bulk

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"
)

const (
	tick      = 10 * time.Millisecond
	batchRows = 4
)

// link runs a stream of the numbers below total. A position is the next number, in decimal.
type link struct {
	cfg      Config[[]int]
	total    int
	delay    func() time.Duration // of a message; negative: it is lost
	storeFor time.Duration        // how long the receiver needs for a batch
	rowBytes int

	now       time.Duration
	sender    *Sender[[]int]
	receiver  *Receiver[[]int]
	travels   map[time.Duration][]*Message[[]int]
	storing   *Batch[[]int]
	storedAt  time.Duration
	kept      []int
	position  []byte
	dataSends int
}

func newLink(total int, oneWay time.Duration) *link {
	l := &link{
		cfg:     Config[[]int]{Limits: DefaultLimits, Sum: sumOf},
		total:   total,
		delay:   func() time.Duration { return oneWay },
		travels: map[time.Duration][]*Message[[]int]{},
	}
	l.sender = NewSender(l.cfg, 1, 0)
	return l
}

func sumOf(rows []int) (sum uint64) {
	for _, n := range rows {
		sum += uint64(n) + 1
	}
	return sum
}

func (l *link) send(m *Message[[]int]) {
	if m.Kind == Data {
		l.dataSends++
	}
	if d := l.delay(); d >= 0 {
		at := l.now + max(d.Round(tick), tick)
		l.travels[at] = append(l.travels[at], m)
	}
}

func (l *link) deliver(m *Message[[]int]) {
	switch {
	case m.Kind.ToSender():
		l.sender.Receive(l.now, m)
	case l.receiver != nil && l.receiver.Stream() == m.Stream:
		l.receiver.Receive(l.now, m)
	case m.Kind == Open:
		l.receiver = NewReceiver(l.cfg, m, l.position, l.now)
		l.storing = nil
	default:
		l.send(Refusal(m))
	}
}

func (l *link) read(after []byte) Batch[[]int] {
	from, _ := strconv.Atoi(string(after))
	to := min(from+batchRows, l.total)
	b := Batch[[]int]{Next: []byte(strconv.Itoa(to)), Last: to == l.total, Bytes: (to - from) * l.rowBytes}
	for n := from; n < to; n++ {
		b.Rows = append(b.Rows, n)
	}
	return b
}

func (l *link) stepSender() {
	for after, ok := l.sender.NextRead(); ok; after, ok = l.sender.NextRead() {
		l.sender.Add(l.now, l.read(after))
	}
	out, _ := l.sender.Poll(l.now)
	for _, m := range out {
		l.send(m)
	}
}

func (l *link) stepReceiver() {
	if l.storing != nil && l.now >= l.storedAt {
		l.kept = append(l.kept, l.storing.Rows...)
		l.position = l.storing.Next
		l.storing = nil
		l.receiver.Stored()
	}
	if l.storing == nil {
		if b, ok := l.receiver.Next(); ok {
			l.storing = &b
			l.storedAt = l.now + l.storeFor
		}
	}
	if ack := l.receiver.Poll(); ack != nil {
		l.send(ack)
	}
}

// run steps both ends until the stream has ended, or for at most d.
func (l *link) run(d time.Duration) {
	for end := l.now + d; l.now < end && !l.sender.Done() && l.sender.Err() == nil; l.now += tick {
		for _, m := range l.travels[l.now] {
			l.deliver(m)
		}
		delete(l.travels, l.now)
		l.stepSender()
		if l.receiver != nil {
			l.stepReceiver()
		}
	}
}

func (l *link) expectAll(t *testing.T) {
	t.Helper()
	if !l.sender.Done() {
		t.Fatalf("not done after %v, with %d rows kept: %v", l.now, len(l.kept), l.sender.Err())
	}
	want := make([]int, l.total)
	for i := range want {
		want[i] = i
	}
	if !slices.Equal(l.kept, want) {
		t.Fatalf("got rows %v, want each of %d once and in order", l.kept, l.total)
	}
}

func TestAWindowTravelsInEachRoundTrip(t *testing.T) {
	const batches = 80
	l := newLink(batches*batchRows, 150*time.Millisecond)
	l.run(time.Minute)
	l.expectAll(t)
	trips := time.Duration(batches/l.cfg.Window + 3)
	if l.now > trips*320*time.Millisecond || l.dataSends != batches {
		t.Errorf("%d batches took %v and %d sends", batches, l.now, l.dataSends)
	}
}

func TestASlowReceiverIsNeitherTimedOutNorSentAnythingTwice(t *testing.T) {
	l := newLink(12*batchRows, tick)
	l.storeFor = 3 * l.cfg.Silence
	l.run(time.Hour)
	l.expectAll(t)
	if l.dataSends != 12 {
		t.Errorf("got %d sends, want 12", l.dataSends)
	}
}

func TestHugeRowsFillTheWindow(t *testing.T) {
	l := newLink(100, tick)
	l.rowBytes = l.cfg.BatchBytes
	l.storeFor = time.Hour
	l.run(time.Second)
	if want := l.cfg.Window / batchRows; l.dataSends != want {
		t.Errorf("got %d batches in flight, want %d", l.dataSends, want)
	}
}

func TestSilenceEndsBothEnds(t *testing.T) {
	l := newLink(1000, tick)
	l.run(10 * tick)
	l.delay = func() time.Duration { return -1 }
	l.run(l.cfg.Silence + time.Second)
	if !errors.Is(l.sender.Err(), ErrSilent) || !errors.Is(l.receiver.Err(l.now+tick), ErrSilent) {
		t.Errorf("the sender says %v and the receiver %v", l.sender.Err(), l.receiver.Err(l.now+tick))
	}
}

// Messages are lost and reordered, and both ends restart. The receiver keeps only its rows and its position.
func TestEveryRowArrivesOnce(t *testing.T) {
	for seed := range uint64(50) {
		rng := rand.New(rand.NewPCG(seed, 0))
		l := newLink(300, 0)
		l.delay = func() time.Duration { return time.Duration(rng.IntN(500)-50) * time.Millisecond }
		for stream := uint64(2); !l.sender.Done() && l.now < time.Hour; stream++ {
			l.run(time.Duration(rng.IntN(8000)) * time.Millisecond)
			switch {
			case l.sender.Done():
			case l.sender.Err() != nil || rng.IntN(2) == 0:
				l.sender = NewSender(l.cfg, stream, l.now)
			default:
				l.receiver = nil
			}
		}
		l.expectAll(t)
	}
}

func TestABatchThatDoesNotFitIsNotHandedOut(t *testing.T) {
	cfg := Config[[]int]{Limits: DefaultLimits, Sum: sumOf}
	for name, m := range map[string]*Message[[]int]{
		"other rows":     {Kind: Data, Seq: 1, At: []byte("4"), Sum: sumOf([]int{4}), Batch: Batch[[]int]{Rows: []int{5}}},
		"other position": {Kind: Data, Seq: 1, At: []byte("8"), Sum: sumOf([]int{8}), Batch: Batch[[]int]{Rows: []int{8}}},
	} {
		r := NewReceiver(cfg, &Message[[]int]{}, []byte("4"), 0)
		r.Receive(0, m)
		if _, ok := r.Next(); ok || !errors.Is(r.Err(0), ErrGarbled) {
			t.Errorf("%s: handed out: %v, error: %v", name, ok, r.Err(0))
		}
	}
}
