#!/usr/bin/env bash
# goleveldb: when a memtable flush starts a new manifest, its synced writes can be invisible after a clean Close and Open.
#
# Expected: MaxManifestFileSize (64 MiB by default) only decides when the manifest is rewritten.
# What happens: the commit that finds the manifest too large writes a new one with the tables of that commit, but with the sequence number from before it.
#   If the commit was a memtable flush, its journal is removed all the same. Unless a later write is in the next journal, Open starts from the old number and
#   takes the flushed rows for the future: they are absent, and no call fails. Later writes use the same numbers
#   again, so the hidden rows reappear, even over a newer value. A limit of 1 byte makes every commit rotate; with the default it takes a long-lived process.
# Why it matters here: a store that stops after such a flush would miss rows, or a journal that its manifest names. So quorate must keep goleveldb from rotating its manifest
#   (internal/leveldisk). Open writes a fresh manifest anyway, and does so correctly.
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
	"github.com/syndtr/goleveldb/leveldb/util"
)

// reopened writes 100 rows, flushes them, closes the database and opens it again.
func reopened(dir string, limit int64, writeAfter bool) *leveldb.DB {
	db, err := leveldb.OpenFile(dir, &opt.Options{MaxManifestFileSize: limit})
	check(err)
	fill(db, "row")
	check(db.CompactRange(util.Range{}))
	if writeAfter {
		put(db, "later", "x")
	}
	check(db.Close())
	db, err = leveldb.OpenFile(dir, nil)
	check(err)
	return db
}

func fill(db *leveldb.DB, prefix string) {
	for i := range 100 {
		put(db, fmt.Sprint(prefix, i), "older")
	}
}

func put(db *leveldb.DB, key, value string) {
	check(db.Put([]byte(key), []byte(value), &opt.WriteOptions{Sync: true}))
}

func visible(db *leveldb.DB) (n int) {
	for i := range 100 {
		has, err := db.Has(fmt.Append(nil, "row", i), nil)
		check(err)
		if has {
			n++
		}
	}
	return n
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func main() {
	db := reopened("a", 1, false)
	plain, saved, rotated := visible(reopened("b", 0, false)), visible(reopened("c", 1, true)), visible(db)
	put(db, "row99", "newer")
	fill(db, "other")
	check(db.CompactRange(util.Range{}))
	back := visible(db)
	value, err := db.Get([]byte("row99"), nil)
	check(err)
	fmt.Println("of 100 synced rows, visible after a flush, Close and Open")
	fmt.Println("  manifest not rotated:                      ", plain)
	fmt.Println("  rotated, one more write before Close:      ", saved)
	fmt.Println("  rotated:                                   ", rotated)
	fmt.Println("  the same after 101 writes and a compaction:", back)
	fmt.Printf("a hidden row that was overwritten with \"newer\" then reads %q\n", value)
	if plain != 100 || saved != 100 || rotated != 0 || back != 100 || string(value) != "older" {
		fmt.Println("CHANGED: rotating the manifest no longer hides writes in this way")
		os.Exit(1)
	}
}
GO
echo "github.com/syndtr/goleveldb v1.0.1-0.20220721030215-126854af5e6d, $(go version | cut -d' ' -f3)"
export GOFLAGS=-mod=mod
go mod tidy >tidy.log 2>&1 || { cat tidy.log; exit 2; }
go run .
