package main

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode"
)

// unit is a kind of number with a suffix, such as 1TB or 20k.
type unit struct {
	name     string
	example  string
	optional string             // an ending that changes nothing, such as /s
	factors  map[string]float64 // by suffix, in lower case
}

var (
	sizeFactors = map[string]float64{"": 1, "b": 1, "kb": 1e3, "mb": 1e6, "gb": 1e9, "tb": 1e12, "pb": 1e15,
		"kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40, "pib": 1 << 50}

	sizeUnit      = unit{"size", "500GB or 4KiB", "", sizeFactors}
	growthUnit    = unit{"size", "10GB or 10GB/day", "/day", sizeFactors}
	countUnit     = unit{"count", "500, 20k, 1.5M or 2B", "/s", map[string]float64{"": 1, "k": 1e3, "m": 1e6, "b": 1e9, "g": 1e9}}
	percentUnit   = unit{"percent", "80 or 80%", "%", map[string]float64{"": 1e-2}}
	bandwidthUnit = unit{"rate", "500MB/s or 10Gbit/s", "/s", map[string]float64{"kb": 1e3, "mb": 1e6, "gb": 1e9,
		"kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "mbit": 1e6 / 8, "gbit": 1e9 / 8, "mbps": 1e6 / 8, "gbps": 1e9 / 8}}
)

// parse returns a finite number that is not negative.
func (u unit) parse(text string) (float64, error) {
	s := strings.TrimSuffix(strings.TrimSpace(text), u.optional)
	number := strings.TrimRightFunc(s, unicode.IsLetter)
	suffix := s[len(number):]
	if u.name == bandwidthUnit.name && (suffix == "Mb" || suffix == "Gb") {
		return 0, fmt.Errorf("%s can mean bits or bytes: write %[1]sit or %s", suffix, strings.ToUpper(suffix))
	}
	factor, known := u.factors[strings.ToLower(suffix)]
	v, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	if u.name == percentUnit.name && v > 0 && v < 1 && !strings.Contains(text, "%") { // "bench --hot" takes fractions
		return 0, fmt.Errorf("%v is ambiguous: write %.6g%% or %[1]v%%", v, 100*v)
	}
	v *= factor
	if !known || err != nil || !(v >= 0) || math.IsInf(v, 0) {
		return 0, fmt.Errorf("want a %s such as %s", u.name, u.example)
	}
	return v, nil
}

// quantity is a flag that holds a number with a unit.
type quantity struct {
	unit unit
	to   *float64
	text string
}

func (q *quantity) String() string { return q.text }
func (q *quantity) Type() string   { return q.unit.name }

func (q *quantity) Set(text string) error {
	v, err := q.unit.parse(text)
	if err == nil {
		*q.to, q.text = v, text
	}
	return err
}

// scaled formats a number with three significant digits and the suffix of its power of 1,000.
func scaled(v float64, suffixes ...string) string {
	i := 0
	for ; v >= 999.5 && i < len(suffixes)-1; i++ {
		v /= 1000
	}
	digits := 0
	switch {
	case v < 9.995:
		digits = 2
	case v < 99.95:
		digits = 1
	}
	shift := math.Pow10(digits)
	return strconv.FormatFloat(math.Round(v*shift)/shift, 'f', -1, 64) + suffixes[i]
}

func countText(v float64) string { return scaled(v, "", "k", "M", "B") }

// decimalBytes formats a size in powers of 1,000, as disks and networks are sold.
func decimalBytes(v float64) string {
	return scaled(math.Round(v), " B", " kB", " MB", " GB", " TB", " PB", " EB")
}

func secondsText(s float64) string {
	for _, u := range []struct {
		name string
		size float64
	}{{" days", 24 * 3600}, {" h", 3600}, {" min", 60}, {" s", 1}} {
		if s >= 2*u.size {
			return scaled(math.Round(s/u.size), u.name)
		}
	}
	return scaled(math.Round(s*1e4)/10, " ms")
}
