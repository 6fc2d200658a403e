package leveldisk

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// slowFile takes a millisecond for each truncation.
type slowFile struct {
	sizes  []int64
	closed bool
}

func (f *slowFile) Truncate(size int64) error {
	<-time.After(time.Millisecond)
	f.sizes = append(f.sizes, size/shrinkStep)
	return nil
}

func (f *slowFile) Close() error { f.closed = true; return nil }

func TestRemovedFilesShrinkOneAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShrinker()
		files := make([]slowFile, maxShrinking+1)
		began := time.Now()
		for i := range files {
			s.free(&files[i], 4*shrinkStep)
		}
		if !files[maxShrinking].closed {
			t.Error("a file beyond the bound stays open")
		}
		s.running.Wait()
		if took := time.Since(began); took != maxShrinking*3*(1+shrinkRest)*time.Millisecond || !files[0].closed ||
			!slices.Equal(files[0].sizes, []int64{3, 2, 1}) {
			t.Errorf("%+v; all took %v", files[0], took)
		}
		var last slowFile
		s.free(&last, 64*shrinkStep)
		s.close()
		if !last.closed || len(last.sizes) > 1 {
			t.Errorf("after close: %+v", last)
		}
	})
}
