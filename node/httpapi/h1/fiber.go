package h1

import "github.com/quoratedb/quorate/internal/socket"

const (
	// adoptAfter is the streak at which the loop takes a connection over. That costs several system calls and a second
	// stack, which a client with a single request should not pay. The TLS handshake is over by then too.
	adoptAfter = 2
	// MaxLoopBody is the largest request body that is read on the loop. A larger one may have to wait for memory.
	MaxLoopBody = bufferSize
)

// serveAsFiber serves all further requests on the loop. It returns false if the loop cannot take the connection.
func (c *conn) serveAsFiber() bool {
	c.fiber = c.s.cfg.Loop.Adopt(c.nc)
	if c.fiber == nil {
		return false
	}
	c.ctx = c.fiber.Context(c.ctx)
	c.reclaimSocket()
	c.fiber.Run(func() {
		defer c.survivePanic()
		for c.serveOne() {
			c.fiber.TakeTurns()
		}
	})
	return true
}

// leaveLoop lets the connection block, until it next waits for a request with an empty buffer.
func (c *conn) leaveLoop() {
	c.streak = 0
	c.fiber.StepAside()
}

// shareSocket lets another goroutine read and write instead of the fiber.
func (c *conn) shareSocket() {
	if c.fiber != nil {
		c.fiber.SetParking(socket.NoCalls)
	}
}

// reclaimSocket undoes shareSocket, once that goroutine has finished.
func (c *conn) reclaimSocket() {
	if c.fiber != nil {
		c.fiber.SetParking(socket.Reads | socket.Writes)
	}
}
