package load

import (
	"bufio"
	"context"
	"crypto/tls"
	"net"
	"time"
)

const dialTimeout = 5 * time.Second

// conn is one worker's connection. It dials on first use and again after a failure. Cancelling ctx closes
// it, which aborts the request in progress.
type conn struct {
	ctx  context.Context
	addr string
	tls  *tls.Config // nil: plain TCP
	c    net.Conn
	r    *bufio.Reader
	w    []byte // the request being built
	b    []byte // the last reply's body
	stop func() bool
}

// open dials unless the connection is already open.
func (c *conn) open() error {
	if c.c != nil {
		return nil
	}
	d := net.Dialer{Timeout: dialTimeout}
	nc, err := d.DialContext(c.ctx, "tcp", c.addr)
	if err != nil {
		return err
	}
	if c.tls != nil {
		nc = tls.Client(nc, c.tls)
	}
	c.c, c.r = nc, bufio.NewReaderSize(nc, 16<<10)
	c.stop = context.AfterFunc(c.ctx, func() { nc.Close() })
	return nil
}

// Close drops the connection; the next request opens another.
func (c *conn) Close() {
	if c.c != nil {
		c.stop()
		c.c.Close()
		c.c = nil
	}
}
