// Package testcluster runs real nodes inside a test process, for the tests of the
// client and the examples.
package testcluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/quoratedb/quorate/internal/testing/freeport"
	"github.com/quoratedb/quorate/node"
)

// Cluster is a set of nodes named n1, n2, ... with 16 partitions and up to 3 replicas.
type Cluster struct {
	Endpoints []string // HTTP base URLs
	Nodes     []*node.Node
	dir       string
}

// Start starts a cluster and waits until every node holds all its partitions. The functions in change may modify
// each node's configuration.
func Start(size int, change ...func(*node.Config)) (*Cluster, error) {
	dir, err := os.MkdirTemp("", "quorate-test")
	if err != nil {
		return nil, err
	}
	c := &Cluster{dir: dir}
	if err := c.start(size, change); err != nil {
		return nil, errors.Join(err, c.Stop())
	}
	return c, nil
}

// Single starts a one-node cluster that stops with the test, and returns its endpoint.
func Single(t testing.TB) string {
	t.Helper()
	return Several(t, 1)[0]
}

// Several starts a cluster that stops with the test, and returns its endpoints.
func Several(t testing.TB, size int) []string {
	t.Helper()
	c, err := Start(size)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Stop(); err != nil {
			t.Error(err)
		}
	})
	return c.Endpoints
}

func (c *Cluster) start(size int, change []func(*node.Config)) error {
	var join []string
	for i := range size {
		gossip, err1 := freeport.Addr()
		peer, err2 := freeport.Addr()
		if err := errors.Join(err1, err2); err != nil {
			return err
		}
		if size > 1 {
			join = append(join, gossip)
		}
		name := fmt.Sprintf("n%d", i+1)
		cfg := node.Config{
			Name:            name,
			Data:            filepath.Join(c.dir, name),
			API:             "127.0.0.1:0",
			Frames:          "127.0.0.1:0",
			Gossip:          gossip,
			Peer:            peer,
			Join:            join,
			BootstrapExpect: size,
			Partitions:      16,
			Replicas:        3,
			Memory:          4 << 30, // so that no limit depends on the machine
			Shards:          1,
			MaxValueBytes:   1 << 20,
			MaxInFlight:     4096,
			HintBytesMax:    16 << 20,
			NameWait:        time.Second,
		}
		for _, f := range change {
			f(&cfg)
		}
		n, err := node.Start(context.Background(), cfg, slog.New(slog.DiscardHandler))
		if err != nil {
			return err
		}
		c.Nodes = append(c.Nodes, n)
		c.Endpoints = append(c.Endpoints, "http://"+n.APIAddr())
	}
	for _, e := range c.Endpoints {
		if err := awaitReady(e); err != nil {
			return err
		}
	}
	return nil
}

func awaitReady(endpoint string) error {
	defer http.DefaultClient.CloseIdleConnections()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		res, err := http.Get(endpoint + "/readyz?sync")
		if err != nil {
			return err
		}
		body, err := io.ReadAll(res.Body)
		if err := errors.Join(err, res.Body.Close()); err != nil || res.StatusCode == http.StatusOK {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%s is not ready: %s", endpoint, body)
		}
	}
}

// Stop stops the nodes and removes their data.
func (c *Cluster) Stop() (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for _, n := range c.Nodes {
		err = errors.Join(err, n.Stop(ctx))
	}
	return errors.Join(err, os.RemoveAll(c.dir))
}

// DialLossy opens an HTTP connection that loses the response to every PUT. The node
// applies the write, but the client sees an unknown outcome.
func DialLossy(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return lossyConn{conn}, nil
}

type lossyConn struct{ net.Conn }

func (c lossyConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	if err == nil && bytes.HasPrefix(p, []byte("PUT ")) {
		_, _ = c.Read(make([]byte, 1)) // wait until the node responds
		err = c.Close()
	}
	return n, err
}
