package node

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum/strong"
)

const (
	// reportsMax bounds the queue: one report per partition and kind, plus some for learners. Excess
	// reports are dropped, and their shards repeat them.
	wordsMax = 6 * hashring.MaxPartitions
	// reportsPerCall bounds one message. A report is about 200 bytes of JSON.
	wordsCall = 2048
	// reportKeep is how long an undelivered report is retried. Shards repeat reports that still apply
	// sooner than that.
	wordKeep = 2 * time.Second
)

// reportKey identifies a report. A newer report replaces an older one with the same key.
type wordKey struct {
	partition uint32
	kind      strong.ProposalKind
	learner   hashring.SID // only for strong.LearnerReady
}

func keyOf(w *strong.Word) wordKey {
	k := wordKey{partition: w.Partition, kind: w.Kind}
	if w.Kind == strong.LearnerReady {
		k.learner = w.Prefer
	}
	return k
}

type heldWord struct {
	word strong.Word
	at   time.Time
}

// reportQueue holds the latest report of each partition and kind until it is sent to the Raft leader.
type words struct {
	mu     sync.Mutex
	held   map[wordKey]heldWord
	signal chan struct{} // holds a token while the queue may be non-empty
}

func newWords() *words { return &words{held: map[wordKey]heldWord{}, signal: make(chan struct{}, 1)} }

// add queues reports. It does not retain the slice.
func (w *words) say(said []strong.Word) {
	now := time.Now()
	w.mu.Lock()
	for i := range said {
		k := keyOf(&said[i])
		if _, ok := w.held[k]; ok || len(w.held) < wordsMax {
			w.held[k] = heldWord{said[i], now}
		}
	}
	w.mu.Unlock()
	w.wake()
}

func (w *words) wake() {
	select {
	case w.signal <- struct{}{}:
	default:
	}
}

// take empties the queue and returns the reports sorted by partition and kind, omitting those that r has
// made obsolete.
func (w *words) take(r *hashring.Ring) []heldWord {
	w.mu.Lock()
	held := w.held
	w.held = make(map[wordKey]heldWord, len(held))
	w.mu.Unlock()
	out := make([]heldWord, 0, len(held))
	for _, h := range held {
		if !outdated(r, &h.word) {
			out = append(out, h)
		}
	}
	slices.SortFunc(out, func(a, b heldWord) int {
		return cmp.Or(cmp.Compare(a.word.Partition, b.word.Partition), cmp.Compare(a.word.Kind, b.word.Kind), a.word.Prefer.Compare(b.word.Prefer))
	})
	return out
}

// putBack requeues undelivered reports, unless they are superseded or too old.
func (w *words) putBack(undelivered []heldWord) {
	now := time.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range undelivered {
		h := &undelivered[i]
		k := keyOf(&h.word)
		if _, newer := w.held[k]; !newer && now.Sub(h.at) < wordKeep && len(w.held) < wordsMax {
			w.held[k] = *h
		}
	}
}

// outdated reports whether the ring has made w obsolete.
func outdated(r *hashring.Ring, w *strong.Word) bool {
	if r == nil || int(w.Partition) >= len(r.Partitions) {
		return false
	}
	c := r.Partitions[w.Partition].Strong
	return c != nil && (c.Epoch > w.Epoch || c.Epoch == w.Epoch && c.Activated && w.Kind == strong.Activate)
}
