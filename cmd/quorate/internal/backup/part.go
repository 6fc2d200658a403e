package backup

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/quoratedb/quorate/node/snapshot"
)

const (
	// Changes that arrive out of key order become a layer whenever they have logBytes.
	logBytes = 16 << 20
	// restarts is how often a walk begins again after snapshot.ErrRestart.
	restarts = 8
)

// copyPart copies what differs between one partition and base: from the history if that reaches back to base, and
// otherwise by comparing all keys. name returns the name of the next chunk.
func (j *Job) copyPart(ctx context.Context, name func() string, b snapshot.Bucket, p int, base *Part) (*Part, error) {
	follow := func(c *snapshot.Copy) (snapshot.Position, error) { return c.Follow(base.Position) }
	walk := func(c *snapshot.Copy) (snapshot.Position, error) {
		known := readPart(j.Store, base, keysSuffix)
		return c.Walk(func() (*snapshot.Record, error) { return known.next(ctx) })
	}
	t := partCopy{job: j, merger: merger{j.Store, name}, bucket: b, partition: p, base: base}
	part, err := t.run(ctx, follow)
	if errors.Is(err, snapshot.ErrRestart) && len(base.Layers) > 0 {
		j.Compared.Add(1)
	}
	for attempt := 0; errors.Is(err, snapshot.ErrRestart) && attempt <= restarts; attempt++ {
		part, err = t.run(ctx, walk)
	}
	return part, err
}

// partCopy is what the attempts to copy one part share.
type partCopy struct {
	merger
	job       *Job
	bucket    snapshot.Bucket
	partition int
	base      *Part
}

// run makes one attempt, and returns base with the new layers.
func (t partCopy) run(ctx context.Context, read func(*snapshot.Copy) (snapshot.Position, error)) (*Part, error) {
	rows := &layerWriter{store: t.store, name: t.name}
	log := &logWriter{merger: t.merger, job: t.job, newest: map[string]snapshot.Record{}}
	c := &snapshot.Copy{
		Bucket:    t.bucket,
		Partition: uint32(t.partition),
		Call:      t.job.caller(ctx, t.bucket.Name),
		Log:       func(r snapshot.Record) error { return log.add(ctx, r) },
		Row: func(r snapshot.Record) error {
			t.job.Keys.Add(1)
			return rows.add(ctx, r)
		},
	}
	position, err := read(c)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(rows.flush(ctx), log.flush(ctx)); err != nil {
		return nil, err
	}
	layers := slices.Concat(withLayer(t.base.Layers, rows.chunks), log.layers)
	layers, err = t.tidy(ctx, layers, c.Live)
	if err != nil {
		return nil, err
	}
	return &Part{Position: position, Layers: layers}, nil
}

// logWriter turns changes in any order into layers. Its memory does not grow with their number.
type logWriter struct {
	merger
	job    *Job
	newest map[string]snapshot.Record
	bytes  int // of all records since the last layer, which keep their responses in memory
	layers [][]Chunk
}

func (w *logWriter) add(ctx context.Context, r snapshot.Record) error {
	w.newest[string(r.Key)] = r
	w.bytes += r.Size()
	if w.bytes < logBytes {
		return nil
	}
	return w.flush(ctx)
}

func (w *logWriter) flush(ctx context.Context) (err error) {
	layer := &layerWriter{store: w.store, name: w.name}
	for _, r := range slices.SortedFunc(maps.Values(w.newest), snapshot.ByKey) {
		if err := layer.add(ctx, r); err != nil {
			return err
		}
	}
	if err := layer.flush(ctx); err != nil {
		return err
	}
	w.job.Keys.Add(int64(len(w.newest)))
	w.bytes = 0
	clear(w.newest)
	layers := withLayer(w.layers, layer.chunks)
	w.layers, err = w.merge(ctx, layers, smallLayers(layers), true)
	return err
}
