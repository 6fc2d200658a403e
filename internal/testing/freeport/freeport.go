// Package freeport finds ports for tests that restart their servers. An ephemeral port (":0") may be taken
// by an outgoing connection while its server is down, so these ports lie below the ephemeral range. No
// port is returned twice, even by concurrent test binaries.
package freeport

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"

	"github.com/gofrs/flock"
)

// The range lies above common server ports and below the ephemeral ports of Linux and Windows. A process
// reserves regions of it with lock files, which it holds until it exits.
const (
	first, last = 15_000, 32_000
	region      = 200
	regions     = (last - first) / region
)

var (
	mu      sync.Mutex
	held    []*flock.Flock // released only when the process exits
	at, end int            // the unused part of the newest region
)

// Addr returns a loopback address that is free for TCP and UDP.
func Addr() (string, error) {
	port, err := Block(1)
	return "127.0.0.1:" + strconv.Itoa(port), err
}

// Block returns the first of count consecutive free ports. count must not exceed a region's size.
func Block(count int) (int, error) {
	mu.Lock()
	defer mu.Unlock()
	if count < 1 || count > region {
		return 0, fmt.Errorf("%d ports in a row, must be 1 to %d", count, region)
	}
	for {
		for at+count <= end {
			port := at
			free := 0
			for free < count && isFree(port+free) {
				free++
			}
			if free == count {
				at += count
				return port, nil
			}
			at += free + 1
		}
		if err := claim(); err != nil {
			return 0, err
		}
	}
}

// claim reserves a free region.
func claim() error {
	dir := filepath.Join(os.TempDir(), fmt.Sprintf("quorate-test-ports-%d", os.Getuid())) // one for each user
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	for _, n := range rand.Perm(regions) {
		l := flock.New(filepath.Join(dir, strconv.Itoa(n)))
		ok, err := l.TryLock()
		if err != nil || !ok { // another process has it
			continue
		}
		held = append(held, l)
		at, end = first+n*region, first+(n+1)*region
		return nil
	}
	return errors.New("no free ports: other processes hold all regions")
}

func isFree(port int) bool {
	addr := "127.0.0.1:" + strconv.Itoa(port)
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return false
	}
	u, err := net.ListenPacket("udp", addr)
	if err == nil {
		err = u.Close()
	}
	return l.Close() == nil && err == nil
}
