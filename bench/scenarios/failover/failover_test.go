package failover

import (
	"strings"
	"testing"
	"time"
)

func TestParse(t *testing.T) {
	o, err := parse(nil)
	if err != nil || len(o.only) != len(parts) || o.nodes != 5 {
		t.Errorf("got defaults %+v, %v; want all %d parts and 5 nodes", o, err, len(parts))
	}
	for _, bad := range []string{"-only nothing", "-nodes 2", "-kills 0", "-rate 0", "-paused 1ms", "x"} {
		if _, err := parse(strings.Fields(bad)); err == nil {
			t.Errorf("arguments %q were accepted, want an error", bad)
		}
	}
}

func TestTheBusiestIsNext(t *testing.T) {
	for _, c := range []struct {
		primaries  []int
		last, want int
	}{{[]int{0, 1, 1, 2}, -1, 1}, {[]int{0, 1, 2}, 0, 1}, {[]int{0, 1, 2}, 2, 0}, {[]int{-1, -1, 2}, 0, 2}} {
		if got := (ring{c.primaries}).busiest(3, c.last); got != c.want {
			t.Errorf("primaries %v, last node %d: got node %d as the busiest, want %d", c.primaries, c.last, got, c.want)
		}
	}
}

func TestQuantile(t *testing.T) {
	var d []time.Duration
	for i := range 100 {
		d = append(d, time.Duration(100-i)*time.Second)
	}
	if a, b, c := quantile(d, 0.5), quantile(d, 0.99), quantile(d, 1); a != 51 || b != 100 || c != 100 || quantile(nil, 0.5) != 0 {
		t.Errorf("got the quantiles %v, %v and %v, want 51, 100 and 100", a, b, c)
	}
}

func TestReasonsAreListed(t *testing.T) {
	if got := listed(map[string]int{"b": 2, "a": 2, "timeout": 11}); got != "11 timeout, 2 a, 2 b" || listed(map[string]int{}) != "" {
		t.Errorf("%q, and for none %q", got, listed(map[string]int{}))
	}
}
