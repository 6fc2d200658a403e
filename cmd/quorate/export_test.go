package main

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/internal/testing/testcluster"
)

// TestImportAndExport takes a Valkey dump into one cluster, and from there into another.
func TestImportAndExport(t *testing.T) {
	t.Parallel()
	first := testcluster.Single(t)
	second := testcluster.Single(t)
	dir := t.TempDir()
	run := func(code int, addr, stdin string, args ...string) result {
		t.Helper()
		r := invoke(t, stdin, nil, append(args, "--addrs", addr, "--timeout", "30s")...)
		if r.code != code {
			t.Fatalf("%v: got %+v, want exit %d", args, r, code)
		}
		return r
	}
	const dump = "internal/dump/testdata/valkey-9.1.rdb"
	if r := run(exitNotFound, first, "", "import",
		dump); !strings.Contains(r.err, `"db3"`) || !strings.Contains(r.err, "nothing was written") {
		t.Errorf("got %+v, want an error that names db3 and says that nothing was written", r)
	}
	run(exitUsage, first, "", "import", dump, "-b", "default")
	run(exitOK, first, "", "bucket", "create", "db3")
	dry := run(exitConflict, first, "", "import", dump, "--dry-run")
	run(exitNotFound, first, "", "get", "text")

	leftOut := filepath.Join(dir, "left-out")
	r := run(exitConflict, first, "", "import", dump, "--counters", "int", "--left-out", leftOut)
	golden(t, "import.txt", r.out+r.err)
	if list, _ := os.ReadFile(leftOut); dry.out != r.out || strings.Count(string(list), "\n") != 11 ||
		!strings.Contains(string(list), `{"bucket":"default","key":"list","reason":"Redis list"}`) {
		t.Errorf("the dry run gave %s, and the list is %s", dry.out, list)
	}

	file := filepath.Join(dir, "export")
	run(exitOK, first, "", "export", file)
	if r := run(exitOK, second, "", "import", file, "--dry-run", "-o",
		"ndjson"); !strings.Contains(r.out, `"created_buckets":["db3"],"keys":[{"result":"written","count":12,`) {
		t.Errorf("got %+v, want a dry run that would create db3 and write 12 keys", r)
	}
	run(exitNotFound, second, "", "export", "-b", "db3")
	run(exitOK, second, run(exitOK, first, "", "export", "--prefix", "int").out, "import")
	run(exitNotFound, second, "", "get", "text")
	// A bucket of a larger cluster must be usable on this one node.
	larger := `{"bucket":"wide","properties":{"mode":"eventual","n":5,"r":2,"w":3}}`
	if r := run(exitOK, second, larger, "import"); !strings.Contains(r.err, "w=1 instead of 3") {
		t.Errorf("got %+v, want a note that w is 1 instead of 3", r)
	}
	run(exitOK, second, "", "put", "-b", "wide", "k", "v")
	run(exitOK, second, "", "get", "-b", "wide", "k")
	if r := run(exitOK, second, "", "counter", "add", "int8"); r.out != "-6\n" {
		t.Errorf("got %+v, want the counter at -6", r)
	}
}

func TestAnIncompleteExportGetsAnotherName(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(jsonReply(`{"name":"b","mode":"eventual","keys":[],"complete":false,"now_ms":1}`)))
	defer node.Close()
	dir := t.TempDir()
	r := invoke(t, "", nil, "export", filepath.Join(dir, "export"), "-b", "b", "--addrs", node.URL, "--timeout", "20ms")
	if files, _ := os.ReadDir(dir); r.code != exitUnavailable || len(files) != 1 || files[0].Name() != "export.incomplete" {
		t.Fatalf("got %+v and the files %v; want exitUnavailable and only export.incomplete", r, files)
	}
}
