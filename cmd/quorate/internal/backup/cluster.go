package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/cmd/quorate/internal/connect"
	"github.com/quoratedb/quorate/node/snapshot"
	"github.com/quoratedb/quorate/protocol"
)

// Workers is the number of parts in progress at a time, and so of requests.
const Workers = 4

const (
	// patience is how long one request is retried. It covers a failover or the restart of a node.
	patience = 2 * time.Minute
	// Once that has run out, waiting as long for each further part could take days. For impatientFor times the
	// patience, requests are then retried only for patience/impatientShare.
	impatientFor   = 10
	impatientShare = 120
	// The pause between attempts doubles from pauseMin to pauseMax.
	pauseMin = 20 * time.Millisecond
	pauseMax = time.Second
)

// Job is one run of a backup, check, restore or prune. Its counters may be read while it runs.
type Job struct {
	Store  Store
	Client *client.Client // Check and Prune need none
	// Timeout is that of one request of Client. A failure after half of it counts as a sign of overload.
	Timeout time.Duration
	// Note tells the operator something, in one line. It must be safe for concurrent use.
	Note func(format string, args ...any)
	// SaveEvery is the least time between two records of progress.
	SaveEvery time.Duration
	// Patience is how long a request is retried; 0 means two minutes.
	Patience time.Duration

	Parts, Done atomic.Int64 // parts to do, and done
	Keys        atomic.Int64 // records stored, restored or checked
	Compared    atomic.Int64 // parts whose history did not reach back to their last copy
	Traffic     atomic.Int64 // bytes exchanged with the cluster

	reached atomic.Bool               // a node has answered
	gaveUp  atomic.Pointer[time.Time] // when the full patience last ran out
	batch   batchSize
}

// call sends one message, and asks each node at most once.
func (j *Job) call(ctx context.Context, bucket string, call snapshot.Call, m *snapshot.Message) ([]byte, error) {
	request := m.Encode()
	reply, err := j.Client.Admin().BackupCall(ctx, bucket, string(call), request)
	if err != nil {
		return nil, err
	}
	j.Traffic.Add(int64(len(request) + len(reply)))
	return reply, nil
}

// retry calls attempt until it succeeds, is refused or patience runs out.
func (j *Job) retry(ctx context.Context, attempt func() error) error {
	full := cmp.Or(j.Patience, patience)
	began := time.Now()
	noted := false
	for pause := pauseMin; ; pause = min(2*pause, pauseMax) {
		err := attempt()
		if err == nil {
			j.reached.Store(true)
			return nil
		}
		if !j.passes(err) {
			return err
		}
		gaveUp := j.gaveUp.Load()
		impatient := gaveUp != nil && time.Since(*gaveUp) < impatientFor*full
		if impatient && time.Since(began) > full/impatientShare {
			return err
		}
		if time.Since(began) > full {
			j.gaveUp.Store(new(time.Now()))
			return err
		}
		if pause == pauseMax && !noted {
			j.Note("retrying for up to %v: %v", full, err)
			noted = true
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// passes reports whether waiting may help against err. It does not against a wrong address.
func (j *Job) passes(err error) bool {
	if p, ok := connect.Refusal(err); ok {
		wrongAddress := p.Status == http.StatusNotFound && !j.reached.Load()
		return p.Retryable && !wrongAddress
	}
	return j.reached.Load() && errors.Is(err, client.ErrNoResponse)
}

func (j *Job) source(ctx context.Context) (*snapshot.Source, error) {
	var body []byte
	err := j.retry(ctx, func() (err error) {
		body, err = j.Client.Admin().BackupSource(ctx)
		return err
	})
	if err != nil {
		return nil, err
	}
	j.Traffic.Add(int64(len(body)))
	s := &snapshot.Source{}
	if err := json.Unmarshal(body, s); err != nil || s.Partitions < 1 {
		return nil, errors.New("the reply to /v1/snapshots does not describe a cluster")
	}
	return s, nil
}

func (j *Job) createBucket(ctx context.Context, settings protocol.BucketSettings) error {
	return j.retry(ctx, func() error {
		_, err := j.Client.Admin().CreateBucket(ctx, settings)
		return err
	})
}

func (j *Job) updateBucket(ctx context.Context, name string, settings protocol.BucketSettings) error {
	return j.retry(ctx, func() error {
		_, err := j.Client.Admin().UpdateBucket(ctx, name, settings)
		return err
	})
}

// caller returns the snapshot.Copy.Call for a bucket.
func (j *Job) caller(ctx context.Context, bucket string) func(snapshot.Call, *snapshot.Message) (*snapshot.Message, error) {
	return func(call snapshot.Call, m *snapshot.Message) (*snapshot.Message, error) {
		reply, err := j.callWithRecords(ctx, bucket, call, *m)
		if call == snapshot.Scan && connect.Status(err) == http.StatusConflict {
			return nil, snapshot.ErrRestart
		}
		return reply, err
	}
}

// callWithRecords makes a call with as many of m's first records as get through, if it has any. It fails with status 413
// only if the first record alone is too large.
func (j *Job) callWithRecords(ctx context.Context, bucket string, call snapshot.Call, m snapshot.Message) (*snapshot.Message, error) {
	var body []byte
	attempt := func() (err error) {
		m.Records = j.batch.take(m.Records)
		m.MaxBytes = j.batch.responseBytes()
		began := time.Now()
		body, err = j.call(ctx, bucket, call, &m)
		// Some proxies close the connection in place of a 413, so a lost reply counts however soon it is lost.
		lost := errors.Is(err, client.ErrNoResponse) && !errors.Is(err, client.ErrNoConnection)
		overtaxed := lost || j.passes(err) && time.Since(began) > j.Timeout/2
		if err == nil {
			j.batch.succeeded()
		} else if overtaxed {
			j.batch.tooSlow()
		}
		return err
	}
	err := j.retry(ctx, attempt)
	for connect.Status(err) == http.StatusRequestEntityTooLarge && len(m.Records) > 1 {
		j.batch.tooLarge(m.Records)
		err = j.retry(ctx, attempt)
	}
	if err != nil {
		return nil, err
	}
	return snapshot.Decode(body)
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
