package load

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quoratedb/quorate/internal/workload"
)

const (
	batchKeys = 500
	// A node runs 32 operations of each batch at a time, and many should share a sync. But several nodes on one machine
	// take each other for late if they have as many in flight as a single one can.
	batchesAlone   = 48
	batchesPerNode = 3
	batchAttempts  = 60
	batchPause     = time.Second // after a failed attempt
)

// Bulk writes or deletes every key of a key space by HTTP batches, as fast as the cluster takes them.
type Bulk struct {
	Addrs      []string // the batches go to these nodes in turn
	Bucket     string
	Keys       *Keyspace
	ValueBytes int                       // also selects the keys' names, as in a Phase
	Value      func(r *rand.Rand) []byte // nil: the key, followed by random bytes
	TTL        time.Duration             // 0: the values do not expire
	Delete     bool
	Ascending  bool // otherwise the keys come in scattered order
}

type batchOperation struct {
	Op    string `json:"op"`
	Key   string `json:"key"`
	Value []byte `json:"value,omitempty"`
	TTLMS int64  `json:"ttl_ms,omitempty"`
}

// Run sends all batches. It fails if one keeps failing for about a minute.
func (b Bulk) Run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(b.inFlight())
	for first := 0; first < b.Keys.n && ctx.Err() == nil; first += batchKeys {
		addr := b.Addrs[first/batchKeys%len(b.Addrs)]
		group.Go(func() error {
			body, err := json.Marshal(map[string]any{"operations": b.operations(first)})
			if err != nil {
				return err
			}
			return b.postUntilDone(ctx, addr, body)
		})
	}
	return group.Wait()
}

func (b Bulk) inFlight() int {
	if len(b.Addrs) == 1 && b.ValueBytes < largeFrom { // so many large ones would be refused in part, and written twice
		return batchesAlone
	}
	return batchesPerNode * len(b.Addrs)
}

func (b Bulk) operations(first int) (operations []batchOperation) {
	r := rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	for i := first; i < min(b.Keys.n, first+batchKeys); i++ {
		n := i
		if !b.Ascending {
			n = b.Keys.scatter(i)
		}
		key := b.Keys.Key(n, b.ValueBytes)
		if b.Delete {
			operations = append(operations, batchOperation{Op: "delete", Key: string(key)})
			continue
		}
		operations = append(operations, batchOperation{"put", string(key), b.value(key, r), b.TTL.Milliseconds()})
	}
	return operations
}

// value draws every byte anew. Slices of one buffer, as phases use them, would repeat and so compress.
func (b Bulk) value(key []byte, r *rand.Rand) []byte {
	if b.Value != nil {
		return b.Value(r)
	}
	value := make([]byte, b.ValueBytes)
	for i := copy(value, key); i < len(value); i++ {
		value[i] = byte(r.Uint32())
	}
	return value
}

func (b Bulk) postUntilDone(ctx context.Context, addr string, body []byte) (err error) {
	for range batchAttempts {
		err = b.post(ctx, addr, body)
		if err == nil {
			return nil
		}
		if err := workload.Sleep(ctx, batchPause); err != nil {
			return err
		}
	}
	return fmt.Errorf("a batch keeps failing: %w", err)
}

func (b Bulk) post(ctx context.Context, addr string, body []byte) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+addr+"/v1/kv/"+b.Bucket+":batch", bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Quorate-Timeout", "30s")
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	text, err := io.ReadAll(res.Body)
	err = errors.Join(err, res.Body.Close())
	if err != nil {
		return err
	}
	problem := bytes.Index(text, []byte(`"problem"`))
	if res.StatusCode != http.StatusOK || problem >= 0 {
		return fmt.Errorf("%s: %.300s", res.Status, text[max(problem, 0):])
	}
	return nil
}
