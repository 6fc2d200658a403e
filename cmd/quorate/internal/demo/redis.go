package demo

import (
	"context"
	"net"
	"path/filepath"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/cmd/quorate/internal/connect"
	"github.com/quoratedb/quorate/cmd/quorate/internal/term"
	"github.com/quoratedb/quorate/internal/trust"
	"github.com/quoratedb/quorate/node"
	"github.com/quoratedb/quorate/protocol"
)

// redisOffset is a node's Redis port minus its API port.
const redisOffset = 4

// createRedisBucket creates the bucket that Redis clients see as database 0.
func (d *demo) createRedisBucket(ctx context.Context) {
	create := func(admin *client.Admin, ctx context.Context) (*client.Document[protocol.Bucket], error) {
		return admin.CreateBucket(ctx, protocol.BucketSettings{Name: new(node.RedisBucket), Mode: new(protocol.ModeStrong)})
	}
	_, err := connect.Ask(ctx, d.nodes(setupTimeout, d.urls()...), create)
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
