package metrics

// trustMetrics describe the trust directory.
var trustMetrics = []metric{
	flag("trust_required",
		"1 if this node refuses plain connections and clients without credentials.",
		func(s *Snapshot) bool { return s.Trust.Required }),
	flag("trust_certificate_expiring",
		"1 if this node's certificate expires within 30 days; should be 0.",
		func(s *Snapshot) bool { return s.Trust.ExpiresSoon }),
	flag("trust_reload_failing",
		"1 while the files in the trust directory cannot be used; should be 0.",
		func(s *Snapshot) bool { return s.Trust.ReloadFailing }),
	gauge("trust_certificate_expiry_timestamp_seconds",
		"When this node's certificate or its issuer's expires; 0 without a trust directory.",
		certificateExpiry),
}

func certificateExpiry(s *Snapshot) float64 {
	if s.Trust.Expires.IsZero() {
		return 0
	}
	return float64(s.Trust.Expires.Unix())
}
