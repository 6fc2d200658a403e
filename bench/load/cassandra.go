package load

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gocql/gocql"
)

const cassandraTimeout = time.Minute // a schema change on a cold JVM is slow

// cassandraDriver uses gocql: one session for all workers, prepared statements, token-aware
// routing and QUORUM. It creates its table, with three replicas.
type cassandraDriver struct{ s *gocql.Session }

func newCassandra(addrs []string, _ Opts) (Driver, error) {
	cfg := gocql.NewCluster(addrs...)
	cfg.Consistency = gocql.Quorum
	cfg.ProtoVersion = 4
	cfg.Timeout = cassandraTimeout
	if err := createCassandraTable(cfg); err != nil {
		return nil, fmt.Errorf("create the table: %w", err)
	}
	cfg.Keyspace = "bench"
	cfg.PoolConfig.HostSelectionPolicy = gocql.TokenAwareHostPolicy(gocql.RoundRobinHostPolicy())
	s, err := cfg.CreateSession()
	if err != nil {
		return nil, err
	}
	return cassandraDriver{s}, nil
}

func createCassandraTable(cfg *gocql.ClusterConfig) error {
	s, err := cfg.CreateSession()
	if err != nil {
		return err
	}
	defer s.Close()
	var peers int
	if err := s.Query("SELECT count(*) FROM system.peers_v2").Scan(&peers); err != nil {
		return err
	}
	if peers+1 < len(cfg.Hosts) { // QUORUM would succeed with a replica missing
		return fmt.Errorf("only %d of %d nodes have joined", peers+1, len(cfg.Hosts))
	}
	if err := s.Query("CREATE KEYSPACE IF NOT EXISTS bench WITH replication = {'class': " +
		"'SimpleStrategy', 'replication_factor': 3}").Exec(); err != nil {
		return err
	}
	return s.Query("CREATE TABLE IF NOT EXISTS bench.kv (k blob PRIMARY KEY, v blob)").Exec()
}

func (d cassandraDriver) Close() { d.s.Close() }

func (d cassandraDriver) Worker(ctx context.Context, _ int) (Worker, error) {
	return cassandraWorker{ctx, d.s}, nil
}

type cassandraWorker struct {
	ctx context.Context
	s   *gocql.Session
}

func (w cassandraWorker) Close() {}

func (w cassandraWorker) Put(key, val []byte) error {
	return w.s.Query("INSERT INTO kv (k, v) VALUES (?, ?)", key, val).WithContext(w.ctx).Exec()
}

// Get is a quorum read; stale asks for one replica.
func (w cassandraWorker) Get(key []byte, stale bool) (val []byte, err error) {
	q := w.s.Query("SELECT v FROM kv WHERE k = ?", key).WithContext(w.ctx)
	if stale {
		q.SetConsistency(gocql.One)
	}
	if err = q.Scan(&val); errors.Is(err, gocql.ErrNotFound) {
		return nil, nil
	}
	return val, err
}
