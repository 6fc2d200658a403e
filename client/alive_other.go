//go:build !unix

package client

// alive cannot poll the socket on this platform. If the connection turns out to be closed, the call
// retries on another one without penalizing the node.
func (c *httpConn) alive() bool { return c.br.Buffered() == 0 }
