package rest

import (
	"errors"
	"slices"
	"sync"
	"time"
)

// A node that has failed is asked last for avoidMin plus avoidFactor times as long as the failed attempt took. A
// frozen node then costs a command about a twentieth of its time, and one that refuses at once is soon used again.
const (
	avoidMin    = time.Second
	avoidFactor = 20
)

// FailedNodes remembers which nodes have failed lately, so that requests try the others first. The zero value is
// ready for use, and a nil *FailedNodes remembers nothing. It is safe for concurrent use.
type FailedNodes struct {
	mu         sync.Mutex
	avoidUntil map[string]time.Time // by address
}

// order returns addrs in the order in which to try them: first those that are not avoided, in their own order, and
// then the others, beginning with the one whose time ends first. No address is left out.
func (f *FailedNodes) order(addrs []string, now time.Time) []string {
	if f == nil {
		return addrs
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	wait := func(addr string) time.Time {
		if until := f.avoidUntil[addr]; until.After(now) {
			return until
		}
		return now
	}
	ordered := slices.Clone(addrs)
	slices.SortStableFunc(ordered, func(a, b string) int { return wait(a).Compare(wait(b)) })
	return ordered
}

// record notes the result of an attempt at addr that lasted from began to ended.
func (f *FailedNodes) record(addr string, err error, began, ended time.Time) {
	if f == nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if !nodeFailed(err) {
		delete(f.avoidUntil, addr)
		return
	}
	if f.avoidUntil == nil {
		f.avoidUntil = map[string]time.Time{}
	}
	until := ended.Add(avoidMin + avoidFactor*ended.Sub(began))
	if until.After(f.avoidUntil[addr]) {
		f.avoidUntil[addr] = until
	}
}

// nodeFailed reports whether another node might have done better. That includes a retryable error, because a node
// that is cut off from its peers answers every request with one, and often only at the deadline.
func nodeFailed(err error) bool {
	if p, ok := errors.AsType[*Problem](err); ok {
		return p.Retryable
	}
	return isLost(err) || errors.As(err, new(*Unreachable))
}
