// Package testswitch lets cluster tests redirect the traffic of a real node and inject faults inside it.
//
// The configuration refuses these settings unless QUORATE_TESTING=1, and /v1/cluster lists the active ones.
package testswitch

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/internal/socket"
)

const (
	pollEvery    = 100 * time.Millisecond
	fileBytesMax = 4 << 10
)

// Settings are the testing keys of a node's configuration. The zero value switches everything off.
type Settings struct {
	PeerVia   []string // entries of the form ADDR=VIA: dial VIA instead of the peer address ADDR
	GossipVia []string // the same for gossip addresses
	RepairOff bool
	Faults    Faults // those that apply while the file does not override them
	File      string // a JSON file of Faults, which Follow polls; may be empty
}

// Faults are the switches that can change while the node runs.
type Faults struct {
	ClockOffset Duration `json:"clock-offset"`
	RaftPaused  bool     `json:"raft-paused"`
	DiskFull    bool     `json:"disk-full"`
	DiskHangs   bool     `json:"disk-hangs"` // only in the file: a node could not start with it
}

// Duration is a duration that JSON writes as text, such as "90s".
type Duration time.Duration

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *Duration) UnmarshalText(text []byte) error {
	parsed, err := time.ParseDuration(string(text))
	*d = Duration(parsed)
	return err
}

// Switches is the current position of all switches. It is safe for concurrent use.
type Switches struct {
	settings  Settings
	peerVia   map[string]string
	gossipVia map[string]string
	faults    atomic.Pointer[Faults]
}

// New returns the switches in their initial position. It fails if a redirect is not of the form ADDR=VIA.
func New(settings Settings) (*Switches, error) {
	peerVia, err := parseRedirects("testing.peer-via", settings.PeerVia)
	if err != nil {
		return nil, err
	}
	gossipVia, err := parseRedirects("testing.gossip-via", settings.GossipVia)
	if err != nil {
		return nil, err
	}
	s := &Switches{settings: settings, peerVia: peerVia, gossipVia: gossipVia}
	s.Set(settings.Faults)
	return s, nil
}

func parseRedirects(key string, entries []string) (map[string]string, error) {
	redirects := map[string]string{}
	for _, entry := range entries {
		addr, via, ok := strings.Cut(entry, "=")
		if !ok || addr == "" || via == "" {
			return nil, fmt.Errorf("%s: %q is not ADDR=VIA", key, entry)
		}
		redirects[addr] = via
	}
	return redirects, nil
}

// Set replaces the faults.
func (s *Switches) Set(faults Faults) { s.faults.Store(&faults) }

// ClockOffset returns what to add to the wall clock, in whole milliseconds.
func (s *Switches) ClockOffset() time.Duration {
	return time.Duration(s.faults.Load().ClockOffset).Truncate(time.Millisecond)
}

// DiskFull reports whether the node should behave as if free space were below the reserve.
func (s *Switches) DiskFull() bool { return s.faults.Load().DiskFull }

// RaftPaused reports whether the node's Raft streams should be cut.
func (s *Switches) RaftPaused() bool { return s.faults.Load().RaftPaused }

// RepairOff reports whether hash trees and exchanges are disabled.
func (s *Switches) RepairOff() bool { return s.settings.RepairOff }

// HasFile reports whether a file can change the faults while the node runs.
func (s *Switches) HasFile() bool { return s.settings.File != "" }

// Active returns the names of the switches that are on, in alphabetical order.
func (s *Switches) Active() (names []string) {
	faults := s.faults.Load()
	for _, each := range []struct {
		name string
		on   bool
	}{
		{"clock-offset", s.ClockOffset() != 0},
		{"disk-full", faults.DiskFull},
		{"disk-hangs", faults.DiskHangs},
		{"gossip-via", len(s.gossipVia) > 0},
		{"peer-via", len(s.peerVia) > 0},
		{"raft-paused", faults.RaftPaused},
		{"repair-off", s.RepairOff()},
		{"switches", s.HasFile()},
	} {
		if each.on {
			names = append(names, each.name)
		}
	}
	return names
}

// PeerDialer returns a dialer that follows the redirects of peer addresses, or nil if there are none.
func (s *Switches) PeerDialer() func(ctx context.Context, addr string) (net.Conn, error) {
	if len(s.peerVia) == 0 {
		return nil
	}
	return func(ctx context.Context, addr string) (net.Conn, error) {
		if via, ok := s.peerVia[addr]; ok {
			addr = via
		}
		return socket.Dial(ctx, addr)
	}
}

// GossipVia returns the address to use instead of the gossip address addr.
func (s *Switches) GossipVia(addr string) string {
	if via, ok := s.gossipVia[addr]; ok {
		return via
	}
	return addr
}

// WaitWhileDiskHangs returns once the disk does not hang, or stop is closed.
func (s *Switches) WaitWhileDiskHangs(stop <-chan struct{}) {
	tick := time.NewTicker(pollEvery / 10)
	defer tick.Stop()
	for s.faults.Load().DiskHangs {
		select {
		case <-tick.C:
		case <-stop:
			return
		}
	}
}

// Follow applies the file whenever it changes, until ctx ends. While the file is missing or empty, the
// configured faults apply.
func (s *Switches) Follow(ctx context.Context, log *slog.Logger) {
	if !s.HasFile() {
		return
	}
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	var previous []byte
	for {
		text, err := readFile(s.settings.File)
		if err == nil && !bytes.Equal(text, previous) {
			previous = text
			err = s.apply(text, log)
		}
		if err != nil {
			log.Error("cannot read the testing switches file", "error", err)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

func (s *Switches) apply(text []byte, log *slog.Logger) error {
	faults := s.settings.Faults
	if len(text) > 0 {
		if err := json.Unmarshal(text, &faults); err != nil {
			return err
		}
	}
	s.Set(faults)
	log.Warn("testing switches", "on", s.Active())
	return nil
}

// readFile returns the beginning of a file, and nothing if the file does not exist.
func readFile(name string) ([]byte, error) {
	f, err := os.Open(name)
	if os.IsNotExist(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, fileBytesMax))
}
