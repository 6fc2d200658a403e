package load

import (
	"math/rand/v2"

	"github.com/quoratedb/quorate/internal/workload"
)

const (
	keyLen    = 20  // "qbench-" and 13 digits
	largeFrom = 512 // values of at least this size use separate keys, prefixed "qlarge-"

	zipfMax = 10_000_000 // with more keys the permutation is too large, and the choice is uniform
)

// Keyspace is an immutable set of keys, picked uniformly or by a scrambled Zipf distribution.
type Keyspace struct {
	n           int
	first, step int           // key i is named first + i*step
	zipf        workload.Keys // picks a rank; nil if the choice is always uniform
	perm        []int32       // key number by rank
	fill        []byte
}

// NewKeyspace returns n keys. Their order of popularity depends only on n.
func NewKeyspace(n int) *Keyspace {
	k := &Keyspace{n: n, step: 1, fill: make([]byte, valueMax+64)}
	rng := rand.New(rand.NewPCG(42, 42))
	const abc = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	for i := range k.fill {
		k.fill[i] = abc[rng.Uint32()&63]
	}
	if n <= zipfMax {
		k.zipf = workload.Zipf(n)
		k.perm = make([]int32, n)
		for i := range k.perm {
			k.perm[i] = int32(i)
		}
		rng.Shuffle(n, func(i, j int) { k.perm[i], k.perm[j] = k.perm[j], k.perm[i] })
	}
	return k
}

// KeyRange returns the n keys first, first+step, and so on. They are always picked uniformly, and their
// values are random bytes instead of random text.
func KeyRange(first, n, step int) *Keyspace {
	k := &Keyspace{n: n, first: first, step: step, fill: make([]byte, valueMax+64)}
	rng := rand.New(rand.NewPCG(42, uint64(first)))
	for i := range k.fill {
		k.fill[i] = byte(rng.Uint32())
	}
	return k
}

// scatter permutes the key numbers. The factor is a prime larger than any key count.
func (k *Keyspace) scatter(i int) int { return int(uint64(i) * 2654435761 % uint64(k.n)) }

func (k *Keyspace) pick(r *rand.Rand, zipf bool) int {
	if zipf && k.zipf != nil {
		return int(k.perm[k.zipf(r)])
	}
	return r.IntN(k.n)
}

// Len returns the number of keys.
func (k *Keyspace) Len() int { return k.n }

// Key returns key number n for a phase with the given value size.
func (k *Keyspace) Key(n, valueBytes int) []byte {
	b := make([]byte, keyLen)
	k.key(b, n, valueBytes >= largeFrom)
	return b
}

// key writes key number n into dst, which has keyLen bytes.
func (k *Keyspace) key(dst []byte, n int, large bool) {
	copy(dst, "qbench-0000000000000")
	if large {
		copy(dst, "qlarge")
	}
	n = k.first + n*k.step
	for i := keyLen - 1; n > 0; i-- {
		dst[i] = byte('0' + n%10)
		n /= 10
	}
}

// value fills dst with the key followed by random data.
func (k *Keyspace) value(dst, key []byte, r *rand.Rand) {
	n := copy(dst, key)
	if n < len(dst) {
		copy(dst[n:], k.fill[r.IntN(len(k.fill)-(len(dst)-n)+1):])
	}
}
