package sim

import (
	"fmt"
	"strings"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

func (w *World) name(s hashring.SID) string {
	if n := w.bySID[s]; n != nil {
		return n.name
	}
	return "nobody"
}

func (w *World) formatView(alive map[hashring.SID]bool) string {
	var names []string
	for _, n := range w.nodes {
		if alive[n.sid] {
			names = append(names, n.name)
		}
	}
	return strings.Join(names, " ")
}

func (w *World) logEvent(n *node, e step.Event) {
	switch e := e.(type) {
	case step.Message:
		h := e.Head()
		w.note("%s <- %s %s p%d #%x %v%s", n.name, w.name(h.From), e.Kind(), h.Partition, h.ID&0xffff, step.RefusalOf(e), formatStrong(e))
	case step.PeerDown:
		w.note("%s loses its connection to %s", n.name, w.name(hashring.SID(e)))
	case step.Synced:
		w.note("%s has synced batch %d", n.name, e.Batch.Seq)
	case *step.Loaded:
		w.note("%s has loaded %d rows", n.name, len(e.Rows))
	}
}

func formatStrong(m step.Message) (out string) {
	for _, sm := range step.StrongOf(m) {
		out += fmt.Sprintf("; %v", sm)
	}
	return out
}

var opNames = map[protocol.Op]string{
	protocol.OpGet:       "GET",
	protocol.OpPut:       "PUT",
	protocol.OpDelete:    "DELETE",
	protocol.OpIncrement: "INCREMENT",
	protocol.OpExpire:    "EXPIRE",
	protocol.OpInspect:   "INSPECT",
	protocol.OpList:      "LIST",
	protocol.OpAtomic:    "BATCH",
}

func formatRequest(c *call) string {
	r := c.req
	var b strings.Builder
	fmt.Fprintf(&b, "%s %s/%s", opNames[r.Op], r.Bucket, r.Key)
	if r.Op == protocol.OpPut {
		fmt.Fprintf(&b, " %s", valueName(r.Value))
	}
	if r.R != 0 {
		fmt.Fprintf(&b, " r=%d", r.R)
	}
	if r.W != 0 {
		fmt.Fprintf(&b, " w=%d", r.W)
	}
	if r.PW != 0 {
		fmt.Fprintf(&b, " pw=%d", r.PW)
	}
	if r.HasContext {
		fmt.Fprintf(&b, " context=%v", r.Context.Seen)
	}
	if r.HasAfter {
		fmt.Fprintf(&b, " after=%v", r.After.Seen)
	}
	return b.String()
}

func formatReply(c *call, r *step.Reply, wall int64) string {
	out := fmt.Sprintf("%s %s/%s: %v %v (%v)", opNames[c.req.Op], c.req.Bucket, c.req.Key, r.Code, r.Outcome, r.Receipt)
	if r.Object != nil && c.req.Op == protocol.OpGet {
		for _, s := range r.Object.Live(wall) {
			out += " " + valueName(s.Value)
		}
	}
	return out
}

// valueName returns the unique prefix of a value.
func valueName(v []byte) string {
	name, _, _ := strings.Cut(string(v), " ")
	return name
}
