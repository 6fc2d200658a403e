#!/usr/bin/env bash
# goleveldb: after one failed sync the NEXT write is acknowledged, readable, and gone when the database is opened again.
#
# Expected: a write whose fsync fails returns an error, and later writes that return none are kept. Or the database refuses
#   all writes after the first failure.
# What happens: the failed write has left its record in the journal but has not used up its sequence number. The next write gets the same
#   number. When the journal is replayed, the second record with that number is dropped without a word, which is the acknowledged one.
# Why it matters here: one EIO or a full disk for a moment costs an acknowledged write at a later, clean restart. quorate puts a
#   latch under goleveldb that refuses everything after the first failed write or sync of a journal.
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
	"errors"
	"fmt"
	"os"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/opt"
	"github.com/syndtr/goleveldb/leveldb/storage"
)

// disk is a directory in memory of which one sync of a journal can fail.
type disk struct {
	storage.Storage
	fail bool
}

func (d *disk) Create(fd storage.FileDesc) (storage.Writer, error) {
	w, err := d.Storage.Create(fd)
	if err == nil && fd.Type == storage.TypeJournal {
		w = &journal{w, d}
	}
	return w, err
}

type journal struct {
	storage.Writer
	d *disk
}

func (j *journal) Sync() error {
	if j.d.fail {
		j.d.fail = false
		return errors.New("input/output error")
	}
	return j.Writer.Sync()
}

func main() {
	d := &disk{Storage: storage.NewMemStorage()}
	db, err := leveldb.Open(d, nil)
	if err != nil {
		panic(err)
	}
	synced := &opt.WriteOptions{Sync: true}
	put := func(key string) { fmt.Printf("put %s: %v\n", key, db.Put([]byte(key), []byte("v"), synced)) }
	get := func(key string) error {
		_, err := db.Get([]byte(key), nil)
		fmt.Printf("get %s: %v\n", key, err)
		return err
	}
	put("a")
	d.fail = true
	put("b")
	put("c")
	get("c")
	if err := db.Close(); err != nil {
		panic(err)
	}
	if db, err = leveldb.Open(d, nil); err != nil {
		panic(err)
	}
	fmt.Println("closed and opened again")
	get("b")
	if get("c") == nil {
		fmt.Println("CHANGED: the acknowledged write is still there")
		os.Exit(1)
	}
}
GO
echo "github.com/syndtr/goleveldb v1.0.1-0.20220721030215-126854af5e6d, $(go version | cut -d' ' -f3)"
export GOFLAGS=-mod=mod
go mod tidy >tidy.log 2>&1 || { cat tidy.log; exit 2; }
go run .
