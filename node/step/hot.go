package step

import (
	"strings"

	"github.com/quoratedb/quorate/hashring"
)

// Relief is a mechanism that takes load off a hot key.
type Relief uint8

const (
	ReliefSharedReads  Relief = iota // reads shared one round
	ReliefReplicaReads               // validated replicas answered leader reads
	ReliefCache                      // reads were answered from memory
	ReliefSharedWrites               // writes shared one sync and one message
	ReliefThrottle                   // writes were refused with hot_key_throttled
	ReliefCount
)

func (r Relief) String() string {
	return [...]string{"shared_reads", "replica_reads", "cache", "shared_writes", "throttled"}[r]
}

// Client identifies the host that sent a request. Front ends make one for each connection.
type Client struct {
	Host string
	Hash uint64
}

// ClientAt returns the client at a network address such as "10.0.0.7:5112" or "[::1]:5112".
func ClientAt(addr string) *Client {
	if i := strings.LastIndexByte(addr, ':'); i >= 0 {
		addr = strings.Trim(addr[:i], "[]")
	}
	return &Client{Host: addr, Hash: hashring.Hash(addr, nil)}
}
