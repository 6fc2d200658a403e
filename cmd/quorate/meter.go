package main

import (
	"fmt"
	"io"
	"time"
)

// keyMeter shows a growing number of keys on stderr: in place on a terminal, and as rare lines elsewhere.
type keyMeter struct {
	out          io.Writer
	terminal     bool
	verb         string
	total        int64 // 0 if it is not known
	every        time.Duration
	began, shown time.Time
}

func (a *app) newKeyMeter(verb string, total int64) *keyMeter {
	m := &keyMeter{
		out:      a.stderr,
		terminal: a.errTTY,
		verb:     verb,
		total:    total,
		every:    10 * time.Second,
		began:    time.Now(),
		shown:    time.Now(),
	}
	if m.terminal {
		m.every = time.Second
	}
	return m
}

func (m *keyMeter) show(keys int64) {
	if time.Since(m.shown) < m.every {
		return
	}
	m.shown = time.Now()
	m.clear()
	rate := float64(keys) / time.Since(m.began).Seconds()
	fmt.Fprintf(m.out, "%s %d keys, %.0f a second", m.verb, keys, rate)
	if m.total > keys {
		fmt.Fprintf(m.out, ", about %v left", time.Duration(float64(m.total-keys)/rate)*time.Second)
	}
	if !m.terminal {
		fmt.Fprintln(m.out)
	}
}

func (m *keyMeter) clear() {
	if m.terminal {
		fmt.Fprint(m.out, "\r\x1b[K")
	}
}
