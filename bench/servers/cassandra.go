package servers

import (
	"context"
	"fmt"
	"math"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/quoratedb/quorate/internal/process"
)

// CassandraBinary is the launcher that install-peers.sh writes.
const CassandraBinary = "cassandra-node"

const cassandraReadyMax = 4 * time.Minute // several JVMs start on few cores

// With commitlog_sync batch a replica answers after its fsync, as quorate's do; by default
// it would sync every ten seconds. Fixed tokens let all nodes start at once. A cold JVM on
// shared cores can miss the default write timeout of two seconds.
const cassandraConfig = `cluster_name: quorate-bench
commitlog_sync: batch
write_request_timeout: 10000ms
partitioner: org.apache.cassandra.dht.Murmur3Partitioner
endpoint_snitch: SimpleSnitch
auto_bootstrap: false
num_tokens: 1
initial_token: "%[1]d"
listen_address: %[2]s
rpc_address: %[2]s
native_transport_port: %[3]s
storage_port: %[4]s
seed_provider:
  - class_name: org.apache.cassandra.locator.SimpleSeedProvider
    parameters:
      - seeds: "127.0.0.1:%[4]s"
`

// Cassandra is a cluster of Cassandra nodes.
type Cassandra struct {
	addrs []string
	procs
}

// StartCassandra starts n nodes with fresh data under dir and waits until all accept clients. The nodes
// use the same ports on different loopback addresses, as drivers expect.
func StartCassandra(ctx context.Context, dir string, n int) (*Cassandra, error) {
	bin, err := find(CassandraBinary, installPeers)
	if err != nil {
		return nil, err
	}
	dir, err = filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	ports, err := freePorts(2)
	if err != nil {
		return nil, err
	}
	_, client, _ := net.SplitHostPort(ports[0])
	_, peer, _ := net.SplitHostPort(ports[1])
	c := &Cassandra{procs: make(procs, n)}
	for i := 0; i < n && err == nil; i++ {
		host, token := fmt.Sprint("127.0.0.", i+1), int64(math.MaxUint64/uint64(n)*uint64(i))
		c.addrs = append(c.addrs, net.JoinHostPort(host, client))
		c.procs[i], err = startCassandraNode(bin, dir, fmt.Sprint("cassandra-c", i+1),
			fmt.Sprintf(cassandraConfig, token, host, client, peer))
	}
	for i := 0; i < n && err == nil; i++ {
		err = await(ctx, c.procs[i], "listening", cassandraReadyMax, func(ctx context.Context) error {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", c.addrs[i])
			if err != nil {
				return err
			}
			return conn.Close()
		})
	}
	if err != nil {
		c.Stop()
		return nil, err
	}
	return c, nil
}

func startCassandraNode(bin, dir, name, config string) (*process.Child, error) {
	data := filepath.Join(dir, name)
	if err := os.WriteFile(data+".yaml", []byte(config), 0o644); err != nil {
		return nil, err
	}
	return start(name, dir, nil, bin, "-Xms2g", "-Xmx2g", "-XX:+UseG1GC", "-Dcassandra.config=file://"+data+".yaml",
		"-Dcassandra.storagedir="+data)
}

// Addrs returns the client addresses.
func (c *Cassandra) Addrs() []string { return c.addrs }
