#!/usr/bin/env bash
# goleveldb: one stored key that sorts after a bulk load makes compactions rewrite the whole load.
#
# Expected: tables of ascending new keys overlap nothing, and sink through the levels without being rewritten.
# What happens: that holds only at the very end of the key space. If one table has a key before the load and a key after it, it spans
#   all new tables. Each merge with it leaves a last table that again reaches to the later key, so every table that follows is merged too.
#   That ends only if a table happens to be cut just before that key, which is written once, before the load.
# Why it matters here: a partition is copied in key order, but its records are followed by other rows. A small level 1, meant to let
#   copies sink for free, made a fill rewrite more (docs/design/2026-12-26-bulk-transfers.md).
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
	"fmt"
	"os"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/opt"
	"github.com/syndtr/goleveldb/leveldb/storage"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// rewrites returns the bytes that compactions write for each byte that is flushed.
func rewrites(otherKey string) float64 {
	db := must(leveldb.Open(storage.NewMemStorage(), &opt.Options{
		WriteBuffer:         1 << 20,
		CompactionTableSize: 1 << 20,
		CompactionTotalSize: 64 << 20, // so that everything stays in level 1
		CompactionL0Trigger: 1,
		WriteL0PauseTrigger: 1, // so that compactions keep up, and every run is alike
		Compression:         opt.NoCompression,
	}))
	defer db.Close()
	must(0, db.Put([]byte(otherKey), nil, nil))
	for i := range 300_000 {
		must(0, db.Put(fmt.Appendf(nil, "m%08d", i), make([]byte, 100), nil))
	}
	var s leveldb.DBStats
	must(0, db.Stats(&s))
	return float64(s.LevelWrite[1:].Sum()) / float64(s.LevelWrite[0])
}

func main() {
	before, after := rewrites("a"), rewrites("z")
	fmt.Printf("rewrites of 300,000 ascending keys: %.2f with one key before them, %.2f with one key after them\n", before, after)
	if before > 0.1 || after < 1 {
		fmt.Println("CHANGED: the place of the other key no longer decides")
		os.Exit(1)
	}
}
GO
echo "github.com/syndtr/goleveldb v1.0.1-0.20220721030215-126854af5e6d, $(go version | cut -d' ' -f3)"
export GOFLAGS=-mod=mod
go mod tidy >tidy.log 2>&1 || { cat tidy.log; exit 2; }
go run .
