#!/usr/bin/env bash
# goleveldb: each open table may keep a buffer as large as a whole table for an index of some 100 KB.
#
# Expected: with the block cache disabled, an open table keeps its index and its filter in memory, some 100 KB for a table of 8 MiB.
# What happens: a compaction takes a buffer of CompactionTableSize from a pool and gives it back. Whatever is larger than four blocks comes
#   from the same place of that pool, so a table that is opened then gets such a buffer for its index, and another one for its filter, and
#   keeps them as long as it is open. With OpenFilesCacheCapacity 256 and tables of 8 MiB that can be 4 GiB, and looks like a leak.
#   DisableBufferPool avoids it. But then Get returns a part of the block that it has read: a value of 10 bytes that is kept keeps 4 KiB.
# Why it matters here: a node with 400,000 keys of 1 KiB held 413 MiB instead of 150. quorate disables the pool, copies what it
#   keeps, and has larger blocks, which saves the processor time that the pool had saved (internal/leveldisk).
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
	"encoding/binary"
	"fmt"
	"math/rand"
	"os"
	"runtime"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/opt"
)

const keys = 200_000

func key(i int) []byte { return binary.BigEndian.AppendUint64(nil, uint64(i)*0x9E3779B97F4A7C15) }

// fill writes keys of 1 KiB, reads some meanwhile, and tells what the process holds then, in MiB.
func fill(dir string, disable bool) (held uint64, spare int) {
	db, err := leveldb.OpenFile(dir, &opt.Options{CompactionTableSize: 8 * opt.MiB, CompactionTotalSize: 64 * opt.MiB,
		DisableBlockCache: true, DisableBufferPool: disable, NoSync: true})
	if err != nil {
		panic(err)
	}
	random, value := rand.New(rand.NewSource(1)), make([]byte, 1024)
	for i := 0; i < keys; i++ {
		random.Read(value)
		if err := db.Put(key(i), value, nil); err != nil {
			panic(err)
		}
		if _, err := db.Get(key(random.Intn(i+1)), nil); err != nil {
			panic(err)
		}
	}
	for i := 0; i < 4; i++ { // what is only pooled goes
		runtime.GC()
	}
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	v, err := db.Get(key(0), nil)
	if err != nil {
		panic(err)
	}
	if err := db.Close(); err != nil {
		panic(err)
	}
	return m.HeapAlloc >> 20, cap(v) - len(v)
}

func main() {
	pooled, spare := fill("pooled", false)
	fmt.Printf("with the buffer pool:    %d MiB in use, a value has %d spare bytes\n", pooled, spare)
	plain, pinned := fill("plain", true)
	fmt.Printf("with DisableBufferPool:  %d MiB in use, a value has %d spare bytes\n", plain, pinned)
	if pooled < 2*plain || pinned <= spare {
		fmt.Println("CHANGED: open tables keep no more than they need, or values are copied")
		os.Exit(1)
	}
}
GO
echo "github.com/syndtr/goleveldb v1.0.1-0.20220721030215-126854af5e6d, $(go version | cut -d' ' -f3)"
export GOFLAGS=-mod=mod
go mod tidy >tidy.log 2>&1 || { cat tidy.log; exit 2; }
go run .
