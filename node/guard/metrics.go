package guard

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/quoratedb/quorate/internal/access"
)

var (
	requestsDesc = prometheus.NewDesc("quorate_access_requests_total",
		"Requests admitted, by caller: token:NAME, admin, or anonymous in the trust mode accept.", []string{"who"}, nil)
	refusalsDesc = prometheus.NewDesc("quorate_access_refusals_total",
		"Requests and connections refused because of their credentials, rules or limits.", []string{"code"}, nil)
	expiryDesc = prometheus.NewDesc("quorate_access_token_expiry_seconds",
		"Time until a token expires; negative once it has.", []string{"who"}, nil)
)

// Describe implements prometheus.Collector.
func (g *Guard) Describe(to chan<- *prometheus.Desc) {
	to <- requestsDesc
	to <- refusalsDesc
	to <- expiryDesc
}

// Collect implements prometheus.Collector.
func (g *Guard) Collect(to chan<- prometheus.Metric) {
	callers := []*Caller{g.admin, g.anonymous}
	for _, c := range g.current().byName {
		callers = append(callers, c)
	}
	for _, c := range callers {
		to <- prometheus.MustNewConstMetric(requestsDesc, prometheus.CounterValue, float64(c.served.Load()), c.who)
		if at := c.token.ExpiresMS; at != 0 {
			to <- prometheus.MustNewConstMetric(expiryDesc, prometheus.GaugeValue, float64(at-g.cfg.Now().UnixMilli())/1000, c.who)
		}
	}
	for r := range g.refused {
		to <- prometheus.MustNewConstMetric(refusalsDesc, prometheus.CounterValue, float64(g.refused[r].Load()), access.Reason(r).String())
	}
}
