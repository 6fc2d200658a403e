package live

import (
	"slices"
	"sync"

	"github.com/quoratedb/quorate/sim/check"
)

// A workload uses few keys at a time so that clients contend, and retires each after a while to keep its
// history short.
const (
	slotsPerWorkload = 6
	usesMin          = 80
	usesSpread       = 120
	// Only one key in blindEvery gets writes without a context after its first write, because such writes
	// can hide a loss.
	blindEvery = 4
)

// token is a causal token and what it is known to cover.
type token struct {
	text   string
	covers []string // live values
	gone   []string // deleted or overwritten ones
	mine   bool     // in strong buckets: the client wrote it itself
}

// key is one key under load.
type key struct {
	ref    check.KeyRef
	owners []string // node names
	blind  bool     // writes without context are allowed
	lists  bool     // its values are lists

	mu     sync.Mutex
	uses   int           // remaining operations
	tokens map[int]token // by client: the last one, which may be stale by now
	powers int           // number of powers of two added so far
}

func (k *key) token(client int) (token, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	t, ok := k.tokens[client]
	return t, ok
}

func (k *key) keep(client int, t token) {
	if t.text == "" {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.tokens[client] = t
}

func (k *key) forget(client int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.tokens, client)
}

// powersMax keeps the sum of all powers of two within a counter's 63 bits.
const powersMax = 62

// power returns the next power of two to add. If none is left it retires the key.
func (k *key) power() (int64, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.powers == powersMax {
		k.uses = 0
		return 0, false
	}
	k.powers++
	return 1 << (k.powers - 1), true
}

// usesCreate is low because the race to create a key ends once it exists.
const usesCreate = 20

// strongKey returns a new, unwritten key of a strong bucket.
func (c *client) strongKey(w *active, name string) *key {
	k := &key{
		ref:    check.KeyRef{Bucket: w.bucket, Key: name},
		uses:   usesMin + c.rng.IntN(usesSpread),
		lists:  w.name == appending,
		tokens: map[int]token{},
	}
	if w.name == creating {
		k.uses = 1 + c.rng.IntN(usesCreate)
	}
	return k
}

// retire stops using the key. A write without a context whose outcome is unknown could hide any later
// loss.
func (k *key) retire() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.uses = 0
}

func (k *key) use() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.uses--
	return k.uses >= 0
}

// pool holds the current keys of one workload.
type pool struct {
	mu    sync.Mutex
	slots [slotsPerWorkload]*key
	busy  [slotsPerWorkload]bool // a client is creating a key for this slot
	made  int
}

// take returns the slot's key, or tells the caller to create one, or neither if the slot is busy.
func (p *pool) take(slot int) (k *key, make bool, number int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if k := p.slots[slot]; k != nil && k.use() {
		return k, false, 0
	}
	if p.busy[slot] {
		return nil, false, 0
	}
	p.slots[slot], p.busy[slot] = nil, true
	p.made++
	return nil, true, p.made
}

// put fills a slot that take reserved. k may be nil.
func (p *pool) put(slot int, k *key) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.slots[slot], p.busy[slot] = k, false
}

// history records the operations of all clients.
type history struct {
	mu  sync.Mutex
	ops []check.Op
	bad []string // corrupt values
	by  map[string]int
	how map[string]int // successful strong reads, by the level actually used

	differ []string // writes whose copies got different results
}

// historyMax limits the memory of a long run. The load stops when it is reached.
const historyMax = 3_000_000

func newHistory() *history { return &history{by: map[string]int{}, how: map[string]int{}} }

// addRead records a read. how is the level that a strong read actually used, since a lease read may be
// served as a leader read. It is empty for eventual buckets.
func (b *history) addRead(op check.Op, how string) {
	b.add(op)
	if op.Outcome == check.OK && how != "" {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.how[how]++
	}
}

func (b *history) add(op check.Op) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ops = append(b.ops, op)
	kind := "writes "
	if op.Kind == check.Read || op.Kind == check.Total {
		kind = "reads "
	}
	b.by[kind+op.Outcome.String()]++
}

func (b *history) damage(text string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.bad) < check.MaxViolations {
		b.bad = append(b.bad, text)
	}
}

func (b *history) contradict(text string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.differ) < check.MaxViolations {
		b.differ = append(b.differ, text)
	}
}

func (b *history) full() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.ops) >= historyMax
}

// counts returns the number of operations so far, in total and by outcome.
func (b *history) counts() (total int, by map[string]int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	by = make(map[string]int, len(b.by))
	for k, v := range b.by {
		by[k] = v
	}
	return len(b.ops), by
}

// keys returns all keys in the history, sorted.
func (b *history) keys() []check.KeyRef {
	b.mu.Lock()
	defer b.mu.Unlock()
	seen := map[check.KeyRef]bool{}
	var out []check.KeyRef
	for i := range b.ops {
		if k := b.ops[i].Ref(); !seen[k] {
			seen[k] = true
			out = append(out, k)
		}
	}
	slices.SortFunc(out, compareRef)
	return out
}
