package scale

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/quoratedb/quorate/bench/load"
	"github.com/quoratedb/quorate/bench/servers"
	"github.com/quoratedb/quorate/internal/workload"
	"github.com/quoratedb/quorate/protocol"
)

var (
	eventual = protocol.Bucket{Name: "eventual", Mode: "eventual", Conflict: "lww", N: 3, R: 2, W: 2}
	strong   = protocol.Bucket{Name: "strong", Mode: "strong"}
)

func small(ctx context.Context, b *bench) error {
	sizes := []int{3, 5}
	var clusters []*servers.Quorate
	for _, nodes := range sizes {
		for _, bin := range b.builds {
			q, err := b.StartCluster(ctx, bin, nodes)
			if err != nil {
				return err
			}
			defer kill(q)
			clusters = append(clusters, q)
		}
	}
	for _, bucket := range []protocol.Bucket{eventual, strong} {
		for _, q := range clusters {
			if err := q.CreateBucket(ctx, bucket); err != nil {
				return err
			}
		}
		if err := workload.Sleep(ctx, b.window); err != nil { // wait out the first replica comparison
			return err
		}
		ms, err := idle(ctx, b.window, clusters...)
		if err != nil {
			return err
		}
		for i, nodes := range sizes {
			b.add(fmt.Sprintf("%d idle nodes, %s bucket: CPU ms per second", nodes, bucket.Mode), ms[2*i], ms[2*i+1])
		}
	}
	return nil
}

func large(ctx context.Context, b *bench) error {
	var took [2]string
	var ms [2]float64
	for i, bin := range b.builds {
		var err error
		took[i], ms[i], err = b.largeCluster(ctx, bin)
		if err != nil {
			return fmt.Errorf("%s: %w", bin, err)
		}
		fmt.Fprintf(os.Stderr, "%s: stable after: %s; %.1f CPU ms per second\n", bin, took[i], ms[i])
	}
	b.rows = append(b.rows, row{
		Name: fmt.Sprintf("%d nodes, %d partitions: time to stabilise after a strong bucket is created", b.nodes, b.partitions),
		New:  took[0],
		Old:  took[1],
	})
	b.add("the same without clients: CPU ms per second", ms[0], ms[1])
	return nil
}

// largeCluster measures one build. If the cluster does not stabilise, took says so and the CPU time is
// measured anyway.
func (b *bench) largeCluster(ctx context.Context, bin string) (took string, ms float64, err error) {
	q, err := b.StartCluster(ctx, bin, b.nodes, fmt.Sprint("QUORATE_PARTITIONS=", b.partitions))
	if err != nil {
		return "", 0, err
	}
	defer kill(q)
	if _, err := awaitStable(ctx, q, time.Now(), b.patience, 0); err != nil {
		return "", 0, fmt.Errorf("before the bucket was created: %w", err)
	}
	began := time.Now()
	if err := q.CreateBucket(ctx, strong); err != nil {
		return "", 0, err
	}
	switch after, err := awaitStable(ctx, q, began, b.patience, b.partitions); {
	case errors.Is(err, errUnstable):
		took = fmt.Sprint("not within ", b.patience)
	case err != nil:
		return "", 0, err
	default:
		took = fmt.Sprintf("%.1f s", after.Seconds())
	}
	all, err := idle(ctx, b.window, q)
	if err != nil {
		return "", 0, err
	}
	return took, all[0], nil
}

const (
	listKeys  = 50_000
	listPages = 200
)

func list(ctx context.Context, b *bench) error {
	var clusters []*servers.Quorate
	for _, bin := range b.builds {
		q, err := b.StartCluster(ctx, bin, 3)
		if err != nil {
			return err
		}
		defer kill(q)
		if err := fill(ctx, q); err != nil {
			return err
		}
		clusters = append(clusters, q)
	}
	for _, query := range []string{"limit=100", "limit=1000", "limit=100&values=true"} {
		before := cpuTimes(clusters)
		for i := range listPages {
			for _, q := range clusters {
				status, body, err := q.Get(ctx, i%3, "/v1/kv/"+eventual.Name+"?"+query)
				if err != nil || status != http.StatusOK {
					return errors.Join(fmt.Errorf("listing: status %d: %s", status, body), err)
				}
			}
		}
		after := cpuTimes(clusters)
		b.add("listing with `"+query+"`: CPU ms per page", (after[0]-before[0])/listPages, (after[1]-before[1])/listPages)
	}
	return nil
}

func fill(ctx context.Context, q *servers.Quorate) error {
	if err := q.CreateBucket(ctx, eventual); err != nil {
		return err
	}
	d, err := load.Open("frames", q.FrameAddrs(), load.Opts{"bucket": eventual.Name})
	if err != nil {
		return err
	}
	defer d.Close()
	r, err := load.RunSpec(ctx, d, load.NewKeyspace(listKeys), "load:64:80:uniform", load.Options{
		System:  "quorate",
		LoadMax: 5 * time.Minute,
	})
	if err == nil && r.Errs > 0 {
		err = fmt.Errorf("%d of %d writes failed; first error: %s", r.Errs, r.Ops, r.FirstErr)
	}
	return err
}

// kill stops a cluster without waiting for primaries to be handed over.
func kill(q *servers.Quorate) {
	for i := range q.Addrs() {
		q.Kill(i)
	}
}
