package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/quoratedb/quorate/client"
)

// Gap is something that a job has left out in order to go on with the rest (R9).
type Gap struct {
	Bucket string
	Part   int // or wholeBucket
	Err    error
}

const wholeBucket = -1

func (g Gap) String() string {
	if g.Part == wholeBucket {
		return fmt.Sprintf("bucket %s: %v", g.Bucket, g.Err)
	}
	return fmt.Sprintf("bucket %s, part %d: %v", g.Bucket, g.Part, g.Err)
}

// Gaps is the error of a job that has done all but these.
type Gaps []Gap

// gapsShown limits the lines that a message has for one bucket.
const gapsShown = 20

// Error has a line for each gap, and begins with a line break.
func (gaps Gaps) Error() string {
	var text strings.Builder
	counts := map[string]int{}
	for _, g := range gaps {
		counts[g.Bucket]++
	}
	shown := map[string]int{}
	for _, g := range gaps {
		shown[g.Bucket]++
		switch n := shown[g.Bucket]; {
		case n <= gapsShown:
			fmt.Fprintf(&text, "\n  %v", g)
		case n == gapsShown+1:
			fmt.Fprintf(&text, "\n  bucket %s: and %d more", g.Bucket, counts[g.Bucket]-gapsShown)
		}
	}
	return text.String()
}

func (gaps Gaps) Unwrap() (errs []error) {
	for _, g := range gaps {
		errs = append(errs, g.Err)
	}
	return errs
}

// orNil returns gaps as an error, which is nil if there are none.
func (gaps Gaps) orNil() error {
	if len(gaps) == 0 {
		return nil
	}
	return gaps
}

var errNotCopied = errors.New("the backup lacks this part, because it could not be copied")

// faults are several errors of one part. Each becomes a Gap.
type faults []error

func (f faults) Error() string   { return errors.Join(f...).Error() }
func (f faults) Unwrap() []error { return f }

// orNil returns the errors that are not nil as one, or nil if there are none.
func (f faults) orNil() error {
	f = slices.DeleteFunc(f, func(err error) bool { return err == nil })
	if len(f) == 0 {
		return nil
	}
	return f
}

// everyPart is eachPart for work that goes on after a part has failed. It stops with an error only if the other parts
// would fail too: the bucket, the cluster or the store is gone, or ctx has ended.
func (j *Job) everyPart(ctx context.Context, bucket string, from, to int, do func(ctx context.Context, part int) error) (Gaps, error) {
	var mu sync.Mutex
	var gaps Gaps
	err := eachPart(ctx, bucket, from, to, func(ctx context.Context, p int) error {
		defer j.Done.Add(1)
		err := do(ctx, p)
		if err == nil || !j.canGoOn(ctx, err) {
			return err
		}
		errs, ok := errors.AsType[faults](err)
		if !ok {
			errs = faults{err}
		}
		mu.Lock()
		defer mu.Unlock()
		for _, err := range errs {
			gaps = append(gaps, Gap{bucket, p, err})
		}
		return nil
	})
	slices.SortStableFunc(gaps, func(a, b Gap) int { return a.Part - b.Part })
	return gaps, err
}

// canGoOn reports whether other parts may succeed although one has failed with err.
func (j *Job) canGoOn(ctx context.Context, err error) bool {
	switch {
	case ctx.Err() != nil, bucketIsGone(err), errors.Is(err, errPruned), errors.Is(err, errSuperseded):
		return false
	case errors.Is(err, errNotCopied):
		return true
	}
	if _, err := j.Store.List(ctx, ""); err != nil {
		return false
	}
	if j.Client == nil {
		return true
	}
	_, err = j.source(ctx)
	return err == nil
}

// bucketIsGone reports whether a node has said that the bucket does not exist. A proxy's 404 does not count.
func bucketIsGone(err error) bool {
	return errors.Is(err, client.ErrBucketNotFound)
}
