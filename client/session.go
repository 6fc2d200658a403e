package client

import (
	"container/list"
	"sync"

	"github.com/quoratedb/quorate/protocol"
)

// SessionKeys is the number of most recently used keys that a session remembers.
const SessionKeys = 10_000

// Session provides read-your-writes and monotonic reads per key: a read sees at least what the session has
// written or read before, or fails with ErrStale. The guarantee covers only this session and its
// SessionKeys most recently used keys. A Session is safe for concurrent use.
type Session struct {
	c    *Client
	mu   sync.Mutex
	keys map[sessionKey]*list.Element
	used *list.List // of *seenKey, most recent first
}

type sessionKey struct{ bucket, key string }

type seenKey struct {
	sessionKey
	token Context
}

// Session starts a new session.
func (c *Client) Session() *Session {
	return &Session{c: c, keys: map[sessionKey]*list.Element{}, used: list.New()}
}

// Bucket returns a handle whose calls belong to the session.
func (s *Session) Bucket(name string) *Bucket {
	b := s.c.Bucket(name)
	b.session = s
	return b
}

// In returns a handle for the same bucket whose calls belong to s.
func (b *Bucket) In(s *Session) *Bucket {
	return &Bucket{c: b.c, name: b.name, known: b.known, session: s}
}

// token returns the context that a read of the key must include.
func (s *Session) token(bucket, key string) Context {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.keys[sessionKey{bucket, key}]
	if e == nil {
		return ""
	}
	s.used.MoveToFront(e)
	return e.Value.(*seenKey).token
}

// saw joins t with the session's context for the key. Replacing it would be wrong, because a write without
// a context returns one that covers only itself. Empty contexts are ignored.
func (s *Session) saw(bucket, key string, t Context) {
	if c, err := protocol.ParseContext(string(t), nil); err == nil && len(c.Seen) == 0 {
		return
	}
	k := sessionKey{bucket, key}
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.keys[k]; e != nil {
		x := e.Value.(*seenKey)
		x.token = Context(protocol.JoinAfterTokens(string(x.token), string(t)))
		s.used.MoveToFront(e)
		return
	}
	s.keys[k] = s.used.PushFront(&seenKey{k, t})
	if s.used.Len() > SessionKeys {
		last := s.used.Back()
		delete(s.keys, last.Value.(*seenKey).sessionKey)
		s.used.Remove(last)
	}
}
