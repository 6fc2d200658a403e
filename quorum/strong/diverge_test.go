package strong

import (
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
)

// D5: the scrub of a large partition outlasts Options.Doubt. If the next one began at once, the primary would read
// unpaced for as long as the follower differs, and with two members it might never send its verdict.
func TestALongUrgentScrubIsNotRepeatedAtOnce(t *testing.T) {
	trio := newTrio(t)
	primary := trio.r[0]
	differs := func(r *Replica) {
		r.compareFollower(r.lead.peer(hashring.SID{2}), &Message{Differs: true, SumAt: 1, Sum: 7})
	}
	trio.now.Mono += time.Second
	trio.told(differs)
	if !primary.scrub.hurry {
		t.Fatal("the primary does not scrub although a follower differs")
	}

	trio.now.Mono += 10 * primary.opts.Doubt
	trio.told(func(r *Replica) { r.Loaded(r.scrub.token, nil, nil, false, nil) })
	trio.told(differs)
	if primary.scrub.hurry {
		t.Error("the next scrub has begun as soon as the first had ended")
	}

	trio.now.Mono += primary.opts.Doubt
	trio.told(differs)
	if !primary.scrub.hurry {
		t.Error("the primary does not scrub again although the follower still differs")
	}
}
