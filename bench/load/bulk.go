package load

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"golang.org/x/sync/errgroup"
)

// A bulk load has as many batches in flight as a restore, and of the same size.
const (
	batchKeys = 500
	batches   = 4
)

// Bulk fills a bucket with random values by HTTP batches, as fast as the cluster takes them.
type Bulk struct {
	Addr       string
	Bucket     string
	Keys       int // the size of the key space
	Step       int // every Step-th key is written
	ValueBytes int
}

// Run writes the keys. It fails if a batch fails more than ten times.
func (b Bulk) Run(ctx context.Context) error {
	type operation struct {
		Op    string `json:"op"`
		Key   string `json:"key"`
		Value []byte `json:"value"`
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(batches)
	for first := 0; first < b.Keys; first += batchKeys * b.Step {
		g.Go(func() error {
			var ops []operation
			for i := first; i < min(b.Keys, first+batchKeys*b.Step); i += b.Step {
				ops = append(ops, operation{"put", fmt.Sprintf("key%012d", i), make([]byte, b.ValueBytes)})
				_, _ = rand.Read(ops[len(ops)-1].Value) // it never fails
			}
			body, err := json.Marshal(map[string]any{"operations": ops})
			return cmp.Or(err, b.post(ctx, body))
		})
	}
	return g.Wait()
}

// post sends a batch until all its operations have succeeded.
func (b Bulk) post(ctx context.Context, body []byte) error {
	for attempt := 0; ; attempt++ {
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+b.Addr+"/v1/kv/"+b.Bucket+":batch", bytes.NewReader(body))
		if err != nil {
			return err
		}
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			return err
		}
		text, err := io.ReadAll(res.Body)
		if err = errors.Join(err,
			res.Body.Close()); err != nil || res.StatusCode == http.StatusOK && !bytes.Contains(text, []byte(`"problem"`)) {
			return err
		}
		if attempt == 10 {
			return fmt.Errorf("a batch keeps failing: %.300s", text)
		}
	}
}
