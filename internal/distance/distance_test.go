package distance

import (
	"testing"
	"time"
)

func TestTimeoutsAndWidthsFollowTheRoundTripUpToTheLimit(t *testing.T) {
	for _, c := range []struct {
		measured, timeout time.Duration
		width             int
	}{
		{-time.Second, time.Second, 10},
		{5 * time.Millisecond, time.Second, 10},
		{30 * time.Millisecond, time.Second, 20},
		{150 * time.Millisecond, 1500 * time.Millisecond, 60},
		{Limit, 3 * time.Second, 110},
		{time.Hour, 3 * time.Second, 110},
	} {
		trip := Of(c.measured)
		if timeout, width := trip.Stretch(time.Second, 10), trip.Widen(10, 110); timeout != c.timeout || width != c.width {
			t.Errorf("at %v: got %v and %d, want %v and %d", c.measured, timeout, width, c.timeout, c.width)
		}
	}
}
