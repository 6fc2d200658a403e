package full

import (
	"context"
	"errors"
	"time"

	"github.com/quoratedb/quorate/bench/load"
)

const (
	sampleEvery = 500 * time.Millisecond
	idleEnough  = 5 * time.Second // a longer pause counts as the end of reclaiming
	freedEnough = 0.25            // of the live bytes before the deletes; until then any pause is only a pause
)

var errNoMetrics = errors.New("this build has no metrics for reclaiming space")

// space is one reading of the stores' metrics, in MiB per node.
type space struct {
	at                    time.Time
	live, dead, reclaimed float64
	reclaiming            bool // on any node
}

func (c *cluster) space(ctx context.Context) (space, error) {
	s := space{at: time.Now()}
	for i := range nodes {
		m, err := c.Metrics(ctx, i)
		if err != nil {
			return s, err
		}
		for name, sum := range map[string]*float64{
			"store_live_bytes":            &s.live,
			"store_dead_bytes":            &s.dead,
			"store_reclaimed_bytes_total": &s.reclaimed,
		} {
			v, ok := m[name]
			if !ok {
				return s, errNoMetrics
			}
			*sum += v / nodes / mib
		}
		s.reclaiming = s.reclaiming || m["store_reclaiming"] > 0
	}
	return s, nil
}

// history is a chronological list of readings.
type history []space

func (h history) last() space { return h[len(h)-1] }

// busy reports whether space was reclaimed between readings i-1 and i. The counter shows
// work that began and ended between them.
func (h history) busy(i int) bool {
	return h[i-1].reclaiming || h[i].reclaiming || h[i].reclaimed > h[i-1].reclaimed
}

// over reports whether reclaiming has ended, as opposed to paused or not yet begun.
// before is the reading before the deletes.
func (h history) over(before space) bool {
	now := h.last()
	if now.reclaimed-before.reclaimed < freedEnough*before.live {
		return false
	}
	for i := len(h) - 1; i > 0; i-- {
		if h.busy(i) {
			return now.at.Sub(h[i].at) >= idleEnough
		}
	}
	return now.at.Sub(h[0].at) >= idleEnough
}

// split divides operations by whether space was being reclaimed when they were due.
func (h history) split(all load.Curve) (busy, idle load.Curve) {
	for i := 1; i < len(h); i++ {
		if part := all.Between(h[i-1].at, h[i].at); h.busy(i) {
			busy = append(busy, part...)
		} else {
			idle = append(idle, part...)
		}
	}
	return busy, idle
}
