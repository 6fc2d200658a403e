#!/usr/bin/env bash
# goleveldb: without the buffer pool, changing the slice that Get returned changes what later reads return.
#
# Expected: the documentation of DB.Get says that the slice is a copy of its own and safe to modify. So a caller decodes, decrypts or upper-cases in place.
# What happens: with DisableBufferPool and the block cache, which is on by default, Get returns a part of the cached block. Whoever changes it changes the value
#   for every later Get and iterator of the process, until the block leaves the cache. The table on disk is whole, so no checksum notices. While the value is still
#   in the memtable Get does copy it, so tests with few keys pass.
# Why it matters here: quorate needs DisableBufferPool for its memory (goleveldb-buffer-pool.sh). It keeps the block cache off and copies what it is given
#   (node/store, internal/leveldisk).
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

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/opt"
	"github.com/syndtr/goleveldb/leveldb/util"
)

// again stores a value, changes what Get gives of it, and gets it once more.
func again(dir string, disable, inTable bool) string {
	db, err := leveldb.OpenFile(dir, &opt.Options{DisableBufferPool: disable})
	check(err)
	defer db.Close()
	check(db.Put([]byte("key"), []byte("stored value"), nil))
	if inTable {
		check(db.CompactRange(util.Range{}))
	}
	v, err := db.Get([]byte("key"), nil)
	check(err)
	copy(v, bytes.ToUpper(v))
	v, err = db.Get([]byte("key"), nil)
	check(err)
	return string(v)
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func main() {
	pooled, memory, table := again("a", false, true), again("b", true, false), again("c", true, true)
	fmt.Println("after the first result was changed in place, the second Get gives")
	fmt.Printf("  with the buffer pool, from a table:      %q\n", pooled)
	fmt.Printf("  with DisableBufferPool, from memory:     %q\n", memory)
	fmt.Printf("  with DisableBufferPool, from a table:    %q\n", table)
	if pooled != "stored value" || memory != "stored value" || table != "STORED VALUE" {
		fmt.Println("CHANGED: Get shares nothing any more, or more than before")
		os.Exit(1)
	}
}
GO
echo "github.com/syndtr/goleveldb v1.0.1-0.20220721030215-126854af5e6d, $(go version | cut -d' ' -f3)"
export GOFLAGS=-mod=mod
go mod tidy >tidy.log 2>&1 || { cat tidy.log; exit 2; }
go run .
