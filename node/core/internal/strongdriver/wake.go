package strongdriver

import "time"

// wakes is an indexed heap of strong partitions, ordered by their next wake-up. A primary reschedules in
// every step, so plain timers, which cannot be cancelled, would pile up.
type wakes struct{ heap []*partition }

func (p *partition) sooner(o *partition) bool {
	return p.wake < o.wake || p.wake == o.wake && p.id < o.id
}

// next returns the earliest wake-up time, or 0.
func (w *wakes) next() time.Duration {
	if len(w.heap) == 0 {
		return 0
	}
	return w.heap[0].wake
}

// set reschedules p. A time of 0 removes it.
func (w *wakes) set(p *partition, at time.Duration) {
	switch {
	case at == p.wake:
	case at == 0:
		w.remove(p)
	case p.wake == 0:
		p.wake = at
		p.at = len(w.heap)
		w.heap = append(w.heap, p)
		w.up(p.at)
	default:
		p.wake = at
		w.up(p.at)
		w.down(p.at)
	}
}

func (w *wakes) remove(p *partition) {
	last := len(w.heap) - 1
	at := p.at
	w.swap(at, last)
	w.heap[last] = nil
	w.heap = w.heap[:last]
	p.wake = 0
	if at < last {
		w.up(at)
		w.down(at)
	}
}

func (w *wakes) swap(i, j int) {
	h := w.heap
	h[i], h[j] = h[j], h[i]
	h[i].at = i
	h[j].at = j
}

func (w *wakes) up(i int) {
	for i > 0 && w.heap[i].sooner(w.heap[(i-1)/2]) {
		w.swap(i, (i-1)/2)
		i = (i - 1) / 2
	}
}

func (w *wakes) down(i int) {
	for {
		least := i
		for down := 2*i + 1; down <= 2*i+2 && down < len(w.heap); down++ {
			if w.heap[down].sooner(w.heap[least]) {
				least = down
			}
		}
		if least == i {
			return
		}
		w.swap(i, least)
		i = least
	}
}
