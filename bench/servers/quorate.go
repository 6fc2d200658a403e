package servers

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/quoratedb/quorate/protocol"
)

// BuildQuorate builds the server from the source tree at repo into dir.
func BuildQuorate(ctx context.Context, repo, dir string) (string, error) {
	mod, err := os.ReadFile(filepath.Join(repo, "go.mod"))
	if err != nil || !strings.HasPrefix(string(mod), "module github.com/quoratedb/quorate\n") {
		return "", fmt.Errorf("%s is not quorate's source tree; run this in its bench directory, or set -repo", repo)
	}
	bin := filepath.Join(dir, "quorate")
	cmd := exec.CommandContext(ctx, "go", "build", "-o", bin, "./cmd/quorate")
	cmd.Dir = repo
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build quorate: %w\n%s", err, out)
	}
	return bin, nil
}

// Quorate is a cluster of quorate nodes.
type Quorate struct {
	bin, dir          string
	env               []string
	api, gossip, peer []string
	frames            []string // nil if frames are disabled
	redis             []string // nil unless the environment has RedisPort
	procs
	first int // number of nodes that bootstrap the cluster
}

// StartQuorate starts n nodes with fresh data under dir and waits until all are ready. frames enables the
// binary protocol. env holds additional variables, such as QUORATE_PROFILE=true.
func StartQuorate(ctx context.Context, bin, dir string, n int, frames bool, env ...string) (*Quorate, error) {
	ports, err := freePorts(5 * n)
	if err != nil {
		return nil, err
	}
	q := &Quorate{
		bin:    bin,
		dir:    dir,
		env:    env,
		api:    ports[:n],
		gossip: ports[n : 2*n],
		peer:   ports[2*n : 3*n],
		procs:  make(procs, n),
		first:  n,
	}
	if n > 20 { // earlier builds may fail to bootstrap with this many; the others join before the first ring
		q.first = 3
	}
	if frames {
		q.frames = ports[3*n : 4*n]
	}
	if slices.Contains(env, RedisPort) {
		q.redis = ports[4*n:]
	}
	for i := range n {
		if err := q.Start(i); err != nil {
			q.Stop()
			return nil, err
		}
	}
	for i := range n {
		if err := q.AwaitReady(ctx, i); err != nil {
			q.Stop()
			return nil, err
		}
	}
	return q, nil
}

// nodeName stands for each node's name in the environment.
const nodeName = "{node}"

// RedisPort, in the environment of StartQuorate, opens the Redis port of each node on a free address.
const RedisPort = "QUORATE_REDIS={free}"

// PKIDir is the directory, below the one given to PeerTLS, with the trust directories n1, n2, ... and admin.
const PKIDir = "pki"

// PeerTLS creates certificates for n nodes under dir. It returns the environment with which they use TLS
// between themselves and still serve plain clients.
func PeerTLS(ctx context.Context, bin, dir string, n int) (env []string, err error) {
	pki := filepath.Join(dir, PKIDir)
	args := []string{"trust", "create", "--out", pki}
	for i := range n {
		args = append(args, fmt.Sprintf("n%d=127.0.0.1", i+1))
	}
	if out, err := exec.CommandContext(ctx, bin, args...).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("create certificates: %w\n%s", err, out)
	}
	return []string{"QUORATE_TRUST=" + filepath.Join(pki, nodeName), "QUORATE_TRUST_MODE=accept"}, nil
}

// Start starts node i, keeping any existing data.
func (q *Quorate) Start(i int) error {
	name := "n" + strconv.Itoa(i+1)
	args := []string{"serve", "--name", name, "--data", q.Data(i),
		"--api", q.api[i], "--gossip", q.gossip[i], "--peer", q.peer[i]}
	if len(q.procs) > 1 {
		args = append(args, "--join", strings.Join(q.gossip[:q.first], ","))
	}
	if q.first > 1 && i < q.first {
		args = append(args, "--bootstrap-expect", strconv.Itoa(q.first))
	}
	env := slices.Clone(q.env)
	for k := range env {
		if env[k] == RedisPort {
			env[k] = "QUORATE_REDIS=" + q.redis[i]
		}
		env[k] = strings.ReplaceAll(env[k], nodeName, name)
	}
	if q.frames != nil {
		env = append(env, "QUORATE_FRAMES="+q.frames[i])
	}
	p, err := start("quorate-"+name, q.dir, env, q.bin, args...)
	if err == nil {
		q.procs[i] = p
	}
	return err
}

// Add starts one more node, which joins the others, and returns once it is ready.
func (q *Quorate) Add(ctx context.Context) error {
	ports, err := freePorts(5)
	if err != nil {
		return err
	}
	q.api = append(slices.Clone(q.api), ports[0])
	q.gossip = append(slices.Clone(q.gossip), ports[1])
	q.peer = append(slices.Clone(q.peer), ports[2])
	q.procs = append(q.procs, nil)
	if q.frames != nil {
		q.frames = append(slices.Clone(q.frames), ports[3])
	}
	if q.redis != nil {
		q.redis = append(slices.Clone(q.redis), ports[4])
	}
	return q.Restart(ctx, len(q.procs)-1)
}

// Post sends an empty POST to node i and fails unless the status is one of want.
func (q *Quorate) Post(ctx context.Context, i int, path string, want ...int) error {
	return expect(ctx, http.MethodPost, q.url(i, path), nil, want...)
}

// AwaitReady returns once /readyz of node i answers 200.
func (q *Quorate) AwaitReady(ctx context.Context, i int) error {
	return await(ctx, q.procs[i], "ready", readyMax, func(ctx context.Context) error {
		return expect(ctx, http.MethodGet, q.url(i, "/readyz"), nil, http.StatusOK)
	})
}

// Env sets the additional environment for nodes started from now on.
func (q *Quorate) Env(env ...string) { q.env = env }

// Data returns the data directory of node i.
func (q *Quorate) Data(i int) string { return filepath.Join(q.dir, "n"+strconv.Itoa(i+1)) }

// DataBytes returns the size of the files in the data directory of node i, without the space reserved for a full disk.
func (q *Quorate) DataBytes(i int) (sum int64, err error) {
	err = filepath.Walk(q.Data(i), func(_ string, info fs.FileInfo, err error) error {
		if errors.Is(err, fs.ErrNotExist) { // the node removed it meanwhile
			return nil
		}
		if err == nil && !info.IsDir() && info.Name() != "spare" {
			sum += info.Size()
		}
		return err
	})
	return sum, err
}

// Restart starts node i and returns once it is ready.
func (q *Quorate) Restart(ctx context.Context, i int) error {
	if err := q.Start(i); err != nil {
		return err
	}
	return q.AwaitReady(ctx, i)
}

// Kill kills node i with SIGKILL and waits for it to exit.
func (q *Quorate) Kill(i int) {
	_ = q.procs[i].Kill() // fails only if it has already exited
	_ = q.procs[i].Wait()
}

// Addrs returns the API addresses.
func (q *Quorate) Addrs() []string { return q.api }

// FrameAddrs returns the addresses for frames, in the order of Addrs.
func (q *Quorate) FrameAddrs() []string { return q.frames }

// RedisAddrs returns the addresses of the Redis ports, in the order of Addrs.
func (q *Quorate) RedisAddrs() []string { return q.redis }

func (q *Quorate) url(i int, path string) string { return "http://" + q.api[i] + path }

// CreateBucket creates a bucket and returns once every node knows it.
func (q *Quorate) CreateBucket(ctx context.Context, b protocol.Bucket) error {
	var ask any = b         // a bucket's description is also a valid request
	if b.Mode == "strong" { // strong buckets have no other settings
		ask = map[string]string{"name": b.Name, "mode": b.Mode}
	}
	body, err := json.Marshal(ask)
	if err != nil {
		return err
	}
	err = await(ctx, q.procs[0], "able to create bucket "+b.Name, readyMax, func(ctx context.Context) error {
		return expect(ctx, http.MethodPost, q.url(0, "/v1/buckets"), body, http.StatusCreated, http.StatusOK)
	})
	for i := 0; err == nil && i < len(q.procs); i++ {
		err = await(ctx, q.procs[i], "aware of bucket "+b.Name, readyMax, func(ctx context.Context) error {
			return expect(ctx, http.MethodGet, q.url(i, "/v1/buckets/"+b.Name), nil, http.StatusOK)
		})
	}
	return err
}

// Receipt writes one key and returns the receipt, which shows the quorum that the bucket really uses.
func (q *Quorate) Receipt(ctx context.Context, bucket string) (string, error) {
	res, err := send(ctx, http.MethodPut, q.url(0, "/v1/kv/"+bucket+"/receipt"), []byte("x"))
	if err != nil {
		return "", err
	}
	if res.StatusCode != http.StatusNoContent {
		return "", fmt.Errorf("PUT answered %s", res.Status)
	}
	return res.Header.Get("Quorate-Receipt"), nil
}

// Get fetches a path from node i and returns the status and the body.
func (q *Quorate) Get(ctx context.Context, i int, path string) (int, []byte, error) {
	res, err := send(ctx, http.MethodGet, q.url(i, path), nil)
	if err != nil {
		return 0, nil, err
	}
	b, err := io.ReadAll(res.Body)
	return res.StatusCode, b, err
}

// send performs one request. The response body is already buffered and need not be closed.
func send(ctx context.Context, method, url string, body []byte) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	res.Body = io.NopCloser(bytes.NewReader(b))
	return res, err
}

func expect(ctx context.Context, method, url string, body []byte, want ...int) error {
	res, err := send(ctx, method, url, body)
	if err != nil {
		return err
	}
	for _, w := range want {
		if res.StatusCode == w {
			return nil
		}
	}
	b, err := io.ReadAll(res.Body)
	if err != nil {
		return err
	}
	return fmt.Errorf("%s %s: %s: %.300s", method, url, res.Status, b)
}
