// Package measure gathers the inputs of "quorate plan" from real nodes: costs from nodes that it starts,
// and sizes and rates from a live cluster.
package measure

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"golang.org/x/sync/errgroup"

	"github.com/quoratedb/quorate/cmd/quorate/internal/rest"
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

// scrape reads the metrics of all of c's nodes at once, and returns their totals and the time.
func scrape(ctx context.Context, c rest.Client) (totals, time.Time, error) {
	replies := make([]*rest.Reply, len(c.Addrs))
	g, ctx := errgroup.WithContext(ctx)
	for i, addr := range c.Addrs {
		g.Go(func() (err error) {
			one := rest.Client{Addrs: []string{addr}, HTTP: c.HTTP, Timeout: c.Timeout}
			if replies[i], err = one.Do(ctx, rest.Request{Method: http.MethodGet, Path: "/metrics"}); err != nil {
				return fmt.Errorf("metrics of %s: %w", addr, err)
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return nil, time.Time{}, err
	}
	t, at := totals{}, time.Now()
	for i, r := range replies {
		if err := t.add(r.Body); err != nil {
			return nil, at, fmt.Errorf("metrics of %s: %w", c.Addrs[i], err)
		}
	}
	return t, at, nil
}

// interval is what nodes did in a period.
type interval struct {
	seconds   float64
	rise, end totals
}

// during returns what c's nodes did while f ran.
func during(ctx context.Context, c rest.Client, f func() error) (interval, error) {
	before, start, err := scrape(ctx, c)
	if err != nil {
		return interval{}, err
	}
	if err := f(); err != nil {
		return interval{}, err
	}
	after, end, err := scrape(ctx, c)
	return interval{end.Sub(start).Seconds(), after.since(before), after}, err
}
