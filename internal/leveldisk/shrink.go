package leveldisk

import (
	"context"
	"sync"
	"time"
)

const (
	// shrinkStep bytes are freed at a time, followed by a pause of shrinkRest times as long.
	shrinkStep    = 1 << 20
	shrinkRest    = 7
	maxShrinkRest = 20 * time.Millisecond
	// maxShrinking bounds the removed files that are still open. Others are freed at once.
	maxShrinking = 32
)

// shrinker frees the space of removed files gradually. Freeing 64 MiB at once can stall every
// sync on the file system for tens of milliseconds, above all where blocks are discarded.
type shrinker struct {
	slots, turn chan struct{}
	stopped     context.Context
	stop        func()
	running     sync.WaitGroup
}

func newShrinker() *shrinker {
	s := &shrinker{slots: make(chan struct{}, maxShrinking), turn: make(chan struct{}, 1)}
	s.stopped, s.stop = context.WithCancel(context.Background())
	return s
}

// shrinkable is an open, unlinked file. Errors are ignored, because Close frees the rest.
type shrinkable interface {
	Truncate(size int64) error
	Close() error
}

// free shrinks f in the background, and closes it.
func (s *shrinker) free(f shrinkable, size int64) {
	select {
	case s.slots <- struct{}{}:
	default:
		_ = f.Close()
		return
	}
	s.running.Go(func() {
		s.turn <- struct{}{}
		for size -= shrinkStep; size > 0 && s.stopped.Err() == nil; size -= shrinkStep {
			began := time.Now()
			_ = f.Truncate(size)
			select {
			case <-time.After(min(shrinkRest*time.Since(began), maxShrinkRest)):
			case <-s.stopped.Done():
			}
		}
		_ = f.Close()
		<-s.turn
		<-s.slots
	})
}

// close frees what is left at once.
func (s *shrinker) close() {
	s.stop()
	s.running.Wait()
}
