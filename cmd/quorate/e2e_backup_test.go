package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/quorum/strong"
)

// W17: a cluster is backed up, destroyed and restored.

// send makes a request until the cluster is able to serve it, and returns the response's headers.
func send(t *testing.T, n *tnode, method, path, body string, headers ...string) (h http.Header) {
	t.Helper()
	waitFor(t, method+" "+path, readyWithin, func() error {
		req, err := http.NewRequest(method, "http://"+n.api+path, strings.NewReader(body))
		if err != nil {
			return err
		}
		for i := 0; i < len(headers); i += 2 {
			req.Header.Set(headers[i], headers[i+1])
		}
		res, err := httpClient.Do(req)
		if err != nil {
			return err
		}
		text, err := io.ReadAll(res.Body)
		h, err = res.Header, cmp.Or(err, res.Body.Close())
		if err == nil && res.StatusCode >= 300 && (method != "GET" || res.StatusCode != 404) {
			err = fmt.Errorf("%s: %s", res.Status, text)
		}
		return err
	})
	return h
}

var backedUp = []string{"default", "lww", strongBucket}

// contents returns what clients see of the buckets, by way of listings. They read one replica of each key.
func contents(t *testing.T, n *tnode) (map[string]string, error) {
	type value struct {
		ContentType string `json:"content_type"`
		Value       []byte
	}
	out := map[string]string{}
	for _, bucket := range backedUp {
		out[bucket] = strings.Split(must(t, "GET", "http://"+n.api+"/v1/buckets/"+bucket, "", 200), `,"restore"`)[0]
		out[bucket] = strings.TrimRight(out[bucket], "}\n")
		for cursor := ""; ; {
			var page struct {
				Keys []struct {
					Key string
					value
					Values []value
				}
				Cursor string
			}
			text, err := httpDo(t, "GET", "http://"+n.api+"/v1/kv/"+bucket+"?values=true&limit=1000"+cursor, "", 200)
			if err := cmp.Or(err, json.Unmarshal([]byte(text), &page)); err != nil {
				return nil, err
			}
			for _, k := range page.Keys {
				out[bucket+"/"+k.Key] = fmt.Sprintf("%q %q", k.value, k.Values)
			}
			cursor = "&cursor=" + page.Cursor
			if page.Cursor == "" {
				break
			}
		}
	}
	return out, nil
}

func awaitContents(t *testing.T, n *tnode, want map[string]string) {
	t.Helper()
	waitFor(t, n.name+" has the expected contents", readyWithin, func() error {
		got, err := contents(t, n)
		for _, k := range slices.Concat(slices.Collect(maps.Keys(want)), slices.Collect(maps.Keys(got))) {
			if err == nil && got[k] != want[k] {
				err = fmt.Errorf("%s is %.100s, want %.100s", k, got[k], want[k])
			}
		}
		return err
	})
}

// putMany writes the keys from to to-1, or deletes them if value is empty.
func putMany(t *testing.T, n *tnode, bucket string, from, to int, value string) {
	for ; from < to; from += 200 {
		var ops []map[string]any
		for i := from; i < min(to, from+200); i++ {
			ops = append(ops, map[string]any{"op": "put", "key": fmt.Sprint("k", i), "value": fmt.Append(nil, value, i)})
			if value == "" {
				ops[len(ops)-1] = map[string]any{"op": "delete", "key": fmt.Sprint("k", i)}
			}
		}
		body, _ := json.Marshal(map[string]any{"operations": ops})
		waitFor(t, "a batch", readyWithin, func() error {
			text, err := httpDo(t, "POST", "http://"+n.api+"/v1/kv/"+bucket+":batch", string(body), 200)
			if err == nil && strings.Contains(text, `"problem"`) {
				err = fmt.Errorf("%.400s", text)
			}
			return err
		})
	}
}

func succeeds(t *testing.T, args ...string) result {
	t.Helper()
	r := quorate(t, args...)
	if r.code != 0 {
		t.Fatalf("%v: got %+v, want exit 0", args, r)
	}
	return r
}

func versionOfKey(t *testing.T, n *tnode, key string) strong.Version {
	t.Helper()
	v, ok := render.ParseVersionETag(send(t, n, "GET", "/v1/kv/"+strongBucket+"/"+key, "").Get("ETag"))
	if !ok {
		t.Fatalf("%s has no version", key)
	}
	return v
}

// fillForBackup writes one of each kind of value, and keys plain ones, to each bucket.
func fillForBackup(t *testing.T, n *tnode, keys int) {
	makeStrong(t, n)
	send(t, n, "POST", "/v1/buckets", `{"name":"lww","conflict":"lww","n":2,"sloppy":false,"cache_ms":5}`)
	send(t, n, "PATCH", "/v1/buckets/default", `{"sloppy":false}`)
	for _, b := range backedUp {
		putMany(t, n, b, 0, keys, "old")
		send(t, n, "PUT", "/v1/kv/"+b+"/typed", "{}", "Content-Type", "application/json")
		send(t, n, "PUT", "/v1/kv/"+b+"/empty", "")
		send(t, n, "PUT", "/v1/kv/"+b+"/large", strings.Repeat("large", 200_000))
		for i := range 6 {
			send(t, n, "POST", "/v1/counter/"+b+"/counter", `{"delta":-7}`)
			send(t, n, "POST", "/v1/counter/"+b+"/striped", fmt.Sprintf(`{"delta":%d,"stripes":4}`, i))
		}
	}
	nothing := send(t, n, "GET", "/keys/siblings", "").Get("Quorate-Context")
	for _, v := range []string{"first", "second", "third"} {
		send(t, n, "PUT", "/keys/siblings", v, "Quorate-Context", nothing, "Content-Type", "text/"+v)
	}
	send(t, n, "PUT", "/keys/expires?ttl=24h", "tomorrow")
}

// killedWhen starts the binary and kills it as soon as ok returns true, unless it has finished by then.
func killedWhen(t *testing.T, ok func() bool, args ...string) {
	n := &tnode{t: t, name: args[1]}
	n.run(exec.Command(binary, args...))
	for tick := time.Tick(5 * time.Millisecond); !ok(); {
		select {
		case <-n.gone:
			t.Logf("%s finished before it could be killed", n.name)
			return
		case <-tick:
		}
	}
	_ = n.cmd.Process.Kill() // it may just have finished
	<-n.gone
}

func TestE2EBackupAndRestore(t *testing.T) {
	t.Parallel()
	keys, sizes := 200, []int{1}
	if long() {
		keys, sizes = 5_000, []int{1, 3, 7}
	}
	dir, nodes := filepath.Join(t.TempDir(), "backups"), startClusterEnv(t, 3, "QUORATE_PARTITIONS=8")
	fillForBackup(t, nodes[0], keys)
	create := []string{"backup", "create", dir, "--addrs", apis(nodes), "-o", "json"}
	killedWhen(t, func() bool { files, _ := filepath.Glob(filepath.Join(dir, "*", "*.zst")); return len(files) > 0 }, create...)
	if manifests, _ := filepath.Glob(filepath.Join(dir, "*", "manifest.json")); len(manifests) == 0 {
		if r := quorate(t, "backup", "check", dir); r.code != exitOther || !strings.Contains(r.err, "incomplete") {
			t.Fatalf("an interrupted backup: %+v", r)
		}
	}
	succeeds(t, create...)

	for _, b := range backedUp {
		putMany(t, nodes[1], b, 0, 10, "")
		putMany(t, nodes[1], b, keys-5, keys+5, "new")
	}
	var want map[string]string
	waitFor(t, "all replicas agree", readyWithin, func() (err error) {
		want, err = contents(t, nodes[0])
		for _, n := range nodes[1:] {
			if other, _ := contents(t, n); err == nil && !maps.Equal(want, other) {
				err = fmt.Errorf("%s differs", n.name)
			}
		}
		return err
	})
	if r := succeeds(t, create...); !strings.Contains(r.out, `"keys_copied": 60,`) {
		t.Errorf("60 keys have changed: %+v", r)
	}
	succeeds(t, "backup", "check", dir)
	if r := quorate(t, "restore", dir, "--addrs",
		nodes[0].api); r.code != exitConflict || !strings.Contains(r.err, "is the one that was backed up") {
		t.Errorf("a restore into the cluster that was backed up: %+v", r)
	}
	send(t, nodes[0], "PUT", "/v1/kv/"+strongBucket+"/typed", "after the backup")
	newest := versionOfKey(t, nodes[0], "typed")
	for _, n := range nodes {
		n.kill()
	}
	if r := quorate(t, "restore", nodes[0].dir); r.code != exitOther || !strings.Contains(r.err, "quorate backup create") {
		t.Errorf("a restore from a node's directory: %+v", r)
	}

	for _, size := range sizes {
		nodes = startClusterEnv(t, size, fmt.Sprint("QUORATE_PARTITIONS=", 4*size))
		restoreWithKills(t, dir, nodes)
		awaitContents(t, nodes[size-1], want)
		v := versionOfKey(t, nodes[0], "typed")
		if v.Incarnation <= newest.Incarnation {
			t.Errorf("%d nodes: version %v follows %v", size, v, newest)
		}
		for _, b := range backedUp {
			send(t, nodes[0], "POST", "/v1/counter/"+b+"/counter", `{"delta":2}`)
			if got := must(t, "GET", "http://"+nodes[0].api+"/v1/kv/"+b+"/counter", "", 200); got != "-40" {
				t.Errorf("%d nodes: the counter in %s is %s", size, b, got)
			}
		}
		if r := quorate(t, "restore", dir, "--verify", "--addrs",
			nodes[0].api); r.code != exitConflict || strings.Count(r.out, "DIFFERENT") != len(backedUp) {
			t.Errorf("--verify after writes: %+v", r)
		}
		newest = v
		for _, n := range nodes {
			n.kill()
		}
	}
}

// restoreWithKills kills the command once it has written a key, and in the next attempt the node that it asks.
func restoreWithKills(t *testing.T, dir string, nodes []*tnode) {
	restore := []string{"backup", "restore", dir, "--verify", "--addrs", apis(nodes)}
	hasKeys := func(bucket string) func() bool {
		return func() bool {
			text, _ := httpDo(t, "GET", "http://"+nodes[0].api+"/v1/kv/"+bucket+"?limit=1", "", 200)
			return strings.Contains(text, `"etag"`)
		}
	}
	killedWhen(t, hasKeys("default"), restore...)
	if !long() {
		succeeds(t, restore...)
		return
	}
	again := &tnode{t: t, name: "restore"}
	again.run(exec.Command(binary, restore...))
	waitFor(t, "the restore has reached the second bucket", readyWithin, func() error {
		if !hasKeys("lww")() {
			return os.ErrNotExist
		}
		return nil
	})
	nodes[0].kill()
	nodes[0].start()
	if code := again.exits(3 * time.Minute); code != 0 || strings.Count(again.log.String(), "equal") != len(backedUp) {
		t.Fatalf("%d nodes: exit %d: %s", len(nodes), code, again.log)
	}
	nodes[0].ready()
}
