package httpapi

import (
	"net/http"

	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/httpapi/internal/web"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/snapshot"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// The routes of "quorate backup". Package snapshot has their logic.

func (s *Server) snapshotSource(c *web.Call) *render.Fault {
	c.RefreshRing() // a backup must not miss a new bucket
	ring := s.gate.Ring()
	if ring == nil || !ring.HasRing() {
		return noRingYet()
	}
	return c.JSON(http.StatusOK, snapshot.SourceOf(ring))
}

func (s *Server) snapshotCall(c *web.Call, kind snapshot.Call) *render.Fault {
	response, fault := s.serveSnapshot(c, kind)
	if fault != nil {
		return fault
	}
	body := response.Encode()
	c.Answer.Open()
	if fault := c.Answer.Charge(len(body)); fault != nil {
		return fault
	}
	c.Answer.Deliver(len(body), func() error {
		c.Answer.Begin(protocol.TypeOctets)
		_, err := c.Answer.Write(body)
		return err
	})
	return nil
}

func (s *Server) serveSnapshot(c *web.Call, kind snapshot.Call) (*snapshot.Message, *render.Fault) {
	req, fault := parseForManyKeys(c, protocol.OpScan, c.Var("bucket"))
	if fault != nil {
		return nil, fault
	}
	body, fault := c.Body(snapshot.MaxMessage)
	if fault != nil {
		return nil, fault
	}
	message, err := snapshot.Decode(body)
	if err != nil {
		return nil, invalid("the body is not a message of quorate backup; nothing was written")
	}
	createdAt := uint64(message.Bucket) // a bucket's id is the ring version that created it
	bucket, _, fault := c.FindSince(req.Bucket, createdAt)
	if gate.Behind(s.gate.Ring(), createdAt) { // the node must not say that the bucket was deleted
		return nil, render.Refuse(protocol.Starting, "this node does not know the bucket yet")
	}
	if fault != nil {
		return nil, fault
	}

	shards := func(r *step.Request) *step.Reply {
		r.Timeout = req.Timeout
		return c.Visit.Do(c.Context(), r)
	}
	response, failed := snapshot.Serve(kind, bucket, message, shards)
	if failed != nil {
		return nil, render.FromReply(failed)
	}
	if kind == snapshot.Scan {
		s.gate.Meter().NoteBackup(bucket.Name, message.Partition)
	}
	if _, exists := s.gate.Ring().BucketByID(bucket.ID); !exists { // shards look buckets up by name
		return nil, render.Refuse(protocol.BucketNotFound, "the bucket was deleted meanwhile")
	}
	return response, nil
}
