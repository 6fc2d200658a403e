package logdb

import (
	"sync"

	"github.com/syndtr/goleveldb/leveldb"

	"github.com/quoratedb/quorate/node/store/internal/compression"
)

// candidates collects the values of the batch that is replayed into it which may be worth compressing.
type candidates struct {
	o      *Options
	values []compression.Value
}

var candidatesPool = sync.Pool{New: func() any { return new(candidates) }}

// Put considers a value.
func (c *candidates) Put(key, value []byte) {
	if len(value) >= c.o.LargeValue && c.o.Compressible(prefixOf(key)) && compression.Promising(value) {
		c.values = append(c.values, compression.Value{Key: key, Plain: value})
	}
}

// Delete does nothing.
func (*candidates) Delete([]byte) {}

// compress returns the values of a batch that compression makes smaller, in their order. They alias the batch.
func (db *DB) compress(b *leveldb.Batch) []compression.Value {
	c := candidatesPool.Get().(*candidates)
	c.o = &db.o
	_ = b.Replay(c) // it never fails
	values := c.values
	*c = candidates{}
	candidatesPool.Put(c)
	if len(values) == 0 {
		return nil
	}
	db.values.codec.Compress(values)
	smaller := values[:0]
	for _, v := range values {
		if v.Compressed != nil {
			smaller = append(smaller, v)
		}
	}
	return smaller
}

// trainLoop learns dictionaries until the database stops.
func (db *DB) trainLoop() {
	for {
		select {
		case samples := <-db.values.codec.Samples():
			if err := db.train(samples); err != nil {
				db.fail(err)
			}
		case <-db.stopped:
			return
		}
	}
}

// train adds a dictionary if the samples yield a better one. It is durable before any value depends on it.
func (db *DB) train(samples [][]byte) error {
	codec := db.values.codec
	dictionary, err := codec.Train(samples)
	if dictionary == nil {
		return err
	}
	var b leveldb.Batch
	b.Put(numberedKey(keyDictionary, uint64(codec.Dictionaries()+1)), dictionary)
	if err := db.writeTree(&b); err != nil {
		return err
	}
	return codec.Add(dictionary)
}
