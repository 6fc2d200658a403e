package store

import (
	"cmp"
	"sync"
	"time"

	"github.com/quoratedb/quorate/internal/leveldisk"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/history"
)

const (
	defaultHistory       = time.Hour
	defaultHistoryMemory = 32 << 20
	// historyShare is the part of the disk that the history may take by default: a tenth.
	historyShare = 10
	// cutHistoryEvery is short, so that the history gives way in time when the disk runs full.
	cutHistoryEvery = time.Second
)

// keptHistory is the history of changes (D14), with its directory and the goroutine that cuts it.
type keptHistory struct {
	*history.History
	dir     leveldisk.Base
	stop    chan struct{}
	cutting sync.WaitGroup
}

func openHistory(d Disk, o Options) (*keptHistory, error) {
	size, err := d.TotalBytes()
	if err != nil {
		return nil, err
	}
	dir, err := d.History()
	if err != nil {
		return nil, err
	}
	h := history.New(dir, history.Options{
		Keep:      cmp.Or(o.History, defaultHistory),
		MaxBytes:  cmp.Or(o.HistoryBytes, int64(size/historyShare)),
		MaxBlocks: cmp.Or(o.HistoryMemory, defaultHistoryMemory) / history.BlockMemory,
		Room: func() int64 {
			free, _ := d.FreeBytes() // on error, assume no free space
			return int64(min(free, 1<<62)) - o.Reserve
		},
		Now: time.Now,
	})
	return &keptHistory{History: h, dir: dir, stop: make(chan struct{})}, nil
}

// keepCutting cuts the history until close, also while nothing is written.
func (h *keptHistory) keepCutting() {
	h.cutting.Go(func() {
		tick := time.NewTicker(cutHistoryEvery)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				h.Cut()
			case <-h.stop:
				return
			}
		}
	})
}

// close follows that of the database, whose checkpoints write the history's files.
func (h *keptHistory) close() error {
	close(h.stop)
	h.cutting.Wait()
	return h.dir.Close()
}

// HistoryEnd implements step.Engine.
func (s *Store) HistoryEnd() step.HistoryPosition { return s.history.End() }
