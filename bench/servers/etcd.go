package servers

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
)

// ErrMissing means that a server needed for the comparison is not installed.
var ErrMissing = errors.New("not installed")

const installPeers = "run bench/install-peers.sh DIR and put DIR/bin first in PATH"

func find(binary, advice string) (string, error) {
	path, err := exec.LookPath(binary)
	if err != nil {
		return "", fmt.Errorf("%s is %w; %s", binary, ErrMissing, advice)
	}
	return path, nil
}

// Etcd is a cluster of etcd members with default settings.
type Etcd struct {
	addrs []string
	procs
}

// StartEtcd starts n members with fresh data under dir and waits until each is healthy.
// extra is added to the arguments of each.
func StartEtcd(ctx context.Context, dir string, n int, extra ...string) (*Etcd, error) {
	bin, err := find("etcd", installPeers)
	if err != nil {
		return nil, err
	}
	ports, err := freePorts(2 * n)
	if err != nil {
		return nil, err
	}
	e := &Etcd{addrs: ports[:n], procs: make(procs, n)}
	name := func(i int) string { return "etcd-e" + strconv.Itoa(i+1) }
	var initial []string
	for i := range n {
		initial = append(initial, name(i)+"=http://"+ports[n+i])
	}
	for i := range n {
		client, peer := "http://"+ports[i], "http://"+ports[n+i]
		args := append([]string{"--name", name(i), "--data-dir", filepath.Join(dir, name(i)),
			"--listen-client-urls", client, "--advertise-client-urls", client,
			"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
			"--initial-cluster", strings.Join(initial, ","), "--initial-cluster-state", "new",
			"--initial-cluster-token", "quorate-bench", "--log-level", "warn", "--logger", "zap"}, extra...)
		e.procs[i], err = start(name(i), dir, nil, bin, args...)
		if err != nil {
			e.Stop()
			return nil, err
		}
	}
	for i, p := range e.procs {
		err := await(ctx, p, "healthy", readyMax, func(ctx context.Context) error {
			return expect(ctx, http.MethodGet, "http://"+e.addrs[i]+"/health", nil, http.StatusOK)
		})
		if err != nil {
			e.Stop()
			return nil, err
		}
	}
	return e, nil
}

// Addrs returns the client addresses.
func (e *Etcd) Addrs() []string { return e.addrs }

// Version returns the first line printed by "BINARY ARG", or "" on error.
func Version(ctx context.Context, binary, arg string) string {
	out, err := exec.CommandContext(ctx, binary, arg).Output()
	if err != nil {
		return ""
	}
	l, _, _ := strings.Cut(string(out), "\n")
	return strings.TrimSpace(l)
}
