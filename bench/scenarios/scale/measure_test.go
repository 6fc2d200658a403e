package scale

import (
	"testing"
	"time"
)

func TestRestBeginsAfterTheLastChange(t *testing.T) {
	var s stability
	for _, c := range []struct {
		second        int64
		version       uint64
		healthy, want bool
	}{{1, 7, true, false}, {6, 8, true, false}, {11, 8, false, false}, {12, 8, true, false}, {16, 8, true, false}, {17, 8, true, true}} {
		if got := s.observe(time.Unix(c.second, 0), c.version, c.healthy); got != c.want {
			t.Errorf("%+v: at rest is %t", c, got)
		}
	}
	if s.since.Unix() != 12 {
		t.Errorf("at rest since second %d, want 12", s.since.Unix())
	}
}
