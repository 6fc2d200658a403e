package httpapi

import (
	"net/http"
	"strings"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

type inspectJSON struct {
	Key         string           `json:"key"`             // invalid UTF-8 is replaced by U+FFFD
	Key64       string           `json:"key64,omitempty"` // the exact key, if it is not UTF-8
	Partition   uint32           `json:"partition"`
	Epoch       uint64           `json:"epoch"`
	RingVersion uint64           `json:"ring_version"`
	Replicas    []inspectReplica `json:"replicas"`
}

type inspectReplica struct {
	Node   string   `json:"node"`
	SID    string   `json:"sid"`
	Role   string   `json:"role"`  // owner or fallback
	State  string   `json:"state"` // present, tombstone, absent, unreachable, suspect, building
	ETag   string   `json:"etag"`  // empty if the replica holds nothing
	Dots   []string `json:"dots"`
	Size   int      `json:"size"` // approximate bytes
	HLC    string   `json:"hlc,omitempty"`
	AgeMS  *int64   `json:"age_ms,omitempty"` // since the newest timestamp, by this node's clock
	InSync bool     `json:"in_sync"`          // equal to the join of all owners that answered
}

// inspect shows each owner's and hint holder's copy of a key. It does not repair.
func (c *call) inspect() {
	req, f := c.data(protocol.OpInspect)
	if f != nil {
		c.fail(f)
		return
	}
	if c.p.noneMatch != "" || c.p.match != "" || c.p.consistency != "" || req.HasAfter {
		c.fail(render.Refuse(protocol.InvalidArgument, "inspect queries every replica and does not accept conditions or a consistency level"))
		return
	}
	req.OwnerOnly = false // any node can query the replicas
	rep := c.do(c.ctx, req)
	if f := render.FromReply(rep); f != nil {
		c.fail(f)
		return
	}
	ring := c.a.b.Ring()
	out := inspectJSON{Key: strings.ToValidUTF8(string(req.Key), "\uFFFD"), Partition: rep.Partition, Epoch: rep.Epoch,
		RingVersion: rep.RingVersion, Replicas: make([]inspectReplica, 0, len(rep.Inspect))}
	if text, key64 := keyJSON(req.Key); text == nil {
		out.Key64 = key64
	}
	for i := range rep.Inspect {
		out.Replicas = append(out.Replicas, c.replica(ring, &rep.Inspect[i], rep.AtMS))
	}
	c.json(http.StatusOK, out)
}

func (c *call) replica(ring *hashring.Ring, row *step.InspectRow, nowMS int64) inspectReplica {
	r := inspectReplica{Node: c.a.self.NodeName(ring, row.Store), SID: row.Store.String(), Role: "owner", State: row.State.String(),
		Dots: []string{}, Size: row.Size, InSync: row.InSync}
	if row.Fallback {
		r.Role = "fallback"
	}
	switch {
	case !row.Version.IsZero():
		r.ETag = render.VersionETag(row.Version)
	case row.Hash != 0:
		r.ETag = protocol.ETag(row.Hash)
	}
	for _, d := range row.Dots {
		r.Dots = append(r.Dots, strings.Trim(render.SiblingETag(d), `"`))
	}
	if row.HLC != 0 {
		r.HLC = hlcText(row.HLC)
		age := max(0, nowMS-row.HLC.MS())
		r.AgeMS = &age
	}
	return r
}
