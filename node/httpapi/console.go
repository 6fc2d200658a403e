package httpapi

import (
	"github.com/quoratedb/quorate/node/api"
	"github.com/quoratedb/quorate/node/console"
)

// consoleFile serves the console's files. They hold no data, so anybody may have them: a browser must load
// the page before it can ask for a token.
func (c *call) consoleFile() {
	if !console.Serve(c.w, c.r) {
		c.fail(api.Refuse(api.NotFound, "the console has no such file; it starts at /console/"))
	}
}
