package h1

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quoratedb/quorate/internal/intake"
)

// within checks that a timeout fired on time, or up to two ticks late.
func within(t *testing.T, what string, got, want time.Duration) {
	t.Helper()
	if got < want || got > want+3*tickEvery {
		t.Errorf("%s: ended after %v, want %v", what, got, want)
	}
}

func TestTimeouts(t *testing.T) {
	bubble(t, func(t *testing.T) {
		r := newRig(t)
		defer r.close()
		c := r.dial()
		within(t, "nothing comes", c.ended(), 10*time.Second)
		c = r.dial()
		c.send("GET /fast HT")
		within(t, "half a head", c.ended(), 10*time.Second)
		c = r.dial()
		c.send(fastGet)
		c.want(fastAnswer)
		within(t, "idle", c.ended(), 180*time.Second)
		c = r.dial()
		c.send(fastGet + "GET /fast HT")
		c.want(fastAnswer)
		within(t, "half of the second head", c.ended(), 10*time.Second)
		c = r.dial()
		c.send("GET /slow HTTP/1.1\r\nHost: n\r\n\r\n")
		c.want(`other /slow "" <nil>`)
		within(t, "idle after the other road", c.ended(), 180*time.Second)
	})
}

// Trickling a head does not extend its timeout.
func TestSlowHead(t *testing.T) {
	bubble(t, func(t *testing.T) {
		r := newRig(t)
		defer r.close()
		c := r.dial()
		var sender sync.WaitGroup
		defer sender.Wait()
		sender.Go(func() {
			for i := range fastGet {
				if _, err := c.Write([]byte{fastGet[i]}); err != nil {
					return
				}
				time.Sleep(time.Second)
			}
		})
		within(t, "byte by byte", c.ended(), 10*time.Second)
	})
}

// A slow body gets an error response and the connection closes. Each part does not restart the timeout.
func TestSlowBody(t *testing.T) {
	for _, framing := range []string{"Content-Length: 1000\r\n\r\n", "Transfer-Encoding: chunked\r\n\r\n3e8\r\n"} {
		bubble(t, func(t *testing.T) {
			r := newRig(t)
			defer r.close()
			c := r.dial()
			var sender sync.WaitGroup
			defer sender.Wait()
			sender.Go(func() {
				_, err := io.WriteString(c, "PUT /fast HTTP/1.1\r\nHost: n\r\n"+framing)
				for err == nil {
					_, err = c.Write([]byte{'x'})
					time.Sleep(time.Second)
				}
			})
			began := time.Now()
			res, _ := c.get()
			want := bodyBegin
			if strings.HasPrefix(framing, "Tr") {
				want = 60 * time.Second
			}
			within(t, "body", time.Since(began), want)
			if res.StatusCode != 400 || !res.Close {
				t.Errorf("unexpected response %v", res)
			}
			_ = c.Close()
		})
	}
}

// A client that does not read its response is disconnected.
func TestSlowReader(t *testing.T) {
	bubble(t, func(t *testing.T) {
		r := newRig(t)
		defer r.close()
		c := r.dial()
		c.send(fastGet)
		time.Sleep(70 * time.Second)
		synctest.Wait()
		if n := r.port.Stats().Conns; n != 0 {
			t.Errorf("%d connections are open after 70s, want 0", n)
		}
	})
}

// A request may run for long. Its context is cancelled when the client disconnects.
func TestLongRequests(t *testing.T) {
	bubble(t, func(t *testing.T) {
		r := newRig(t)
		defer r.close()
		end, left := make(chan struct{}), make(chan time.Duration, 1)
		r.serve = func(x *Exchange) {
			began := time.Now()
			select {
			case <-end:
			case <-x.Context().Done():
				left <- time.Since(began)
			}
		}
		c := r.dial()
		c.send(fastGet)
		time.Sleep(10 * time.Minute) // no limit
		synctest.Wait()
		c.send(fastGet) // read ahead while the first one is served
		time.Sleep(time.Second)
		close(end)
		c.want(fastAnswer)
		c.want(fastAnswer)
		end = make(chan struct{})
		c.send("PUT /fast HTTP/1.1\r\nHost: n\r\nContent-Length: 3\r\n\r\n")
		time.Sleep(10 * time.Second)
		c.send("abc") // the body too
		time.Sleep(10 * time.Second)
		close(end)
		c.want(`PUT /fast? [] [] "abc"`)
		end = make(chan struct{})
		c.send(fastGet)
		synctest.Wait()
		_ = c.Close()
		within(t, "context", <-left, watchAfter)
	})
}

// The same holds for a connection that is lent to net/http.
func TestLeavingALentConnection(t *testing.T) {
	bubble(t, func(t *testing.T) {
		r := newRig(t)
		defer r.close()
		left := make(chan struct{})
		r.other = func(_ http.ResponseWriter, req *http.Request) {
			<-req.Context().Done()
			close(left)
		}
		c := r.dial()
		c.send("GET /slow HTTP/1.1\r\nHost: n\r\n\r\n")
		synctest.Wait()
		_ = c.Close()
		<-left
	})
}

// Shutdown answers what has been asked, closes what is idle at once, and takes
// nothing new.
func TestShutdown(t *testing.T) {
	bubble(t, func(t *testing.T) {
		r := newRig(t)
		release := make(chan struct{})
		r.serve = func(*Exchange) { <-release }
		r.other = func(w http.ResponseWriter, _ *http.Request) {
			<-release
			_, _ = io.WriteString(w, "other")
		}
		unused := r.dial()
		fast := r.dial()
		slow := r.dial()
		fast.send(fastGet)
		slow.send("GET /slow HTTP/1.1\r\nHost: n\r\n\r\n")
		synctest.Wait()
		shut := make(chan error, 1)
		go func() { shut <- r.gate.Shutdown(context.Background()) }()
		if d := unused.ended(); d != 0 {
			t.Errorf("an unused connection stays for %v", d)
		}
		synctest.Wait()
		select {
		case err := <-shut:
			t.Fatalf("not waited for: %v", err)
		default:
		}
		close(release)
		if res := fast.want(fastAnswer); !res.Close {
			t.Error("the fast answer does not say that the connection ends")
		}
		if res := slow.want("other"); !res.Close {
			t.Error("the other answer does not say that the connection ends")
		}
		fast.ended()
		slow.ended()
		if err := <-shut; err != nil {
			t.Error(err)
		}
	})
}

func TestShutdownThatTakesTooLong(t *testing.T) {
	bubble(t, func(t *testing.T) {
		r := newRig(t)
		r.serve = func(x *Exchange) { <-x.Context().Done() }
		c := r.dial()
		c.send(fastGet)
		synctest.Wait()
		if err := r.gate.Shutdown(ctxOf(t.Context(), time.Second)); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Shutdown returned %v, want DeadlineExceeded", err)
		}
	})
}

// The server never exceeds MaxConns. It evicts idle connections, but not busy ones.
func TestConnectionBound(t *testing.T) {
	bubble(t, func(t *testing.T) {
		r := newRig(t, func(cfg *rigConfig) { cfg.MaxConns = 8 })
		defer r.close()
		for range 8 {
			c := r.dial()
			c.send(fastGet)
			c.want(fastAnswer)
		}
		began := time.Now()
		late := r.dial()
		late.send(fastGet)
		late.want(fastAnswer)
		if d := time.Since(began); d <= 0 || d > 2*tickEvery {
			t.Errorf("the ninth was served after %v", d)
		}
		synctest.Wait()
		if n := r.port.Stats().Conns; n != 8 {
			t.Errorf("%d connections: one of the first should have ended", n)
		}
	})
}

// Silent connections neither lock out new clients nor displace active ones.
func TestSilentConnectionsMakeRoom(t *testing.T) {
	bubble(t, func(t *testing.T) {
		r := newRig(t, func(cfg *rigConfig) { cfg.MaxConns = 8 })
		defer r.close()
		began := time.Now()
		used := r.dial()
		used.send(fastGet)
		used.want(fastAnswer)
		for range 50 {
			r.dial()
		}
		for _, c := range []*client{r.dial(), used} {
			c.send(fastGet)
			c.want(fastAnswer)
		}
		if d := time.Since(began); d != 0 {
			t.Errorf("it took %v", d)
		}
	})
}

// Nor do connections that have stalled for a second or two in a request or response, on either path.
func TestSlowConnectionsMakeRoom(t *testing.T) {
	for _, half := range []string{
		fastGet + "GET /fast HT",
		"PUT /fast HTTP/1.1\r\nHost: n\r\nContent-Length: 10\r\n\r\nx",
		"POST /other HTTP/1.1\r\nHost: n\r\nContent-Length: 10\r\n\r\nx",
		"POST /other HTTP/1.1\r\nHost: n\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nx\r\n",
		fastGet,                                  // nobody reads the answer
		"GET /other HTTP/1.1\r\nHost: n\r\n\r\n", // nor this one
	} {
		bubble(t, func(t *testing.T) {
			r := newRig(t, func(cfg *rigConfig) { cfg.MaxConns = 8 })
			defer r.close()
			for range 8 {
				r.dial().send(half)
			}
			began := time.Now()
			for range 20 {
				c := r.dial()
				c.send(fastGet)
				c.want(fastAnswer)
				c.Close()
			}
			if d := time.Since(began); d > 3*tickEvery {
				t.Errorf("%q: it took %v", half, d)
			}
		})
	}
}

// Unfinished long heads share a bounded budget and are evicted for one that completes.
func TestHalfHeadsGiveWay(t *testing.T) {
	for _, before := range []string{"", fastGet} {
		bubble(t, func(t *testing.T) {
			heads := intake.New(64<<10, nil)
			r := newRig(t, func(cfg *rigConfig) { cfg.Memory = heads })
			long := "GET /fast HTTP/1.1\r\nHost: n\r\nX-Long: " + strings.Repeat("x", 12<<10)
			for range 20 {
				c := r.dial()
				if before != "" {
					c.send(before)
					c.want(fastAnswer)
				}
				c.send(long)
				synctest.Wait()
			}
			if s := heads.Stats(); s.Used == 0 || s.Used > s.Limit {
				t.Errorf("unexpected result %+v", s)
			}
			time.Sleep(2 * time.Second)
			c := r.dial()
			for range 2 {
				c.send(long + "\r\n\r\n")
				c.want(fastAnswer)
			}
			r.close()
			synctest.Wait()
			if s := heads.Stats(); s.Used != 0 || s.GaveWay == 0 {
				t.Errorf("got the memory stats %+v after closing, want Used 0 and GaveWay above 0", s)
			}
		})
	}
}

// A long head that is complete gives way too, whatever its client then keeps the node waiting for. Anybody can send
// one, and all ports need the memory.
func TestWholeHeadsGiveWay(t *testing.T) {
	long := " HTTP/1.1\r\nHost: n\r\nX-Long: " + strings.Repeat("x", 12<<10) + "\r\n"
	for name, c := range map[string]struct {
		request string
		reads   bool
	}{
		"a body":                {request: "PUT /fast" + long + "Content-Length: 1\r\n\r\n"},
		"a body for net/http":   {request: "PUT /other" + long + "Content-Length: 1\r\n\r\n"},
		"a reader":              {request: "GET /fast" + long + "\r\n"},
		"a reader for net/http": {request: "GET /other" + long + "\r\n"},
		"the next head":         {request: "GET /fast" + long + "\r\nGET /fa", reads: true},
	} {
		bubble(t, func(t *testing.T) {
			const limit = 64 << 10
			memory := intake.New(limit, nil)
			r := newRig(t, func(cfg *rigConfig) { cfg.Memory = memory })
			defer r.close()
			slow := r.dial()
			slow.send(c.request)
			if c.reads {
				slow.want(fastAnswer)
			}
			time.Sleep(2 * time.Second)

			other := memory.Open(func() {})
			defer other.Close()
			if !other.TryGrow(limit) {
				t.Errorf("waiting for %s: the head has kept its memory", name)
				return
			}
			synctest.Wait()
			go io.Copy(io.Discard, slow) // there may be an error response
			synctest.Wait()
			if open := r.port.Stats().Conns; open != 0 {
				t.Errorf("waiting for %s: the connection is still open, with memory that is no longer counted", name)
			}
		})
	}
}

// A panic costs its own connection only.
func TestPanic(t *testing.T) {
	bubble(t, func(t *testing.T) {
		var log strings.Builder
		r := newRig(t, func(cfg *rigConfig) { cfg.Log = slog.New(slog.NewTextHandler(&log, nil)) })
		defer r.close()
		r.serve = func(x *Exchange) {
			if x.Query() == "panic" {
				panic("oh")
			}
		}
		c, d := r.dial(), r.dial()
		c.send("GET /fast?panic HTTP/1.1\r\nHost: n\r\n\r\n")
		c.ended()
		d.send(fastGet)
		d.want(fastAnswer)
		if !strings.Contains(log.String(), "oh") {
			t.Errorf("the log does not mention the panic: %q", log.String())
		}
	})
}

func TestServingAfterShutdownClosesTheListener(t *testing.T) {
	r := newRig(t)
	r.close()
	late := newPipes()
	Serve(r.gate, r.port, late, Config{Other: &http.Server{}})
	if _, err := late.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("got %v, want a closed listener", err)
	}
	r.close()
}

// A large answer that was given up before it is written does not wait for its client.
func TestGivenUpAnswer(t *testing.T) {
	bubble(t, func(t *testing.T) {
		const size = 1 << 20
		r := newRig(t, func(c *rigConfig) {
			c.Serve = func(x *Exchange) {
				x.GiveUp()
				x.End(append(x.Begin(200), "Content-Length: 1048576\r\n"...), make([]byte, size), nil)
			}
		})
		defer r.close()
		c := r.dial()
		c.send(fastGet)
		if b, err := io.ReadAll(c.in); err != nil || len(b) >= size {
			t.Errorf("read %d bytes (error %v), want the connection closed before %d", len(b), err, size)
		}
	})
}

// A flood of silent connections displaces its own, not that of a client between two requests.
func TestAFloodSparesConnectionsInUse(t *testing.T) {
	bubble(t, func(t *testing.T) {
		r := newRig(t, func(cfg *rigConfig) { cfg.MaxConns = 8 })
		defer r.close()
		used := r.dial()
		used.send(fastGet)
		used.want(fastAnswer)
		time.Sleep(2500 * time.Millisecond) // of the bubble's clock
		for range 50 {
			r.dial()
		}
		used.send(fastGet)
		used.want(fastAnswer)
	})
}
