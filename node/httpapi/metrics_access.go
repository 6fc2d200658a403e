package httpapi

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/quoratedb/quorate/node/guard"
)

var (
	accessRequests = prometheus.NewDesc("quorate_access_requests_total",
		"Requests admitted, by caller: token:NAME, admin, or anonymous in the trust mode accept.", []string{"who"}, nil)
	accessRefusals = prometheus.NewDesc("quorate_access_refusals_total",
		"Requests and connections refused because of their credentials, rules or limits.", []string{"code"}, nil)
	tokenExpiry = prometheus.NewDesc("quorate_access_token_expiry_seconds",
		"Time until a token expires; negative once it has.", []string{"who"}, nil)
)

// AccessMetrics is a prometheus.Collector of a guard's statistics.
type AccessMetrics struct{ Guard *guard.Guard }

// Describe implements prometheus.Collector.
func (AccessMetrics) Describe(to chan<- *prometheus.Desc) {
	to <- accessRequests
	to <- accessRefusals
	to <- tokenExpiry
}

// Collect implements prometheus.Collector.
func (m AccessMetrics) Collect(to chan<- prometheus.Metric) {
	s := m.Guard.Stats()
	for who, n := range s.Served {
		to <- prometheus.MustNewConstMetric(accessRequests, prometheus.CounterValue, float64(n), who)
	}
	for who, left := range s.ExpiresIn {
		to <- prometheus.MustNewConstMetric(tokenExpiry, prometheus.GaugeValue, left.Seconds(), who)
	}
	for why, n := range s.Refused {
		to <- prometheus.MustNewConstMetric(accessRefusals, prometheus.CounterValue, float64(n), why.String())
	}
}
