package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func gunzip(t *testing.T, b []byte) []byte {
	t.Helper()
	r, err := gzip.NewReader(bytes.NewReader(b))
	if err == nil {
		b, err = io.ReadAll(r)
	}
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// readBundle returns a bundle's files by path, with profiles decompressed.
func readBundle(t *testing.T, file string) map[string]string {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for r := tar.NewReader(bytes.NewReader(gunzip(t, b))); ; {
		h, err := r.Next()
		if err == io.EOF {
			return files
		}
		if err == nil {
			b, err = io.ReadAll(r)
		}
		if err != nil {
			t.Fatal(err)
		}
		if strings.HasSuffix(h.Name, ".pprof") {
			b = gunzip(t, b)
		}
		files[strings.TrimPrefix(h.Name, "quorate-debug/")] = string(b)
	}
}

func TestE2EDebugBundleHasNoKeysValuesOrSecrets(t *testing.T) {
	t.Parallel()
	const key, binaryKey, value, prefix = "planted-key", "\xff\xfeplanted-binary", "planted-value", "planted-prefix"
	dir, nodes := t.TempDir(), []*tnode{newNode(t, "n1"), newNode(t, "n2")}
	pki := filepath.Join(dir, "pki")
	env := []string{"QUORATE_ADDRS=" + strings.Replace(nodes[0].api, "127.0.0.1", "localhost", 1), // not the address that it advertises
		"QUORATE_TRUST=" + filepath.Join(pki, "admin")}
	// until repeats a command until it succeeds and prints want.
	until := func(want string, args ...string) (out string) {
		t.Helper()
		waitFor(t, strings.Join(args, " "), readyWithin, func() error {
			r := invoke(t, "", env, args...)
			out = r.out
			if r.code != exitOK || !strings.Contains(out, want) {
				return errors.New(r.out + r.err)
			}
			return nil
		})
		return out
	}
	until("", "trust", "create", "--out", pki, "n1=127.0.0.1", "n2=127.0.0.1")
	for _, n := range nodes {
		n.extra = []string{"--trust", filepath.Join(pki, n.name), "--join", nodes[0].gossip + "," + nodes[1].gossip,
			"--bootstrap-expect", "2",
			"--partitions", "8", "--hot-key-rate", "1", "--profile"}
		n.start()
	}
	planted := []string{key, binaryKey, value, prefix,
		strings.TrimSpace(until("", "token", "create", "app", "--allow", "read:default/"+prefix))}
	for _, file := range []string{"n1/node.key", "n1/gossip.keys", "admin/client.key"} {
		b, err := os.ReadFile(filepath.Join(pki, file))
		if err != nil {
			t.Fatal(err)
		}
		for _, word := range strings.Fields(string(b)) {
			if len(word) > 40 {
				planted = append(planted, word)
			}
		}
	}
	// A hot key stays listed for 30 s after it has cooled.
	waitFor(t, "both keys are hot", readyWithin, func() error {
		until("", "put", "--", key, value)
		until("", "delete", "--", key)
		until("", "put", "--", binaryKey, value)
		until("", "delete", "--", binaryKey)
		if out := until("", "hotkeys", "-o", "raw"); strings.Count(out, "hot\n") < 2 {
			return errors.New(out)
		}
		return nil
	})
	until("", "put", "--", key, value)

	file := filepath.Join(dir, "whole.tar.gz")
	until("nodes that answered: 2", "debug", "bundle", "--timeout", "30s", file)
	files, second := readBundle(t, file), "nodes/"+strings.ReplaceAll(nodes[1].api, ":", "_")+"/"
	for name, want := range map[string]string{
		"ring.json":               `"partitions"`,
		"buckets.json":            `"default"`,
		"load.json":               `"partition"`,
		"repair.json":             `"n2"`,
		second + "metrics.txt":    "quorate_build_info",
		second + "goroutines.txt": "quorate/node.",
		second + "heap.pprof":     "inuse_space",
		second + "cluster.json":   `"n1"`,
	} {
		if !strings.Contains(files[name], want) {
			t.Errorf("%s lacks %s; missing: %s", name, want, files["missing.txt"])
		}
	}
	for name, text := range files {
		for _, secret := range planted {
			b := []byte(secret)
			for _, form := range []string{strings.ToValidUTF8(secret, ""), hex.EncodeToString(b),
				base64.RawURLEncoding.EncodeToString(b), base64.RawStdEncoding.EncodeToString(b)} {
				if strings.Contains(text, form) {
					t.Errorf("%s contains %q as %q", name, secret, form)
				}
			}
		}
	}
	if r := invoke(t, "", env, "debug", "bundle", file); r.code != exitOther || !strings.Contains(r.err, "exists") {
		t.Errorf("over an existing file: %+v", r)
	}

	nodes[1].kill()
	file = filepath.Join(dir, "half.tar.gz")
	until("nodes that answered: 1", "debug", "bundle", "--timeout", "30s", file)
	files = readBundle(t, file)
	if !strings.Contains(files["missing.txt"], second+"cluster.json: no ") || files["ring.json"] == "" {
		t.Errorf("with a dead node, missing: %s", files["missing.txt"])
	}
	nodes[0].kill()
	if r := invoke(t, "", env, "debug", "bundle", filepath.Join(dir, "none.tar.gz")); r.code != exitUnavailable {
		t.Errorf("without nodes: %+v", r)
	}
}
