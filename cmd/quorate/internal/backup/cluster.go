package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quoratedb/quorate/cmd/quorate/internal/rest"
	"github.com/quoratedb/quorate/node/snapshot"
)

// Workers is the number of parts in progress at a time, and so of requests.
const Workers = 4

const (
	// patience is how long one request is retried. It covers a failover or the restart of a node.
	patience = 2 * time.Minute
	// The pause between attempts doubles from pauseMin to pauseMax.
	pauseMin = 20 * time.Millisecond
	pauseMax = time.Second
)

// Job is one run of a backup, check, restore or prune. Its counters may be read while it runs.
type Job struct {
	Store  Store
	Client *rest.Client // Check and Prune need none
	// Note tells the operator something, in one line. It must be safe for concurrent use.
	Note func(format string, args ...any)
	// SaveEvery is the least time between two records of progress.
	SaveEvery time.Duration

	Parts, Done atomic.Int64 // parts to do, and done
	Keys        atomic.Int64 // records stored, restored or checked
	Traffic     atomic.Int64 // bytes exchanged with the cluster

	reached atomic.Bool // a node has answered
}

// do makes a request that may be repeated, until it succeeds, is refused or patience runs out.
func (j *Job) do(ctx context.Context, method, path, contentType string, body []byte) ([]byte, error) {
	r := rest.Request{Method: method, Path: path, Body: body, Header: http.Header{"Content-Type": {contentType}}}
	began := time.Now()
	for pause, noted := pauseMin, false; ; pause = min(2*pause, pauseMax) {
		reply, err := j.Client.Do(ctx, r)
		if err == nil {
			j.reached.Store(true)
			j.Traffic.Add(int64(len(body) + len(reply.Body)))
			return reply.Body, nil
		}
		if !j.passes(err) || time.Since(began) > patience {
			return nil, err
		}
		if pause == pauseMax && !noted {
			j.Note("retrying for up to %v: %v", patience, err)
			noted = true
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// passes reports whether waiting may help against err. It does not against a wrong address.
func (j *Job) passes(err error) bool {
	if p, ok := errors.AsType[*rest.Problem](err); ok {
		return p.Retryable
	}
	return j.reached.Load() && (errors.As(err, new(*rest.Unreachable)) || errors.As(err, new(*rest.Lost)))
}

func (j *Job) source(ctx context.Context) (*snapshot.Source, error) {
	body, err := j.do(ctx, http.MethodGet, "/v1/snapshots", "application/json", nil)
	if err != nil {
		return nil, err
	}
	s := &snapshot.Source{}
	if err := json.Unmarshal(body, s); err != nil || s.Partitions < 1 {
		return nil, errors.New("the reply to /v1/snapshots does not describe a cluster")
	}
	return s, nil
}

func (j *Job) sendJSON(ctx context.Context, method, path string, v any) error {
	body, err := json.Marshal(v)
	if err == nil {
		_, err = j.do(ctx, method, path, "application/json", body)
	}
	return err
}

// caller returns the snapshot.Copy.Call for a bucket.
func (j *Job) caller(ctx context.Context, bucket string) func(snapshot.Call, *snapshot.Message) (*snapshot.Message, error) {
	return func(call snapshot.Call, m *snapshot.Message) (*snapshot.Message, error) {
		body, err := j.do(ctx, http.MethodPost, fmt.Sprintf("/v1/snapshots/%s/%s", bucket, call), "application/octet-stream", m.Encode())
		if p, ok := errors.AsType[*rest.Problem](err); ok && call == snapshot.Scan && p.Status == http.StatusConflict {
			return nil, snapshot.ErrRestart
		} else if err != nil {
			return nil, err
		}
		return snapshot.Decode(body)
	}
}

// eachPart calls do for the parts from to to-1 of a bucket, several at a time, until one fails.
func eachPart(ctx context.Context, bucket string, from, to int, do func(ctx context.Context, part int) error) error {
	g, inner := errgroup.WithContext(ctx)
	g.SetLimit(Workers)
	for p := from; p < to && inner.Err() == nil; p++ {
		g.Go(func() error {
			if err := do(inner, p); err != nil {
				return fmt.Errorf("bucket %s, part %d: %w", bucket, p, err)
			}
			return nil
		})
	}
	err := g.Wait()
	if ctx.Err() != nil { // parts may have been left out
		return ctx.Err()
	}
	return err
}

// saver decides when to record progress: not before SaveEvery has passed, and for at most a twentieth of the
// time. It is not safe for concurrent use.
type saver struct {
	every time.Duration
	next  time.Time
}

func (j *Job) newSaver() *saver { return &saver{j.SaveEvery, time.Now().Add(j.SaveEvery)} }

func (s *saver) maybe(save func() error) error {
	began := time.Now()
	if began.Before(s.next) {
		return nil
	}
	err := save()
	if s.every > 0 {
		s.next = time.Now().Add(max(s.every, 20*time.Since(began)))
	}
	return err
}
