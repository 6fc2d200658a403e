package live

import (
	"fmt"
	"strings"

	"github.com/quoratedb/quorate/sim/check"
)

// fate combines the responses to several copies of a write. Copies with an id are one write, so one
// definite response (applied, or condition failed) decides for all. Without an id, at most one copy may
// have arrived.
type fate struct {
	known         bool
	outcome       check.Outcome
	version       string
	count         int64
	contradiction string // set if two definite responses differ
}

// take adds responses and reports whether any of them is retryable.
func (f *fate) take(answers []answer) (retryable bool) {
	for i := range answers {
		f.one(&answers[i])
		retryable = retryable || answers[i].retryable
	}
	return retryable
}

// settled reports whether a definite response has arrived.
func (f *fate) settled() bool {
	return f.known && (f.outcome == check.OK || f.outcome == check.Mismatch)
}

func (f *fate) one(a *answer) {
	certain := a.outcome == check.OK || a.outcome == check.Mismatch
	settled := f.settled()
	switch {
	case certain && settled:
		if a.outcome != f.outcome || a.version() != f.version || a.count != f.count {
			f.contradiction = fmt.Sprintf("one copy is %v %s %d, another %v %s %d",
				f.outcome, f.version, f.count, a.outcome, a.version(), a.count)
		}
		return
	case settled:
		return
	case certain:
		f.version, f.count = a.version(), a.count
	case f.known && f.outcome == check.Unknown:
		return // the earlier copy may still be applied
	}
	f.known, f.outcome = true, a.outcome
}

// version returns the ETag without its quotes.
func (a *answer) version() string { return strings.Trim(a.etag, `"`) }
