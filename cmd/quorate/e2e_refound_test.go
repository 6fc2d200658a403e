package main

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// Recovery from backups of different ages, and from the loss of the Raft majority.

// backUp copies a stopped node's data directory.
func backUp(t *testing.T, n *tnode) (dir string) {
	t.Helper()
	dir = t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(n.dir)); err != nil {
		t.Fatal(err)
	}
	return dir
}

// awaitLost waits until the nodes see that the Raft group is lost, and returns the plan.
func awaitLost(t *testing.T, n *tnode, states map[string]string) {
	t.Helper()
	waitFor(t, "the plan of a recovery", 2*readyWithin, func() error {
		r := quorate(t, "ring", "recover", "--addrs", n.api)
		if r.code != 0 || !strings.Contains(r.err, "nothing was changed; --yes applies this plan") {
			return fmt.Errorf("exit %d: %s%s", r.code, r.out, r.err)
		}
		for _, line := range strings.Split(r.out, "\n") {
			name, _, _ := strings.Cut(line, " ")
			if want := states[name]; !strings.Contains(line, want) {
				return fmt.Errorf("%q, want %s", line, want)
			}
		}
		return nil
	})
}

// write succeeds once the nodes that have just started have found each other.
func write(t *testing.T, n *tnode, path string) {
	t.Helper()
	waitFor(t, "a write of "+path, readyWithin, func() error {
		_, err := httpDo(t, http.MethodPut, "http://"+n.api+path, "value of "+path, 204)
		return err
	})
}

func awaitValues(t *testing.T, nodes []*tnode, paths []string) {
	t.Helper()
	for i, path := range paths {
		waitFor(t, path, 3*readyWithin, func() error {
			v, err := httpDo(t, http.MethodGet, "http://"+nodes[i%len(nodes)].api+path, "", 200)
			if err == nil && v != "value of "+path {
				err = fmt.Errorf("got %q", v)
			}
			return err
		})
	}
}

// Each node in turn is stopped, backed up and restarted while clients write. Then all are restored. Only
// the last one cannot be detected as rolled back, and it is not a majority.
func TestE2ERecoverARollingBackup(t *testing.T) {
	t.Parallel()
	nodes := startStrong(t, 3)
	awaitCluster(t, nodes[1], `"voters":3`)
	var paths []string
	put := func(from, to int) {
		for i := from; i < to; i++ {
			for _, path := range []string{fmt.Sprintf("/keys/k%d", i), fmt.Sprintf("/v1/kv/%s/k%d", strongBucket, i)} {
				write(t, nodes[i%3], path)
				paths = append(paths, path)
			}
		}
	}
	put(0, 12)
	var backups []string
	for i, n := range nodes {
		if i == 2 { // two nodes acknowledged each write; the last backup must contain them all
			for _, bucket := range []string{"default", strongBucket} {
				inSync(t, n, bucket, names("k", 24), readyWithin)
			}
		}
		n.kill()
		backups = append(backups, backUp(t, n))
		n.start()
		n.ready()
		if i < 2 { // not in the first backup, or not in the first two
			put(12+6*i, 18+6*i)
		}
	}
	put(24, 27)
	paths = paths[:2*24] // what came after the last backup is gone
	for i, n := range nodes {
		n.kill()
		n.dir = backups[i]
	}
	for _, n := range nodes {
		n.start()
	}
	awaitLost(t, nodes[0], map[string]string{"n1": "rolled back", "n2": "rolled back", "n3": "in service"})

	// Two operators act at once. One of them may be told to retry.
	var wg sync.WaitGroup
	results := make([]result, 2)
	for i, via := range []*tnode{nodes[0], nodes[2]} {
		wg.Go(func() { results[i] = quorate(t, "ring", "recover", "--yes", "--addrs", via.api) })
	}
	wg.Wait()
	done := slices.IndexFunc(results, func(r result) bool { return strings.Contains(r.err, "was re-created") })
	if done < 0 {
		waitFor(t, "a recovery alone", time.Minute, func() error {
			r := quorate(t, "ring", "recover", "--yes", "--addrs", nodes[1].api)
			if r.code != 0 {
				return fmt.Errorf("exit %d: %s", r.code, r.err)
			}
			return nil
		})
	}
	for _, n := range nodes {
		n.ready()
	}
	awaitValues(t, nodes, paths)
	awaitCluster(t, nodes[0], `"voters":3`)
	put(24, 27)
	awaitValues(t, nodes[1:], paths)
	waitFor(t, "all are full, and the loss is shown", 3*readyWithin, func() error {
		for name, n := range clusterNodes(t, nodes[1]) {
			if n.State != "up" || n.Note != "" {
				return fmt.Errorf("%s: %+v", name, n)
			}
		}
		if r := quorate(t, "cluster", "--addrs", nodes[2].api); !strings.Contains(r.out, "possible loss") {
			return fmt.Errorf("%s", r.out)
		}
		return nil
	})
	if r := quorate(t, "ring", "recover", "--addrs", nodes[0].api); r.code != 0 || !strings.Contains(r.err, "nothing to recover") {
		t.Errorf("with a healthy Raft group: exit %d: %s%s", r.code, r.out, r.err)
	}
}

// One node is restored and the others start with empty disks. They cannot join without a Raft group, and
// the group has no majority without them.
func TestE2ERecoverOneNodeBesideEmptyDisks(t *testing.T) {
	t.Parallel()
	nodes := startStrong(t, 3)
	awaitCluster(t, nodes[1], `"voters":3`)
	var paths []string
	for i := range 12 {
		for _, path := range []string{fmt.Sprintf("/keys/k%d", i), fmt.Sprintf("/v1/kv/%s/k%d", strongBucket, i)} {
			write(t, nodes[i%3], path)
			paths = append(paths, path)
		}
	}
	waitFor(t, "the first has everything", readyWithin, func() error {
		for _, path := range paths {
			if _, err := httpDo(t, http.MethodGet, "http://"+nodes[0].api+path+"?r=3", "",
				200); err != nil && !strings.Contains(path, strongBucket) {
				return err
			}
		}
		return nil
	})
	for i, n := range nodes {
		n.kill()
		if i > 0 {
			if err := os.RemoveAll(n.dir); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, n := range nodes {
		n.start()
	}
	awaitLost(t, nodes[0], map[string]string{"n1": "in service", "n2": "no answer", "n3": "no answer"})
	if r := quorate(t, "ring", "recover", "--yes", "--addrs", nodes[0].api); r.code != 0 {
		t.Fatalf("ring recover exited with %d, want 0: %s%s", r.code, r.out, r.err)
	}
	for _, n := range nodes {
		n.ready()
	}
	awaitValues(t, nodes, paths)
	awaitCluster(t, nodes[1], `"voters":3`)
}
