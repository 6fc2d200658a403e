#!/usr/bin/env bash
# goleveldb: a large synced batch can be hidden by the write before it, and be gone after a clean restart.
#
# Expected: once Write returns, its rows are what Get sees, and they are still there after Close and Open.
# What happens: a batch larger than the memtable becomes a transaction, which writes tables directly. It first waits for a flush only if the current memtable
#   has rows. After a write that filled the memtable exactly, that one is empty while the full one is still being flushed. If the transaction ends first, Get
#   returns the older value. The flush then records its own, lower sequence number in the manifest, so the next Open sees none of the batch. No call fails.
#   The script holds up one sync to fix the order of the two; the options are the defaults.
# Why it matters here: transactions would save a fifth of the store's CPU in a fill (docs/design/2026-12-26-bulk-transfers.md). quorate does not use them,
#   and sets DisableLargeBatchTransaction (internal/leveldisk).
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
	"sync/atomic"
	"time"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/opt"
	"github.com/syndtr/goleveldb/leveldb/storage"
)

// slowOnce is a disk on which the sync of the first table takes two seconds.
type slowOnce struct {
	storage.Storage
	used  atomic.Bool
	begun chan struct{}
}

func (s *slowOnce) Create(fd storage.FileDesc) (storage.Writer, error) {
	w, err := s.Storage.Create(fd)
	if fd.Type == storage.TypeTable && !s.used.Swap(true) {
		close(s.begun)
		return slowFile{w}, err
	}
	return w, err
}

type slowFile struct{ storage.Writer }

func (f slowFile) Sync() error {
	time.Sleep(2 * time.Second)
	return f.Writer.Sync()
}

// overwrite writes "old" and then "new", and returns how the value begins at once and after a restart.
func overwrite(dir string, o *opt.Options) (atOnce, restarted string) {
	files, err := storage.OpenFile(dir, false)
	check(err)
	disk := &slowOnce{Storage: files, begun: make(chan struct{})}
	db, err := leveldb.Open(disk, o)
	check(err)
	time.Sleep(200 * time.Millisecond) // its background goroutines start
	key := []byte("key")
	write := func(word string, size int) {
		var b leveldb.Batch
		b.Put(key, bytes.Repeat([]byte(word), size)[:size])
		check(db.Write(&b, &opt.WriteOptions{Sync: true}))
	}
	read := func() string {
		value, err := db.Get(key, nil)
		check(err)
		return string(value[:3])
	}
	write("old", opt.DefaultWriteBuffer-len(key)-8)
	<-disk.begun
	write("new", opt.DefaultWriteBuffer+1)
	atOnce = read()
	time.Sleep(4 * time.Second) // the flush ends
	check(db.Close())
	db, err = leveldb.Open(files, o)
	check(err)
	defer db.Close()
	return atOnce, read()
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func main() {
	atOnce, restarted := overwrite("a", nil)
	fmt.Printf("default options:              %q at once, %q after a restart\n", atOnce, restarted)
	safeAtOnce, safeRestarted := overwrite("b", &opt.Options{DisableLargeBatchTransaction: true})
	fmt.Printf("DisableLargeBatchTransaction: %q at once, %q after a restart\n", safeAtOnce, safeRestarted)
	if atOnce != "old" || restarted != "old" || safeAtOnce != "new" || safeRestarted != "new" {
		fmt.Println(`CHANGED: it was "old" twice with the defaults, and "new" twice without transactions`)
		os.Exit(1)
	}
}
GO
echo "github.com/syndtr/goleveldb v1.0.1-0.20220721030215-126854af5e6d, $(go version | cut -d' ' -f3)"
export GOFLAGS=-mod=mod
go mod tidy >tidy.log 2>&1 || { cat tidy.log; exit 2; }
go run .
