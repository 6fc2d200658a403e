package eventual

import "github.com/quoratedb/quorate/node/core/internal/overlay"

// sparePuts keeps ended putOps for reuse. They would be a quarter of what a small write allocates on all its owners.
type sparePuts struct {
	ended []*putOp // in this step, so their methods may still be running
	zero  []*putOp
}

// take returns a zero putOp.
func (s *sparePuts) take() *putOp {
	n := len(s.zero)
	if n == 0 {
		return new(putOp)
	}
	o := s.zero[n-1]
	s.zero[n-1] = nil
	s.zero = s.zero[:n-1]
	return o
}

// retire takes an op to which nothing will point once the step is over.
func (s *sparePuts) retire(o *putOp) {
	if len(s.ended)+len(s.zero) < overlay.MaxSpare {
		s.ended = append(s.ended, o)
	}
}

// EndStep must follow all other calls of a step.
func (c *Requests) EndStep() {
	s := &c.sparePuts
	for _, o := range s.ended {
		*o = putOp{}
	}
	s.zero = append(s.zero, s.ended...)
	clear(s.ended)
	s.ended = s.ended[:0]
}
