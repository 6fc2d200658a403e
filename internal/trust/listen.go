package trust

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"time"
)

// recordHandshake is the first byte that a TLS client sends. No plain protocol of quorate starts with it.
const recordHandshake = 0x16

// Detect waits for the first byte of an accepted connection. If that starts a TLS handshake, it returns a
// *tls.Conn on which the handshake has not yet run. Otherwise it returns a connection that still has the
// byte to read: on Unix a *net.TCPConn is returned as it is. The caller sets the deadline, and closes c
// after an error.
func Detect(c net.Conn, config *tls.Config) (net.Conn, error) {
	first, err := peek(c)
	if errors.Is(err, errors.ErrUnsupported) {
		r := &replayed{Conn: c, first: make([]byte, 1)}
		_, err = io.ReadFull(c, r.first)
		c, first = r, r.first[0]
	}
	if err != nil {
		return nil, err
	}
	if first == recordHandshake {
		return tls.Server(c, config), nil
	}
	return c, nil
}

// replayed is a connection whose first byte has been read and is delivered again.
type replayed struct {
	net.Conn
	first []byte
}

func (r *replayed) Read(p []byte) (int, error) {
	if len(r.first) == 0 {
		return r.Conn.Read(p)
	}
	n := copy(p, r.first)
	r.first = r.first[n:]
	return n, nil
}

// CloseWrite half-closes the connection, if it supports that.
func (r *replayed) CloseWrite() error {
	if c, ok := r.Conn.(interface{ CloseWrite() error }); ok {
		return c.CloseWrite()
	}
	return errors.ErrUnsupported
}

const (
	// pendingMax bounds the connections that a listener has accepted but not handed over.
	pendingMax = 256
	// firstByteWait is how long a connection may stay silent. While pendingMax are waiting, the oldest gets
	// only firstByteCrowded.
	firstByteWait    = 10 * time.Second
	firstByteCrowded = 250 * time.Millisecond
)

// Listen returns a listener whose Accept returns what Detect does, so the caller decides whether to serve a
// connection that is not a *tls.Conn. A silent connection delays no other. Close also closes inner.
func Listen(inner net.Listener, config *tls.Config) net.Listener {
	l := &listener{Listener: inner, config: config, out: make(chan accepted), slots: make(chan struct{}, pendingMax), done: make(chan struct{})}
	l.wg.Go(l.run)
	return l
}

type listener struct {
	net.Listener
	config *tls.Config
	out    chan accepted
	slots  chan struct{}
	done   chan struct{}
	once   sync.Once
	wg     sync.WaitGroup

	mu     sync.Mutex
	silent []*arrival // oldest first
}

type accepted struct {
	conn net.Conn
	err  error
}

type arrival struct {
	conn net.Conn
	at   time.Time
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case a := <-l.out:
		return a.conn, a.err
	case <-l.done:
		return nil, net.ErrClosed
	}
}

func (l *listener) run() {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			if !l.deliver(accepted{err: err}) { // the caller of Accept backs off
				return
			}
			continue
		}
		l.takeSlot()
		a := &arrival{c, time.Now()}
		_ = c.SetReadDeadline(a.at.Add(firstByteWait)) // fails only if c is closed, and then so does Detect
		l.mu.Lock()
		l.silent = append(l.silent, a)
		select {
		case <-l.done:
			_ = c.Close()
		default:
		}
		l.mu.Unlock()
		l.wg.Go(func() { l.detect(a) })
	}
}

// takeSlot waits until fewer than pendingMax connections are pending. Close frees all slots.
func (l *listener) takeSlot() {
	l.mu.Lock()
	if len(l.slots) == pendingMax && len(l.silent) > 0 {
		_ = l.silent[0].conn.SetReadDeadline(l.silent[0].at.Add(firstByteCrowded))
	}
	l.mu.Unlock()
	l.slots <- struct{}{}
}

func (l *listener) detect(a *arrival) {
	defer func() { <-l.slots }()
	c, err := Detect(a.conn, l.config)
	l.mu.Lock()
	l.silent = slices.DeleteFunc(l.silent, func(o *arrival) bool { return o == a })
	l.mu.Unlock()
	if err != nil || c.SetReadDeadline(time.Time{}) != nil || !l.deliver(accepted{conn: c}) {
		_ = a.conn.Close()
	}
}

func (l *listener) deliver(a accepted) bool {
	select {
	case l.out <- a:
		return true
	case <-l.done:
		return false
	}
}

func (l *listener) Close() error {
	l.once.Do(func() { close(l.done) })
	err := l.Listener.Close()
	l.mu.Lock()
	for _, a := range l.silent {
		_ = a.conn.Close()
	}
	l.mu.Unlock()
	l.wg.Wait()
	return err
}
