package load

import "sync"

// seen holds the last version of each key that any of a driver's workers received.
type seen[V any] struct {
	mu sync.Mutex
	of map[string]V
}

// get returns the zero value for an unknown key.
func (s *seen[V]) get(key string) V {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.of[key]
}

func (s *seen[V]) set(key string, v V) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.of == nil {
		s.of = map[string]V{}
	}
	s.of[key] = v
}
