package storage

import (
	"fmt"
	"strings"

	"github.com/quoratedb/quorate/bench/figures"
	"github.com/quoratedb/quorate/bench/servers"
	"github.com/quoratedb/quorate/internal/memory"
)

const mebibyte = 1 << 20

type report struct {
	Machine   servers.Machine `json:"machine"`
	Keys      int             `json:"keys"`
	Value     int             `json:"value_bytes"`
	Memory    memory.Size     `json:"memory"`
	Sizes     []size          `json:"sizes"`
	StartRead int64           `json:"start_read_bytes"` // by opening the full store; 0 if the run was cut short
}

// size is what was measured at one number of keys. The figures of inserts are those since the size before.
type size struct {
	Keys          int        `json:"keys"`
	Present       lookupCost `json:"present"`
	Absent        lookupCost `json:"absent"`
	InsertMicros  float64    `json:"insert_us"`           // of CPU, with checkpoints and compactions
	Amplification float64    `json:"write_amplification"` // bytes written for each byte of key and value
	Tables        int        `json:"tables"`
	DiskBytes     int64      `json:"disk_bytes"`
	IndexBytes    int64      `json:"loaded_index_bytes"`
	PeakResident  int64      `json:"peak_resident_bytes"`
}

// lookupCost is the mean of one lookup.
type lookupCost struct {
	Micros float64 `json:"cpu_us"`
	Bytes  float64 `json:"read_bytes"`
}

func (s size) row() string {
	return fmt.Sprintf("| %s | %.1f | %.0f | %.1f | %.0f | %.1f | %.1f | %d | %d | %d | %d |\n",
		figures.Short(float64(s.Keys)), s.Present.Micros, s.Present.Bytes, s.Absent.Micros, s.Absent.Bytes,
		s.InsertMicros, s.Amplification, s.Tables, s.DiskBytes/mebibyte, s.IndexBytes/mebibyte, s.PeakResident/mebibyte)
}

func (r *report) title() string {
	return fmt.Sprintf("One store fills with values of %d bytes, with --memory %v", r.Value, r.Memory)
}

func (r *report) markdown() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s. Machine: %s. %s.\n\n", r.title(), r.Machine, r.Machine.Date)
	b.WriteString("| Keys | Lookup, us | bytes read | Absent key, us | bytes read | Insert, us | Write amplification " +
		"| Tables | Disk, MiB | Indexes in memory, MiB | Peak resident, MiB |\n")
	b.WriteString(strings.Repeat("|--:", 11) + "|\n")
	for _, s := range r.Sizes {
		b.WriteString(s.row())
	}
	if r.StartRead > 0 {
		share := 100 * float64(r.StartRead) / float64(r.Sizes[len(r.Sizes)-1].DiskBytes)
		fmt.Fprintf(&b, "\nOpening the store again read %.1f MiB, or %.2f %% of it.\n", float64(r.StartRead)/mebibyte, share)
	}
	return b.String()
}

func (r *report) plot() string {
	panels := []figures.Panel{
		r.panel("CPU of a lookup in us (solid: present, dashed: absent)",
			func(s size) float64 { return s.Present.Micros },
			func(s size) float64 { return s.Absent.Micros }),
		r.panel("CPU of an insert in us, with its compactions",
			func(s size) float64 { return s.InsertMicros }),
		r.panel("Bytes written for each byte of key and value",
			func(s size) float64 { return s.Amplification }),
		r.panel("Memory in MiB (solid: peak resident, dashed: indexes)",
			func(s size) float64 { return float64(s.PeakResident) / mebibyte },
			func(s size) float64 { return float64(s.IndexBytes) / mebibyte }),
	}
	return figures.OverKeys(r.title(), nil, panels, float64(r.Keys))
}

// panel draws the first figure solid, and the second dashed.
func (r *report) panel(title string, of ...func(size) float64) figures.Panel {
	p := figures.Panel{Title: title}
	for i, figure := range of {
		curve := figures.Curve{Colour: "#1565c0", Dashed: i > 0}
		for _, s := range r.Sizes {
			curve.Points = append(curve.Points, figures.Point{Keys: float64(s.Keys), Value: figure(s)})
		}
		p.Curves = append(p.Curves, curve)
	}
	return p
}
