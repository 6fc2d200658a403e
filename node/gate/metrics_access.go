package gate

import (
	"maps"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quoratedb/quorate/internal/access"
)

var (
	accessRequests = prometheus.NewDesc("quorate_access_requests_total",
		"Requests admitted, by caller: token:NAME, admin, or anonymous in the trust mode accept.", []string{"who"}, nil)
	accessRefusals = prometheus.NewDesc("quorate_access_refusals_total",
		"Requests and connections refused because of their credentials, rules or limits.", []string{"code"}, nil)
	tokenExpiry = prometheus.NewDesc("quorate_access_token_expiry_seconds",
		"Time until a token expires; negative once it has.", []string{"who"}, nil)
)

// Describe implements prometheus.Collector.
func (g *guard) Describe(to chan<- *prometheus.Desc) {
	to <- accessRequests
	to <- accessRefusals
	to <- tokenExpiry
}

// Collect implements prometheus.Collector.
func (g *guard) Collect(to chan<- prometheus.Metric) {
	callers := slices.AppendSeq([]*Caller{g.admin, g.anonymous}, maps.Values(g.current().byName))
	for _, caller := range callers {
		to <- prometheus.MustNewConstMetric(accessRequests, prometheus.CounterValue, float64(caller.served.Load()), caller.name)
		if caller.token.ExpiresMS != 0 {
			left := time.UnixMilli(caller.token.ExpiresMS).Sub(g.now())
			to <- prometheus.MustNewConstMetric(tokenExpiry, prometheus.GaugeValue, left.Seconds(), caller.name)
		}
	}
	for reason := range g.refusals {
		count := float64(g.refusals[reason].Load())
		to <- prometheus.MustNewConstMetric(accessRefusals, prometheus.CounterValue, count, access.Reason(reason).String())
	}
}
