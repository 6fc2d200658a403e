package leveldisk

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/opt"
)

// Each compaction of level 0 rewrites all of level 1, so the two must be of similar size.
func TestLevel1IsSmall(t *testing.T) {
	o := Defaults()
	if level0, level1 := int64(o.CompactionL0Trigger*o.WriteBuffer), o.GetCompactionTotalSize(1); level1 > 2*level0 {
		t.Errorf("level 0 holds %d bytes, level 1 %d", level0, level1)
	}
}

// BenchmarkLevel1 fills a tree with random keys, and reports the bytes written for each new byte while it doubles.
// All sizes are scaled down by 32, and reported at full scale. Run it with -benchtime 1x.
func BenchmarkLevel1(b *testing.B) {
	const scale, row = 32, 200
	for _, level1 := range []int{40, 80, 160, 320, 640} {
		b.Run(fmt.Sprint(level1, "MiB"), func(b *testing.B) {
			o := Defaults()
			o.WriteBuffer, o.CompactionTableSize = o.WriteBuffer/scale/2, o.CompactionTableSize/scale // real rows compress to half
			o.CompactionTotalSize, o.Compression = level1*opt.MiB/10/scale, opt.NoCompression
			db, files, err := Open(b.TempDir(), Options{Format: true, DB: o})
			if err != nil {
				b.Fatal(err)
			}
			defer files.Close()
			defer db.Close()
			rng := rand.NewChaCha8([32]byte{})
			key := make([]byte, 16)
			size := 0
			for full := 100; full <= 1600; full *= 2 {
				from, before := size, files.Stats().BytesWritten
				for size < full*opt.MiB/scale {
					var batch leveldb.Batch
					for ; len(batch.Dump()) < o.WriteBuffer/4; size += row {
						_, _ = rng.Read(key)
						batch.Put(key, make([]byte, row-len(key)))
					}
					if err := db.Write(&batch, nil); err != nil {
						b.Fatal(err)
					}
					awaitLevel0(b, db, o)
				}
				b.ReportMetric(float64(files.Stats().BytesWritten-before)/float64(size-from), fmt.Sprintf("x@%04dMiB", full))
			}
		})
	}
}

// awaitLevel0 lets compaction keep up, as it does under a real load. goleveldb has no call that waits for it.
func awaitLevel0(b *testing.B, db *leveldb.DB, o *opt.Options) {
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for s := new(leveldb.DBStats); ; <-tick.C {
		if err := db.Stats(s); err != nil {
			b.Fatal(err)
		}
		if len(s.LevelTablesCounts) == 0 || s.LevelTablesCounts[0] < o.CompactionL0Trigger {
			return
		}
	}
}
