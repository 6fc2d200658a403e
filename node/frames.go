package node

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/frames"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
)

// serveFrames starts the frames server if its port is open.
func (n *Node) serveFrames(p *ports) {
	if p.frames == nil {
		return
	}
	n.framesAddr = p.frames.Addr().String()
	frames.Serve(p.frames, frames.Config{
		Gate:    n.clients,
		Backend: backend{n},
		Self: func() render.Self {
			id := n.store.Identity()
			return render.Self{SID: id.SID, Node: n.cfg.Name, Cluster: id.Cluster}
		},
		MaxConns: n.maxConns.frames,
		Log:      n.log,
	})
}

// FramesAddr returns the listen address for frames, or "" if they are disabled.
func (n *Node) FramesAddr() string { return n.framesAddr }

// Submit implements frames.Backend.
func (b backend) Submit(ring *hashring.Ring, reqs []*step.Request) {
	for len(reqs) > submitMax {
		b.n.router.submit(ring, reqs[:submitMax])
		reqs = reqs[submitMax:]
	}
	b.n.router.submit(ring, reqs)
}
