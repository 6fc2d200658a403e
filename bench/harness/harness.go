// Package harness is what all scenarios share: their common flags, a directory and a binary to work with, and the
// output of their results.
package harness

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/quoratedb/quorate/bench/servers"
)

// Setup holds the flags that every scenario has. A scenario embeds it in its options.
type Setup struct {
	Bin  string // the binary to measure; within Run, an absolute path
	Repo string // the source tree from which Bin is built, unless it was given
	Dir  string // within Run, an empty directory for data and logs; before, its parent
	Keep bool   // Dir stays after Run

	// Set by Run.
	Machine servers.Machine
	Version string // what Bin says of itself
	Built   bool   // Bin was built from Repo

	markdownFile string
	jsonFile     string
}

// Flags returns a set with the common flags, to which the scenario adds its own.
func (s *Setup) Flags(scenario string) *flag.FlagSet {
	fs := flag.NewFlagSet(scenario, flag.ContinueOnError)
	fs.StringVar(&s.Bin, "quorate", "", "measure this quorate binary instead of building one")
	fs.StringVar(&s.Repo, "repo", "..", "source tree to build quorate from")
	fs.StringVar(&s.Dir, "dir", "", "parent of the data directories (default: the system's temporary directory)")
	fs.BoolVar(&s.Keep, "keep", false, "keep data and logs")
	fs.StringVar(&s.markdownFile, "md", "", "also write the report to this Markdown file")
	fs.StringVar(&s.jsonFile, "json", "", "write the measurements as JSON to this file")
	return fs
}

// Parse parses the flags in args, and refuses any other argument.
func Parse(fs *flag.FlagSet, args []string) error {
	if err := fs.Parse(args); err != nil {
		return err
	}
	if fs.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q", fs.Arg(0))
	}
	return nil
}

// Pick splits the value of a flag -only. It fails if a name is not among the known ones.
func Pick(only string, known []string) ([]string, error) {
	names := strings.Split(only, ",")
	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("-only: %q is none of %s", name, strings.Join(known, ", "))
		}
	}
	return names, nil
}

// Run is RunInProcess, but first builds the binary unless one was given.
func (s *Setup) Run(ctx context.Context, measure func(context.Context) error) error {
	return s.RunInProcess(ctx, func(ctx context.Context) (err error) {
		s.Built = s.Bin == ""
		if s.Built {
			s.Bin, err = servers.BuildQuorate(ctx, s.Repo, s.Dir)
			if err != nil {
				return err
			}
		}
		s.Bin, err = filepath.Abs(s.Bin)
		if err != nil {
			return err
		}
		s.Version = servers.Version(ctx, s.Bin, "version")
		return measure(ctx)
	})
}

// RunInProcess makes the directory, calls measure, and removes the directory.
func (s *Setup) RunInProcess(ctx context.Context, measure func(context.Context) error) (err error) {
	s.Dir, err = os.MkdirTemp(s.Dir, "quorate-bench-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.cleanUp()) }()

	s.Machine, err = servers.ReadMachine(s.Dir)
	if err != nil {
		return err
	}
	return measure(ctx)
}

func (s *Setup) cleanUp() error {
	if s.Keep {
		fmt.Fprintln(os.Stderr, "data and logs are in", s.Dir)
		return nil
	}
	return os.RemoveAll(s.Dir)
}

// RequireDisk fails if the directory is in memory.
func (s *Setup) RequireDisk() error {
	if s.Machine.InMemory() {
		return fmt.Errorf("%s is in memory, where an fsync costs nothing; choose a directory on a disk with -dir", s.Dir)
	}
	return nil
}

// StartCluster starts nodes of bin in a directory of their own, with frames, and waits until all are ready. env holds
// additional variables, such as QUORATE_PROFILE=true. The caller stops the cluster.
func (s *Setup) StartCluster(ctx context.Context, bin string, nodes int, env ...string) (*servers.Quorate, error) {
	dir, err := os.MkdirTemp(s.Dir, "cluster")
	if err != nil {
		return nil, err
	}
	return servers.StartQuorate(ctx, bin, dir, nodes, true, env...)
}

// Publish prints a report, and writes it and the measurements to the files that -md and -json name.
func (s *Setup) Publish(markdown string, measurements any) error {
	fmt.Print("\n", markdown)
	if s.markdownFile != "" {
		if err := os.WriteFile(s.markdownFile, []byte(markdown), 0o644); err != nil {
			return err
		}
	}
	if s.jsonFile == "" {
		return nil
	}
	text, err := json.MarshalIndent(measurements, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(s.jsonFile, append(text, '\n'), 0o644)
}
