package load

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/protocol"
)

// framesDriver uses quorate's binary protocol. The workers pipeline their requests over a few shared
// connections, as an application's goroutines would.
//
// Options: bucket; conns is the number of connections to each address (default 2); mode=strong for a strong bucket.
type framesDriver struct {
	bucket string
	strong bool
	slots  []*framesSlot
}

func newFrames(addrs []string, o Opts) (Driver, error) {
	n, err := strconv.Atoi(o.or("conns", "2"))
	if err != nil || n < 1 {
		return nil, fmt.Errorf("option conns: %q is not a number above 0", o["conns"])
	}
	if o["bucket"] == "" {
		return nil, errors.New("driver frames needs option bucket")
	}
	d := &framesDriver{bucket: o["bucket"], strong: o["mode"] == "strong"}
	for range n {
		for _, a := range addrs {
			d.slots = append(d.slots, &framesSlot{addr: a})
		}
	}
	return d, nil
}

func (d *framesDriver) Close() {
	for _, s := range d.slots {
		s.drop(s.c)
	}
}

func (d *framesDriver) Worker(ctx context.Context, id int) (Worker, error) {
	w := &framesWorker{ctx: ctx, strong: d.strong, slot: d.slots[id%len(d.slots)], req: protocol.Request{Bucket: d.bucket}}
	_, err := w.slot.conn(ctx)
	return w, err
}

// framesSlot holds one connection. It dials on first use and again after a failure.
type framesSlot struct {
	addr string
	mu   sync.Mutex
	c    *client.FramesConn
}

func (s *framesSlot) conn(ctx context.Context) (*client.FramesConn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.c == nil {
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		c, err := client.DialFrames(ctx, s.addr, client.FramesConfig{Name: "bench"})
		if err != nil {
			return nil, err
		}
		s.c = c
	}
	return s.c, nil
}

// drop closes c unless it has already been replaced.
func (s *framesSlot) drop(c *client.FramesConn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c != nil && s.c == c {
		_ = c.Close() // the connection is discarded either way
		s.c = nil
	}
}

type framesWorker struct {
	ctx    context.Context
	strong bool
	slot   *framesSlot
	req    protocol.Request
	reply  protocol.Reply
}

func (w *framesWorker) Close() {}

func (w *framesWorker) Put(key, val []byte) error {
	w.req.Op = protocol.OpPut
	w.req.Key = key
	w.req.Value = val
	w.req.W = 2
	w.req.R = 0
	return w.do()
}

func (w *framesWorker) Delete(key []byte) error {
	w.req.Op = protocol.OpDelete
	w.req.Key = key
	w.req.Value = nil
	w.req.W = 2
	w.req.R = 0
	return w.do()
}

// Increment sends an idempotency key, as the Go client does.
func (w *framesWorker) Increment(key []byte) error {
	w.req = protocol.Request{Op: protocol.OpIncrement, Bucket: w.req.Bucket, Key: key, Delta: 1, IdempotencyKey: idempotencyKey()}
	return w.do()
}

func idempotencyKey() string {
	return strconv.FormatInt(time.Now().UnixMilli(), 10) + "-" + strconv.FormatUint(rand.Uint64()|1<<63, 16)
}

func (w *framesWorker) Get(key []byte, stale bool) ([]byte, error) {
	w.req.Op = protocol.OpGet
	w.req.Key = key
	w.req.Value = nil
	w.req.W = 0
	w.req.R = 2
	if stale {
		w.req.R = 1
	}
	err := w.do()
	if w.reply.Code == "key_not_found" {
		return nil, nil
	}
	return w.reply.Value, err
}

// do sends w.req and stores the result in w.reply.
func (w *framesWorker) do() error {
	w.reply = protocol.Reply{}
	if w.strong { // as the Go client does
		w.req.R = 0
		w.req.W = 0
		w.req.IdempotencyKey = ""
		if w.req.Op.Writes() {
			w.req.IdempotencyKey = idempotencyKey()
		}
	}
	c, err := w.slot.conn(w.ctx)
	if err != nil {
		return err
	}
	if err := c.Do(w.ctx, &w.req, &w.reply); err != nil {
		if w.ctx.Err() == nil {
			w.slot.drop(c)
		}
		return err
	}
	switch {
	case w.reply.Code == "overloaded":
		return ErrShed
	case w.reply.Status < 200 || w.reply.Status > 299:
		return fmt.Errorf("status %d %s: %.*s", w.reply.Status, w.reply.Code, quoteMax, w.reply.Detail)
	}
	return nil
}
