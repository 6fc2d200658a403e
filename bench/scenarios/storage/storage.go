// Package storage fills one store without a node around it, and records what lookups and inserts cost as it grows.
// The store runs in this process, so the figures are those of the source tree that the benchmark was built from.
package storage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"

	"github.com/quoratedb/quorate/bench/harness"
	"github.com/quoratedb/quorate/internal/memory"
	"github.com/quoratedb/quorate/node/store"
)

type options struct {
	harness.Setup
	keys, steps, value int
	partitions         int
	lookups            int
	memory             memory.Size
	svg                string
}

func parse(args []string) (options, error) {
	var o options
	fs := o.Flags("storage")
	fs.IntVar(&o.keys, "keys", 10_000_000, "keys at the end")
	fs.IntVar(&o.steps, "steps", 10, "measurements at equal distances; one more comes after a hundredth of the keys")
	fs.IntVar(&o.value, "value", 100, "size of the random values in bytes")
	fs.IntVar(&o.partitions, "partitions", 32, "partitions over which the keys are spread")
	fs.IntVar(&o.lookups, "lookups", 200_000, "lookups of each kind in a measurement")
	fs.TextVar(&o.memory, "memory", memory.Size(2<<30), "the node's setting --memory")
	fs.StringVar(&o.svg, "svg", "", "write the plot to this file")
	if err := harness.Parse(fs, args); err != nil {
		return o, err
	}
	if o.keys < 100 || o.steps < 1 || o.steps >= 100 || min(o.value, o.partitions, o.lookups) < 1 {
		return o, errors.New("-keys must be at least 100, -steps between 1 and 99, and the other numbers above 0")
	}
	if o.Bin != "" {
		return o, errors.New("-quorate does not apply: the store runs in this process")
	}
	if o.memory < memory.Least {
		return o, fmt.Errorf("-memory must be at least %v", memory.Least)
	}
	return o, nil
}

// Run runs the scenario with the flags in args.
func Run(ctx context.Context, args []string) error {
	o, err := parse(args)
	if err != nil {
		return err
	}
	return o.RunInProcess(ctx, func(ctx context.Context) error {
		budget := memory.Split(o.memory)
		defer debug.SetMemoryLimit(debug.SetMemoryLimit(budget.Runtime))
		go memory.UseHugePages(ctx, budget) // as a node does
		rep := &report{Machine: o.Machine, Keys: o.keys, Value: o.value, Memory: o.memory}
		err := measure(ctx, o, store.Within(budget), rep) // the steps before an error are published too
		if o.svg != "" {
			err = errors.Join(err, os.WriteFile(o.svg, []byte(rep.plot()), 0o644))
		}
		return errors.Join(err, o.Publish(rep.markdown(), rep))
	})
}

// sizes returns the numbers of keys at which to measure.
func (o options) sizes() []int {
	sizes := []int{o.keys / 100}
	for i := range o.steps {
		sizes = append(sizes, o.keys*(i+1)/o.steps)
	}
	return sizes
}

func measure(ctx context.Context, o options, sized store.Options, rep *report) error {
	dir := filepath.Join(o.Dir, "store")
	s, err := store.Open(dir, sized)
	if err != nil {
		return err
	}
	defer s.Close() // after an error; a second call does nothing
	f := newFiller(s, o)
	for _, keys := range o.sizes() {
		size, err := f.growTo(ctx, keys)
		if err != nil {
			return err
		}
		rep.Sizes = append(rep.Sizes, size)
		fmt.Fprint(os.Stderr, size.row())
	}
	if err := s.Close(); err != nil {
		return err
	}
	before := usage()
	s, err = store.Open(dir, sized)
	if err != nil {
		return err
	}
	rep.StartRead = usage().ReadBytes - before.ReadBytes
	return s.Close()
}
