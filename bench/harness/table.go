package harness

import (
	"errors"
	"fmt"
	"strings"

	"github.com/quoratedb/quorate/bench/servers"
)

// Table is the report of a scenario whose results are single numbers.
type Table struct {
	Machine servers.Machine `json:"machine"`
	Version string          `json:"version"`
	Rows    []Row           `json:"figures"`
}

// Row is one measured number.
type Row struct {
	Name  string  `json:"name"`
	Value float64 `json:"value"`
	Unit  string  `json:"unit"`
	Most  float64 `json:"most,omitempty"`  // the highest value allowed; 0: no limit
	Least float64 `json:"least,omitempty"` // the lowest value allowed; 0: no limit
	Note  string  `json:"note,omitempty"`  // how it was measured
}

// NewTable returns an empty table that names the machine and the build. Call it within Run.
func (s *Setup) NewTable() *Table { return &Table{Machine: s.Machine, Version: s.Version} }

// Add appends a row.
func (t *Table) Add(r Row) { t.Rows = append(t.Rows, r) }

// Missed returns an error that lists the rows outside their limits, or nil.
func (t *Table) Missed() error {
	var missed []error
	for _, r := range t.Rows {
		if r.missed() {
			missed = append(missed, fmt.Errorf("missed: %s: %.4g %s, required %s", r.Name, r.Value, r.Unit, r.limit()))
		}
	}
	return errors.Join(missed...)
}

// Markdown returns the table with a verdict for each row.
func (t *Table) Markdown() string {
	var b strings.Builder
	fmt.Fprintf(&b, "Machine: %s. %s. %s.\n\n", t.Machine, t.Machine.Date, t.Version)
	b.WriteString("| Figure | Measured | Required | | How |\n|---|--:|--:|---|---|\n")
	for _, r := range t.Rows {
		fmt.Fprintf(&b, "| %s | %.4g %s | %s | %s | %s |\n", r.Name, r.Value, r.Unit, r.limit(), r.verdict(), r.Note)
	}
	return b.String()
}

func (r Row) missed() bool {
	tooHigh := r.Most > 0 && r.Value > r.Most
	tooLow := r.Least > 0 && r.Value < r.Least
	return tooHigh || tooLow
}

// limit describes the limit, or is empty if there is none.
func (r Row) limit() string {
	switch {
	case r.Most > 0:
		return strings.TrimSpace(fmt.Sprintf("at most %g %s", r.Most, r.Unit))
	case r.Least > 0:
		return strings.TrimSpace(fmt.Sprintf("at least %g %s", r.Least, r.Unit))
	}
	return ""
}

func (r Row) verdict() string {
	switch {
	case r.limit() == "":
		return "published"
	case r.missed():
		return "**missed**"
	}
	return "met"
}
