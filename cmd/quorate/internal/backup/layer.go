package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"

	"github.com/klauspost/compress/zstd"

	"github.com/quoratedb/quorate/node/snapshot"
)

const (
	// chunkBytes is the uncompressed size at which a chunk ends. A reader holds one chunk of each layer.
	chunkBytes = 4 << 20
	dataSuffix = ".data.zst"
	keysSuffix = ".keys.zst"
)

// The options are valid, so the constructors cannot fail.
var (
	compressor = sync.OnceValue(func() *zstd.Encoder {
		e, _ := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(Workers), zstd.WithEncoderLevel(zstd.SpeedFastest))
		return e
	})
	decompressor = sync.OnceValue(func() *zstd.Decoder {
		d, _ := zstd.NewReader(nil, zstd.WithDecoderConcurrency(Workers), zstd.WithDecoderMaxMemory(chunkBytes+snapshot.MaxMessage))
		return d
	})
)

// layerWriter writes records, which must come in key order, as chunks.
type layerWriter struct {
	store      Store
	name       func() string // of the next chunk
	data, keys []byte
	next       Chunk // what data has so far
	chunks     []Chunk
}

func (w *layerWriter) add(ctx context.Context, r snapshot.Record) error {
	w.data = snapshot.AppendRecord(w.data, &r)
	w.keys = snapshot.AppendRecord(w.keys, &snapshot.Record{Key: r.Key, Fingerprint: r.Fingerprint})
	w.next.Records++
	for i := range r.Values {
		w.next.ValueBytes += uint64(len(r.Values[i].Data))
	}
	if len(w.data) < chunkBytes {
		return nil
	}
	return w.flush(ctx)
}

func (w *layerWriter) flush(ctx context.Context) error {
	if len(w.data) == 0 {
		return nil
	}
	data, keys := compressor().EncodeAll(w.data, nil), compressor().EncodeAll(w.keys, nil)
	c := w.next
	c.Name = w.name()
	c.Data = fileOf(data)
	c.Keys = fileOf(keys)
	w.next = Chunk{}
	w.data = w.data[:0]
	w.keys = w.keys[:0]
	w.chunks = append(w.chunks, c)
	if err := w.store.Put(ctx, c.Name+dataSuffix, data); err != nil {
		return err
	}
	return w.store.Put(ctx, c.Name+keysSuffix, keys)
}

// readChunk returns the records of one of a chunk's files, after checking all of it.
func readChunk(ctx context.Context, s Store, c Chunk, suffix string) ([]byte, error) {
	want := c.file(suffix)
	data, err := s.Get(ctx, c.Name+suffix)
	if errors.Is(err, fs.ErrNotExist) { // R8
		data, err = s.Get(ctx, c.Name+suffix)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		err = errors.New("is missing")
	case err != nil:
		return nil, err
	case len(data) != want.Bytes:
		err = fmt.Errorf("has %d bytes instead of %d", len(data), want.Bytes)
	case fileOf(data) != want:
		err = errors.New("fails its checksum")
	default:
		data, err = decompressor().DecodeAll(data, nil)
		if err == nil {
			return data, nil
		}
		err = fmt.Errorf("cannot be decompressed: %w", err)
	}
	return nil, fmt.Errorf("%w: %v/%s%s %w", ErrDamaged, s, c.Name, suffix, err)
}

// partReader merges the layers of a part.
type partReader struct {
	store  Store
	suffix string
	layers []layerReader
	// With skipDamage, a damaged file of data is replaced by its file of keys. That tells which records to leave out,
	// so that no older layer's value takes their place. damage then has the errors of such files.
	skipDamage bool
	damage     faults
	// With keepDeleted, the records of deleted keys count as live.
	keepDeleted bool
}

type layerReader struct {
	chunks []Chunk // not read yet
	name   string  // of the current one
	rest   []byte  // of its records
	head   snapshot.Record
	taken  bool // head is used up
	values bool // the current chunk's records have their values
}

// readPart returns a reader of the part's files with the given suffix.
func readPart(s Store, p *Part, suffix string) *partReader {
	r := &partReader{store: s, suffix: suffix}
	for _, chunks := range p.Layers {
		r.layers = append(r.layers, layerReader{chunks: chunks, taken: true})
	}
	return r
}

// next returns the next live record in key order, or nil at the end.
func (r *partReader) next(ctx context.Context) (*snapshot.Record, error) {
	for {
		var least snapshot.Record
		for i := range r.layers {
			l := &r.layers[i]
			if err := r.advance(ctx, l); err != nil {
				return nil, err
			}
			if !l.taken && (least.Key == nil || snapshot.ByKey(l.head, least) <= 0) {
				least = l.head
			}
		}
		if least.Key == nil {
			return nil, nil
		}
		for i := range r.layers {
			l := &r.layers[i]
			l.taken = l.taken || bytes.Equal(l.head.Key, least.Key)
		}
		lost := r.suffix == dataSuffix && len(least.Values) == 0
		if least.Fingerprint != 0 && !lost || r.keepDeleted {
			return &least, nil
		}
	}
}

// advance reads the layer's next record if its head is used up and it has one.
func (r *partReader) advance(ctx context.Context, l *layerReader) (err error) {
	for l.taken && len(l.rest) == 0 && len(l.chunks) > 0 {
		if err := r.nextChunk(ctx, l); err != nil {
			return err
		}
	}
	if !l.taken || len(l.rest) == 0 {
		return nil
	}
	last := l.head
	l.head, l.rest, err = snapshot.DecodeRecord(l.rest)
	hasValues := l.head.Fingerprint != 0 && l.values
	l.taken = false
	if err != nil || snapshot.ByKey(last, l.head) >= 0 || hasValues != (len(l.head.Values) > 0) {
		return fmt.Errorf("%w: %v/%s%s has an invalid record", ErrDamaged, r.store, l.name, r.suffix)
	}
	return nil
}

// nextChunk reads the layer's next chunk.
func (r *partReader) nextChunk(ctx context.Context, l *layerReader) (err error) {
	c := l.chunks[0]
	l.chunks = l.chunks[1:]
	l.name = c.Name
	l.values = r.suffix == dataSuffix
	l.rest, err = readChunk(ctx, r.store, c, r.suffix)
	if r.skipDamage && errors.Is(err, ErrDamaged) {
		r.damage = append(r.damage, err)
		l.values = false
		l.rest, err = readChunk(ctx, r.store, c, keysSuffix)
	}
	return err
}

// each calls f with every live record.
func (r *partReader) each(ctx context.Context, f func(snapshot.Record) error) error {
	for {
		record, err := r.next(ctx)
		if record == nil {
			return err
		}
		if err := f(*record); err != nil {
			return err
		}
	}
}
