package compression

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/klauspost/compress/zstd"
)

const (
	// Tag is the first byte of a compressed value. A zstd frame follows.
	Tag = 0xff
	// maxWorkers bounds the values that are compressed at once. Each takes about 1 MiB of tables and buffers.
	maxWorkers = 4
	windowSize = 128 << 10
	// bytesPerWorker is about 0.15 ms of work. Less does not pay for waking another processor.
	bytesPerWorker = 4 << 10
	// maxValueSize bounds what a bad frame can make Expand allocate.
	maxValueSize = 1 << 30
)

// Codec compresses and expands values. It is safe for concurrent use, except that Train and Add have one caller.
type Codec struct {
	coders  atomic.Pointer[coders]
	sampler sampler
}

// coders is replaced whenever a dictionary is added.
type coders struct {
	dictionaries [][]byte
	encoder      *zstd.Encoder // uses the last dictionary
	decoder      *zstd.Decoder // knows them all
}

// New returns a codec for all dictionaries that were ever added, in their order.
func New(dictionaries [][]byte) (*Codec, error) {
	c := new(Codec)
	c.sampler.ready = make(chan [][]byte, 1)
	return c, c.use(dictionaries)
}

// Add makes a dictionary the one that Compress uses. It must be durable by now.
func (c *Codec) Add(dictionary []byte) error {
	return c.use(append(c.coders.Load().dictionaries, dictionary))
}

// Dictionaries returns how many dictionaries there are.
func (c *Codec) Dictionaries() int { return len(c.coders.Load().dictionaries) }

func (c *Codec) use(dictionaries [][]byte) error {
	options := []zstd.DOption{zstd.WithDecoderConcurrency(0), zstd.WithDecoderMaxMemory(maxValueSize)}
	var newest []byte
	for i, dictionary := range dictionaries {
		options = append(options, zstd.WithDecoderDictRaw(uint32(i+1), dictionary))
		newest = dictionary
	}
	decoder, err := zstd.NewReader(nil, options...)
	if err != nil {
		return fmt.Errorf("load %d dictionaries: %w", len(dictionaries), err)
	}
	encoder, err := newEncoder(len(dictionaries), newest, workers())
	if err != nil {
		return fmt.Errorf("load dictionary %d: %w", len(dictionaries), err)
	}
	c.coders.Store(&coders{dictionaries, encoder, decoder})
	return nil
}

func workers() int { return min(runtime.GOMAXPROCS(0), maxWorkers) }

// newEncoder returns an encoder for a dictionary, or for none if number is 0.
func newEncoder(number int, dictionary []byte, concurrency int) (*zstd.Encoder, error) {
	options := []zstd.EOption{
		zstd.WithEncoderLevel(zstd.SpeedFastest),
		zstd.WithAllLitEntropyCompression(true), // text without repetitions shrinks too
		zstd.WithEncoderCRC(false),              // the log has its own checksum
		zstd.WithSingleSegment(true),            // the frame states its size, so that Expand allocates once
		zstd.WithWindowSize(windowSize),
		zstd.WithLowerEncoderMem(true),
		zstd.WithEncoderConcurrency(concurrency),
	}
	if number > 0 {
		options = append(options, zstd.WithEncoderDictRaw(uint32(number), dictionary))
	}
	return zstd.NewWriter(nil, options...)
}

const (
	probeBytes = 128
	// minEqualPairs is how many pairs of the probed bytes must be equal. Random bytes have about 32 such pairs,
	// base64 has 127, and JSON over 300.
	minEqualPairs = 190
)

// Promising reports whether some bytes are so frequent in a value that it is worth compressing.
func Promising(value []byte) bool {
	if len(value) < probeBytes {
		return false
	}
	var seen [256]uint8
	pairs := 0
	step := len(value) << 8 / probeBytes // in 256ths of a byte
	for i := range probeBytes {
		b := value[i*step>>8]
		pairs += int(seen[b])
		seen[b]++
	}
	return pairs >= minEqualPairs
}

// Value is a value to be compressed.
type Value struct {
	Key, Plain []byte
	// Compressed is the result. It is nil if it would save less than an eighth.
	Compressed []byte
}

// Compress sets Compressed in each value. It spreads many values over several processors.
func (c *Codec) Compress(values []Value) {
	size := 0
	for i := range values {
		size += len(values[i].Plain)
	}
	encoder := c.coders.Load().encoder
	var taken atomic.Int64
	work := func() {
		for i := taken.Add(1); i <= int64(len(values)); i = taken.Add(1) {
			values[i-1].Compressed = compress(encoder, values[i-1].Plain)
		}
	}
	var helpers sync.WaitGroup
	for range min(workers(), len(values), size/bytesPerWorker) - 1 {
		helpers.Go(work)
	}
	work()
	helpers.Wait()
	c.sampler.offer(values)
}

func compress(encoder *zstd.Encoder, plain []byte) []byte {
	out := append(make([]byte, 0, len(plain)), Tag)
	out = encoder.EncodeAll(plain, out)
	if len(out) > len(plain)-len(plain)/8 {
		return nil
	}
	return out
}

// IsCompressed reports whether a stored value came from Compress. Plain values must not begin with Tag.
func IsCompressed(stored []byte) bool { return len(stored) > 0 && stored[0] == Tag }

// Expand returns the plain form of a stored value: the value itself, unless it is compressed.
// It fails if the value cannot be decoded, or names an unknown dictionary.
func (c *Codec) Expand(stored []byte) ([]byte, error) {
	if !IsCompressed(stored) {
		return stored, nil
	}
	return c.coders.Load().decoder.DecodeAll(stored[1:], nil)
}
