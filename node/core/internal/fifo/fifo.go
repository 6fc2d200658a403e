// Package fifo is a queue that reuses its array. A slice that is appended to and cut at the front would keep
// reallocating.
package fifo

// maxKept bounds the array that an empty queue keeps, in items.
const maxKept = 16 << 10

// Queue is a first-in, first-out queue. The zero value is empty.
type Queue[T any] struct {
	items []T
	head  int
}

// Len returns the number of items.
func (q *Queue[T]) Len() int { return len(q.items) - q.head }

// First returns the oldest item. The queue must not be empty.
func (q *Queue[T]) First() *T { return &q.items[q.head] }

// Last returns the newest item. The queue must not be empty.
func (q *Queue[T]) Last() *T { return &q.items[len(q.items)-1] }

// Items returns the items, oldest first. The slice is the queue's own, and is valid until the next Push or Pop.
func (q *Queue[T]) Items() []T { return q.items[q.head:] }

// Push adds an item at the end.
func (q *Queue[T]) Push(x T) {
	halfUnused := q.head > 0 && 2*q.head >= len(q.items)
	if halfUnused && len(q.items) == cap(q.items) {
		n := copy(q.items, q.items[q.head:])
		clear(q.items[n:])
		q.items = q.items[:n]
		q.head = 0
	}
	q.items = append(q.items, x)
}

// Pop removes and returns the oldest item. The queue must not be empty.
func (q *Queue[T]) Pop() T {
	var zero T
	x := q.items[q.head]
	q.items[q.head] = zero // do not keep the item alive
	q.head++
	if q.head < len(q.items) {
		return x
	}
	q.items = q.items[:0]
	q.head = 0
	if cap(q.items) > maxKept {
		q.items = nil
	}
	return x
}
