#!/usr/bin/env bash
# goleveldb: CompactRange without bounds, on an empty memtable, removes the journal that the manifest still names.
#
# Expected: the journal that the manifest names exists, so that its absence proves a lost file.
# What happens: a range with nil bounds counts as overlapping even an empty memtable. goleveldb begins a new journal and removes the old
#   one, but skips the flush that would have recorded this. No data is lost, and goleveldb opens the directory again, since it never
#   checks for that file. With an empty Start instead of a nil one, which is the same range, the journal stays.
# Why it matters here: quorate refuses a store whose journal is missing, and so took an intact store for a damaged one.
#   node/store/internal/indexed never passes a nil Start.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
cat >go.mod <<'MOD'
module finding

go 1.24

require github.com/syndtr/goleveldb v1.0.1-0.20220721030215-126854af5e6d
MOD
cat >main.go <<'GO'
package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/util"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func files(dir string) (journals []string, manifest []byte) {
	current := bytes.TrimSpace(must(os.ReadFile(filepath.Join(dir, "CURRENT"))))
	return must(filepath.Glob(dir + "/*.log")), must(os.ReadFile(filepath.Join(dir, string(current))))
}

// compact reports what a compaction of a new database, whose manifest names its first journal, changes.
func compact(dir string, r util.Range) (journalReplaced, manifestChanged bool) {
	db := must(leveldb.OpenFile(dir, nil))
	journals, manifest := files(dir)
	must(0, db.CompactRange(r))
	must(0, db.Close())
	journalsAfter, manifestAfter := files(dir)
	manifestChanged = !bytes.Equal(manifest, manifestAfter)
	fmt.Printf("journals %v, then %v; the manifest has changed: %v\n", journals, journalsAfter, manifestChanged)
	return !slices.Contains(journalsAfter, journals[0]), manifestChanged
}

func main() {
	replaced, recorded := compact("nil-start", util.Range{})
	replacedWithStart, _ := compact("empty-start", util.Range{Start: []byte{}})
	if !replaced || recorded || replacedWithStart {
		fmt.Println("CHANGED: the manifest's journal stays, or its removal is recorded")
		os.Exit(1)
	}
}
GO
echo "github.com/syndtr/goleveldb v1.0.1-0.20220721030215-126854af5e6d, $(go version | cut -d' ' -f3)"
export GOFLAGS=-mod=mod
go mod tidy >tidy.log 2>&1 || { cat tidy.log; exit 2; }
go run .
