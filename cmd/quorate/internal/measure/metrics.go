// Package measure gathers the inputs of "quorate plan" from real nodes: costs from nodes that it starts,
// and sizes and rates from a live cluster.
package measure

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"golang.org/x/sync/errgroup"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/cmd/quorate/internal/connect"
)

// totals holds metrics, added up over nodes. Names lack the prefix quorate_. "name" is the sum over all
// labels, and "name,label=value" the sum over the series that have this label.
type totals map[string]float64

// since returns the increase of each metric.
func (t totals) since(before totals) totals {
	d := totals{}
	for name, v := range t {
		d[name] = v - before[name]
	}
	return d
}

// add adds the metrics of one node, in Prometheus's text format.
func (t totals) add(text []byte) error {
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(text))
	if err != nil {
		return err
	}
	for name, family := range families {
		name = strings.TrimPrefix(name, "quorate_")
		for _, m := range family.GetMetric() {
			if h := m.GetHistogram(); h != nil {
				t[name+"_sum"] += h.GetSampleSum()
				t[name+"_count"] += float64(h.GetSampleCount())
				continue
			}
			v := m.GetCounter().GetValue() + m.GetGauge().GetValue()
			t[name] += v
			for _, l := range m.GetLabel() {
				t[name+","+l.GetName()+"="+l.GetValue()] += v
			}
		}
	}
	return nil
}

// scrape reads the metrics of all of the nodes at once, and returns their totals and the time.
func scrape(ctx context.Context, nodes connect.Nodes) (totals, time.Time, error) {
	pages := make([][]byte, len(nodes.Addrs))
	g, ctx := errgroup.WithContext(ctx)
	for i, addr := range nodes.Addrs {
		g.Go(func() (err error) {
			pages[i], err = connect.Ask(ctx, nodes.At(addr), (*client.Admin).Metrics)
			if err != nil {
				return fmt.Errorf("metrics of %s: %w", addr, err)
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return nil, time.Time{}, err
	}
	t, at := totals{}, time.Now()
	for i, page := range pages {
		if err := t.add(page); err != nil {
			return nil, at, fmt.Errorf("metrics of %s: %w", nodes.Addrs[i], err)
		}
	}
	return t, at, nil
}

// interval is what nodes did in a period.
type interval struct {
	seconds   float64
	rise, end totals
}

// during returns what the nodes did while f ran.
func during(ctx context.Context, nodes connect.Nodes, f func() error) (interval, error) {
	before, start, err := scrape(ctx, nodes)
	if err != nil {
		return interval{}, err
	}
	if err := f(); err != nil {
		return interval{}, err
	}
	after, end, err := scrape(ctx, nodes)
	return interval{end.Sub(start).Seconds(), after.since(before), after}, err
}
