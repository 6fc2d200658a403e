package servers

import (
	"context"
	"fmt"
	"strconv"
	"strings"
)

// Metrics returns the metrics of node i by name, without the prefix quorate_ and summed
// over their labels.
func (q *Quorate) Metrics(ctx context.Context, i int) (map[string]float64, error) {
	status, body, err := q.Get(ctx, i, "/metrics")
	if err != nil || status != 200 {
		return nil, fmt.Errorf("metrics of node %d: status %d: %w", i+1, status, err)
	}
	m := map[string]float64{}
	for line := range strings.SplitSeq(string(body), "\n") {
		name, rest, ok := strings.Cut(line, " ")
		if strings.HasPrefix(line, "#") || !ok {
			continue
		}
		name, _, _ = strings.Cut(name, "{")
		if strings.HasPrefix(name, "quorate_") {
			v, err := strconv.ParseFloat(rest[strings.LastIndexByte(rest, ' ')+1:], 64)
			if err != nil {
				return nil, fmt.Errorf("metrics of node %d: %q: %w", i+1, line, err)
			}
			m[strings.TrimPrefix(name, "quorate_")] += v
		}
	}
	return m, nil
}
