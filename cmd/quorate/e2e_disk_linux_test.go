//go:build mount

package main

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Run it as root: go test -tags mount -run TestE2EFullDisk ./cmd/quorate

// smallDisk mounts a small file system that the test can fill completely.
func smallDisk(t *testing.T, bytes int) string {
	t.Helper()
	dir := t.TempDir()
	if err := syscall.Mount("quorate-test", dir, "tmpfs", 0, "size="+strconv.Itoa(bytes)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// fill appends to a file until there is no space left at all.
func fill(t *testing.T, path string) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	for size := 1 << 20; err == nil && size > 0; size /= 2 {
		for err == nil {
			_, err = f.Write(make([]byte, size))
		}
		if errors.Is(err, syscall.ENOSPC) {
			err = nil
		}
	}
	if err = errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
}

// On a disk that another program has filled, a node serves reads and deletes, rejects new values, and
// survives repeated stops, kills and restarts (D3).
func TestE2EFullDisk(t *testing.T) {
	t.Parallel()
	const reserve = 64 << 20
	disk := smallDisk(t, 200<<20)
	n := newNode(t, "n1", "--disk-reserve-bytes", strconv.Itoa(reserve))
	n.dir = filepath.Join(disk, "data")
	url := func(i int) string { return "http://" + n.api + "/keys/k" + strconv.Itoa(i) }
	spare := func(want int64) {
		t.Helper()
		waitFor(t, "bytes are kept", readyWithin, func() error {
			info, err := os.Stat(filepath.Join(n.dir, "spare"))
			if err == nil && info.Size() < want {
				err = errors.New(strconv.FormatInt(info.Size(), 10) + " bytes")
			}
			return err
		})
	}
	n.start()
	n.ready()
	spare(reserve / 2)
	value := noise(100_000)
	for i := range 100 {
		must(t, http.MethodPut, url(i), value, 204)
	}
	full := func() {
		t.Helper()
		waitFor(t, "new values are refused", readyWithin, func() error {
			_, err := httpDo(t, http.MethodPut, url(1000), value, 507)
			return err
		})
	}
	fill(t, filepath.Join(disk, "log-of-another-program"))
	full()
	for life := range 12 {
		if life%2 == 0 {
			n.kill()
		} else if err := n.cmd.Process.Signal(syscall.SIGTERM); err != nil || n.exits(20*time.Second) != 0 {
			t.Fatalf("life %d: want exit 0 after SIGTERM; signalling gave %v, the process %v", life, err, n.err)
		}
		fill(t, filepath.Join(disk, "log-of-another-program"))
		n.start()
		n.ready()
		if got := must(t, http.MethodGet, url(99), "", 200); got != value {
			t.Errorf("life %d: another value", life)
		}
		must(t, http.MethodDelete, url(life), "", 204)
		must(t, http.MethodGet, url(life), "", 404)
		if text := must(t, http.MethodPut, url(1000), value, 507); !strings.Contains(text, "insufficient_storage") {
			t.Errorf("life %d: got %s, want insufficient_storage", life, text)
		}
	}
	if text := must(t, http.MethodGet, "http://"+n.api+"/v1/cluster", "", 200); !strings.Contains(text, "its disk is below") {
		t.Errorf("the cluster does not tell of the full disk: %s", text)
	}
	if err := os.Remove(filepath.Join(disk, "log-of-another-program")); err != nil {
		t.Fatal(err)
	}
	waitFor(t, "new values are taken again", readyWithin, func() error {
		_, err := httpDo(t, http.MethodPut, url(1000), value, 204)
		return err
	})
	spare(reserve / 2)
}
