package load

import (
	"errors"
	"slices"
	"time"
)

// Point records when an open-loop operation was due and its latency from that time.
type Point struct {
	Due    time.Time
	Took   time.Duration
	Failed bool
}

// Curve holds the operations of a run, unordered.
type Curve []Point

// note records an operation that has just completed.
func (t *tally) note(due time.Time, err error) {
	if t.curve && !errors.Is(err, ErrShed) {
		t.points = append(t.points, Point{due, time.Since(due), err != nil})
	}
}

// Between returns the points due in [from, to).
func (c Curve) Between(from, to time.Time) (out Curve) {
	for _, p := range c {
		if !p.Due.Before(from) && p.Due.Before(to) {
			out = append(out, p)
		}
	}
	return out
}

// P99 returns the 99th percentile latency, or 0 if c is empty.
func (c Curve) P99() time.Duration {
	if len(c) == 0 {
		return 0
	}
	took := make([]time.Duration, len(c))
	for i := range c {
		took[i] = c[i].Took
	}
	slices.Sort(took)
	return took[(len(took)*99-1)/100]
}

// Windows splits [from, to) into equal windows and returns the p99 of each. It skips empty windows, and a
// final window of less than half the length.
func (c Curve) Windows(from, to time.Time, each time.Duration) (p99 []time.Duration) {
	for at := from; to.Sub(at) >= each/2; at = at.Add(each) {
		end := at.Add(each)
		if end.After(to) {
			end = to
		}
		if w := c.Between(at, end); len(w) > 0 {
			p99 = append(p99, w.P99())
		}
	}
	return p99
}

// Failures counts the points that failed.
func (c Curve) Failures() (n int) {
	for i := range c {
		if c[i].Failed {
			n++
		}
	}
	return n
}
