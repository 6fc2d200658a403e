package httpapi

import (
	"cmp"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/snapshot"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// The routes of "quorate backup". Package snapshot has their logic.

// snapshotWidth is how many requests of one call run concurrently in one room.
const snapshotWidth = 64

func (c *call) snapshotSource() {
	c.a.refresh.wait(c.ctx) // a backup must not miss a new bucket
	ring := c.a.b.Ring()
	if ring == nil || !ring.HasRing() {
		c.fail(render.Refuse(protocol.Starting, "the node does not know the ring yet"))
		return
	}
	out := snapshot.Source{Cluster: ring.Cluster, Partitions: len(ring.Partitions), Replicas: ring.Replicas, Owners: ring.Replicas, Buckets: []snapshot.Bucket{}}
	for p := range ring.Partitions {
		out.Owners = min(out.Owners, len(ring.Partitions[p].Replicas))
	}
	for _, b := range ring.Buckets {
		out.Buckets = append(out.Buckets, snapshot.BucketOf(&b))
	}
	slices.SortFunc(out.Buckets, func(x, y snapshot.Bucket) int { return cmp.Compare(x.Name, y.Name) })
	c.json(http.StatusOK, out)
}

func (c *call) scanSlice()      { c.serveSnapshot(snapshot.Scan) }
func (c *call) readRecords()    { c.serveSnapshot(snapshot.Read) }
func (c *call) restoreRecords() { c.serveSnapshot(snapshot.Restore) }

func (c *call) serveSnapshot(kind snapshot.Call) {
	body, f := c.snapshotResponse(kind)
	if f == nil {
		c.openAnswer()
		f = c.chargeAnswer(len(body))
	}
	if f != nil {
		c.fail(f)
		return
	}
	c.deliver(len(body), func() {
		c.openJSON("application/octet-stream")
		_, _ = c.Write(body) // if the client is gone, nobody is left to tell
	})
}

func (c *call) snapshotResponse(kind snapshot.Call) ([]byte, *render.Fault) {
	name, f := c.bucketName()
	var common step.Request
	if f == nil {
		f = parseCommon(c.h, &common, &c.p)
	}
	var body []byte
	if f == nil {
		body, f = c.body(snapshot.MaxMessage)
	}
	if f != nil {
		return nil, f
	}
	m, err := snapshot.Decode(body)
	if err != nil {
		return nil, render.Refuse(protocol.InvalidArgument, "the body is not a message of quorate backup; nothing was written")
	}
	c.catchUp(uint64(m.Bucket))
	if ring := c.a.b.Ring(); ring != nil && ring.Version < uint64(m.Bucket) { // it must not say that the bucket was deleted
		return nil, render.Refuse(protocol.Starting, "this node does not know the bucket yet")
	}
	b, _, f := c.find(name)
	if f != nil {
		return nil, f
	}
	deadline := c.a.Now().Add(cmp.Or(common.Timeout, step.DeadlineAt(c.a.RoundTrip())))
	out, failed := snapshot.Serve(kind, b, m, func(reqs []*step.Request) ([]*step.Reply, *step.Reply) { return c.doAll(reqs, deadline) })
	if failed != nil {
		return nil, render.FromReply(failed)
	}
	if kind == snapshot.Scan {
		c.a.Meter.backup.Store(&backupRead{b.Name, m.Partition, time.Now()})
	}
	if _, exists := c.a.b.Ring().BucketByID(b.ID); !exists { // shards look buckets up by name
		return nil, render.Refuse(protocol.BucketNotFound, "the bucket was deleted meanwhile")
	}
	return out.Encode(), nil
}

// doAll is a snapshot.Shards. It starts no request after one has failed.
func (c *call) doAll(reqs []*step.Request, deadline time.Time) ([]*step.Reply, *step.Reply) {
	all := make([]*step.Reply, len(reqs))
	var next atomic.Int64
	var failed atomic.Pointer[step.Reply]
	var wg sync.WaitGroup
	for range min(len(reqs), c.a.RoundTrip().Widen(snapshotWidth, farWidth)) {
		wg.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(reqs)) && failed.Load() == nil; i = next.Add(1) - 1 {
				if reqs[i].Timeout = deadline.Sub(c.a.Now()); reqs[i].Timeout <= 0 {
					all[i] = &step.Reply{Code: protocol.Overloaded, Detail: "the deadline passed before all keys were served"}
				} else {
					all[i] = c.do(c.ctx, reqs[i])
				}
				if !all[i].Answered() {
					failed.CompareAndSwap(nil, all[i])
				}
			}
		})
	}
	wg.Wait()
	return all, failed.Load()
}
