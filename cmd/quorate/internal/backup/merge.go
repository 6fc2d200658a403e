package backup

import (
	"context"
	"slices"

	"github.com/quoratedb/quorate/node/snapshot"
	"github.com/quoratedb/quorate/node/step"
)

const (
	// A part with more than fewLayers layers has its small ones merged.
	fewLayers = 8
	// deadBytesMin keeps a tiny part from being rewritten for the sake of less than a file's overhead.
	deadBytesMin = 1 << 10
)

// smallLayers returns the index from which layers should be merged into one, or len(layers) if none should.
//
// Those are the oldest layer that is no larger than all later ones together, and those later ones. Each merge therefore
// doubles the layer that a record is in, so a record is rewritten only a logarithmic number of times. The number of
// layers is logarithmic too, and a large one is left alone until as much has changed.
func smallLayers(layers [][]Chunk) int {
	from := len(layers)
	if len(layers) <= fewLayers {
		return from
	}
	later := 0
	for i, layer := range slices.Backward(layers) {
		size := 0
		for _, c := range layer {
			size += c.Data.Bytes
		}
		if size <= later {
			from = i
		}
		later += size
	}
	return from
}

// mostlyDead reports whether about a third of what the layers hold is deleted or overwritten, by bytes or by keys. It
// compares counts, and so reads no file. A deleted key has two records, its value's and its deletion's.
func mostlyDead(layers [][]Chunk, live step.Live) bool {
	var records, valueBytes, fileBytes uint64
	for _, c := range slices.Concat(layers...) {
		records += c.Records
		valueBytes += c.ValueBytes
		fileBytes += uint64(c.Data.Bytes)
		if c.Records == 0 { // format 1; the compressed size will do
			valueBytes += uint64(c.Data.Bytes)
		}
	}
	manyBytes := valueBytes > live.Bytes+max(live.Bytes/2, deadBytesMin)
	manyKeys := records > 2*live.Keys && fileBytes > deadBytesMin
	return len(layers) > 1 && (manyBytes || manyKeys)
}

// merger rewrites layers from their files, without the cluster.
type merger struct {
	store Store
	name  func() string // of the next chunk
}

// tidy returns the layers of a whole part, without its dead records if they are many, and with few layers.
func (m merger) tidy(ctx context.Context, layers [][]Chunk, live step.Live) ([][]Chunk, error) {
	from := smallLayers(layers)
	if mostlyDead(layers, live) {
		from = 0
	}
	return m.merge(ctx, layers, from, from > 0)
}

// merge replaces the layers from an index on by one. keepDeleted must be set if there are older layers, here or elsewhere.
func (m merger) merge(ctx context.Context, layers [][]Chunk, from int, keepDeleted bool) ([][]Chunk, error) {
	if from == len(layers) {
		return layers, nil
	}
	reader := readPart(m.store, &Part{Layers: layers[from:]}, dataSuffix)
	reader.keepDeleted = keepDeleted
	merged := &layerWriter{store: m.store, name: m.name}
	if err := reader.each(ctx, func(r snapshot.Record) error { return merged.add(ctx, r) }); err != nil {
		return nil, err
	}
	if err := merged.flush(ctx); err != nil {
		return nil, err
	}
	return withLayer(layers[:from], merged.chunks), nil
}

// withLayer returns layers with one more, unless that is empty. It does not change layers.
func withLayer(layers [][]Chunk, layer []Chunk) [][]Chunk {
	if len(layer) == 0 {
		return layers
	}
	return append(slices.Clip(layers), layer)
}
