package demo

import (
	"context"
	"net"
	"net/http"
	"path/filepath"
	"time"

	"github.com/quoratedb/quorate/cmd/quorate/internal/rest"
	"github.com/quoratedb/quorate/cmd/quorate/internal/term"
	"github.com/quoratedb/quorate/internal/trust"
	"github.com/quoratedb/quorate/node"
)

// redisOffset is a node's Redis port minus its API port.
const redisOffset = 4

// createRedisBucket creates the bucket that Redis clients see as database 0.
func (d *demo) createRedisBucket(ctx context.Context) {
	c := rest.Client{Addrs: d.urls(), HTTP: rest.NewHTTP(1, d.creds), Timeout: 20 * time.Second}
	defer c.HTTP.CloseIdleConnections()
	_, err := c.Do(ctx, rest.Request{Method: http.MethodPost, Path: "/v1/buckets", Body: []byte(`{"name":"` + node.RedisBucket + `","mode":"strong"}`)})
	if err != nil && ctx.Err() == nil {
		d.console.line("the bucket for Redis clients was not created: %v", err)
	}
}

// redisCLI returns an example command for the first node's Redis port.
func (d *demo) redisCLI() string {
	_, port, _ := net.SplitHostPort(d.plans[0].redis)
	args := []string{"-p " + port}
	if d.creds != nil {
		args = append(args, "--tls", "--cacert "+shellWord(filepath.Join(d.admin, trust.CAFile)), "--no-auth-warning", "-a "+d.secret)
	}
	return term.Command("redis-cli", append(args, "incr visits")...)
}
