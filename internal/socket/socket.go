// Package socket reads and writes TCP connections without involving Go's scheduler, and polls them for an event loop.
//
// Go assumes that any system call may block. It wakes its monitor thread for each one, and that thread
// hands the processor to another as soon as a call takes 20 us, as writes often do. A socket of package net
// never blocks, so all of this is wasted. See docs/design/2026-12-29-event-loop.md.
package socket

import (
	"context"
	"net"
)

// Listen is net.Listen for TCP.
func Listen(addr string) (net.Listener, error) {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, err
	}
	return listener{l}, nil
}

type listener struct{ net.Listener }

func (l listener) Accept() (net.Conn, error) { return wrap(l.Listener.Accept()) }

// Dial is net.Dialer.DialContext for TCP.
func Dial(ctx context.Context, addr string) (net.Conn, error) {
	return wrap(new(net.Dialer).DialContext(ctx, "tcp", addr))
}

// WriteBuffers writes to any connection, with one system call where it can. It changes the list, but not the bytes.
func WriteBuffers(c net.Conn, buffers net.Buffers) (int64, error) {
	if ours, ok := c.(vectored); ok {
		return ours.writeBuffers(buffers)
	}
	return buffers.WriteTo(c)
}

type vectored interface {
	writeBuffers(net.Buffers) (int64, error)
}

// WriteBehind is a connection that can take a write without waiting for its peer. A deadline cannot do that beneath TLS,
// which does not survive a write that fails halfway.
type WriteBehind interface {
	// SetWriteBehind makes Write keep what the socket does not take at once. The first Write after it is turned off
	// sends that first. The caller bounds the memory, and must use no other way to write, such as WriteBuffers.
	SetWriteBehind(on bool)
	// Unsent returns how many bytes are kept. It waits for a Write in progress.
	Unsent() int
}

// Beneath returns the socket of a plain or TLS connection, or nil if it cannot write behind.
func Beneath(c net.Conn) WriteBehind {
	if layer, ok := c.(interface{ NetConn() net.Conn }); ok {
		return Beneath(layer.NetConn())
	}
	socket, _ := c.(WriteBehind)
	return socket
}
