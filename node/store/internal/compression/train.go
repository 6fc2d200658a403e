package compression

import (
	"bytes"
	"encoding/binary"
	"sync"

	"github.com/klauspost/compress/zstd"
)

const (
	// A round of sampling takes the first sampleSize bytes of the values of sampleCount keys.
	sampleCount = 256
	sampleSize  = 1 << 10
	// sampleEvery is how many bytes are compressed between two rounds. Training then adds about 2 % to the work.
	sampleEvery = 64 << 20

	dictionarySize = 32 << 10
	// maxDictionaries bounds the memory of dictionaries to 4 MiB. The last one then stays in use.
	maxDictionaries = 128
	// gramSize is the length of the strings that training counts. zstd's fastest level finds no shorter matches.
	gramSize = 6
	// minSharers is how many samples must contain a string for it to enter a dictionary.
	minSharers = 4
)

// sampler collects the beginnings of values.
type sampler struct {
	ready chan [][]byte

	mu      sync.Mutex
	skip    int // bytes until the next round begins
	samples [][]byte
	keys    map[string]bool // of the samples
}

func (s *sampler) offer(values []Value) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, v := range values {
		if s.skip > 0 {
			s.skip -= len(v.Plain)
		} else if !s.keys[string(v.Key)] {
			s.take(v)
		}
	}
}

func (s *sampler) take(v Value) {
	if s.keys == nil {
		s.keys = map[string]bool{}
	}
	s.keys[string(v.Key)] = true
	s.samples = append(s.samples, bytes.Clone(v.Plain[:min(len(v.Plain), sampleSize)]))
	if len(s.samples) < sampleCount {
		return
	}
	select {
	case s.ready <- s.samples:
	default: // the round before still waits for training
	}
	s.skip = sampleEvery
	s.samples = nil
	s.keys = nil
}

// Samples delivers the input of Train whenever a round of sampling is complete.
func (c *Codec) Samples() <-chan [][]byte { return c.sampler.ready }

// Train returns a dictionary that makes values like the samples at least a tenth smaller than they get now, or nil.
func (c *Codec) Train(samples [][]byte) ([]byte, error) {
	now := c.coders.Load()
	if len(now.dictionaries) >= maxDictionaries {
		return nil, nil
	}
	var lessons, exam [][]byte // a dictionary is judged by values that it has not seen
	for i, sample := range samples {
		if i%4 == 0 {
			exam = append(exam, sample)
		} else {
			lessons = append(lessons, sample)
		}
	}
	dictionary := commonStrings(lessons)
	if len(dictionary) < 2*gramSize {
		return nil, nil
	}
	candidate, err := newEncoder(len(now.dictionaries)+1, dictionary, 1)
	if err != nil {
		return nil, err
	}
	if compressedSize(candidate, exam) > compressedSize(now.encoder, exam)*9/10 {
		return nil, nil
	}
	return dictionary, nil
}

func compressedSize(encoder *zstd.Encoder, samples [][]byte) (size int) {
	for _, sample := range samples {
		size += len(encoder.EncodeAll(sample, nil))
	}
	return size
}

// gram is a string of gramSize bytes.
type gram uint64

func gramAt(sample []byte, i int) gram {
	var b [8]byte
	copy(b[:gramSize], sample[i:])
	return gram(binary.LittleEndian.Uint64(b[:]))
}

// commonStrings joins the stretches of the samples that consist of grams which minSharers samples contain.
// It leaves out those that mostly repeat what it has already.
func commonStrings(samples [][]byte) (dictionary []byte) {
	sharers := countSharers(samples)
	included := map[gram]bool{}
	for _, sample := range samples {
		for from := 0; from+gramSize <= len(sample); from++ {
			to, fresh := from, 0
			for ; to+gramSize <= len(sample) && sharers[gramAt(sample, to)].count >= minSharers; to++ {
				if !included[gramAt(sample, to)] {
					fresh++
				}
			}
			stretch := sample[from : to+gramSize-1]
			if 4*fresh > to-from && len(dictionary)+len(stretch) <= dictionarySize {
				dictionary = append(dictionary, stretch...)
				for i := from; i < to; i++ {
					included[gramAt(sample, i)] = true
				}
			}
			from = to
		}
	}
	return dictionary
}

// sharing says how many samples contain a gram, and which of them was the last, counted from 1.
type sharing struct{ count, last uint16 }

func countSharers(samples [][]byte) map[gram]sharing {
	sharers := map[gram]sharing{}
	for n, sample := range samples {
		number := uint16(n + 1)
		for i := 0; i+gramSize <= len(sample); i++ {
			g := gramAt(sample, i)
			if s := sharers[g]; s.last != number {
				sharers[g] = sharing{s.count + 1, number}
			}
		}
	}
	return sharers
}
