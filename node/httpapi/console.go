package httpapi

import (
	"github.com/quoratedb/quorate/node/console"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// consoleFile serves the console's files. They hold no data, so anybody may have them: a browser must load
// the page before it can ask for a token.
func (c *call) consoleFile() {
	if !console.Serve(c.w, c.r) {
		c.fail(render.Refuse(protocol.NotFound, "the console has no such file; it starts at /console/"))
	}
}
