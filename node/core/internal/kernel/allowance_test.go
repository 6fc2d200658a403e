package kernel

import (
	"slices"
	"testing"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/node/step"
)

// Other work has left the pacer a minute in debt. A call of a backup must do a little by its deadline, and only once.
func TestAStarvedBackupGoesOnSlowly(t *testing.T) {
	k := newBare(step.Config{})
	var allowed []int
	allow := func() { k.Allow(1, func(a Allowance) { allowed = append(allowed, a.Bytes) }) }
	pass := func(d time.Duration) {
		k.now.Mono += d
		k.Grant()
		k.FireTimers(func(TimerKind, uint64) {})
	}
	k.Pacer.Charge(antientropy.ClassRefill, 60*k.Pacer.Rate())
	allow()
	pass(allowanceWait)
	pass(2 * time.Minute)
	allow()
	pass(time.Millisecond)
	pass(allowanceWait)
	if want := []int{allowanceLate, int(k.Pacer.Rate()) / allowancesPerSecond}; !slices.Equal(allowed, want) {
		t.Errorf("the calls were allowed %v bytes, want %v", allowed, want)
	}
}
