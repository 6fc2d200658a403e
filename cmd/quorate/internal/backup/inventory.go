package backup

import (
	"context"
	"path"
	"sync"
)

// inventory finds the files that are missing or have the wrong length. It lists each directory once, and reads only
// the files that a listing casts doubt on. It is safe for concurrent use.
type inventory struct {
	store    Store
	mu       sync.Mutex
	listings map[string]Listing // by backup
}

func newInventory(s Store) *inventory { return &inventory{store: s, listings: map[string]Listing{}} }

// check returns an error that wraps ErrDamaged if a file of one of the chunks is missing or has the wrong length.
func (v *inventory) check(ctx context.Context, chunks []Chunk) error {
	for _, c := range chunks {
		listing, err := v.list(ctx, path.Dir(c.Name))
		if err != nil {
			return err
		}
		for _, suffix := range []string{dataSuffix, keysSuffix} {
			if listing[path.Base(c.Name)+suffix].Bytes == int64(c.file(suffix).Bytes) {
				continue
			}
			if _, err := readChunk(ctx, v.store, c, suffix); err != nil {
				return err
			}
		}
	}
	return nil
}

func (v *inventory) list(ctx context.Context, id string) (Listing, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if listing, ok := v.listings[id]; ok {
		return listing, nil
	}
	listing, err := v.store.List(ctx, id)
	if err == nil {
		v.listings[id] = listing
	}
	return listing, err
}
