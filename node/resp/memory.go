package resp

import (
	"sync"

	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/node/gate"
)

const (
	// freeBytes is how much a command and its reply may hold uncharged. The limit on connections bounds the sum.
	freeBytes = 32 << 10
	// maxHeld limits the bytes of one command together with its reply.
	maxHeld = 64 << 20
)

// memory charges a connection's current command and reply to the gate's budget.
type memory struct {
	budget *intake.Budget
	port   *gate.Port
	evict  func()

	mu      sync.Mutex // for take, which the keys of a command call in parallel
	held    int
	account *intake.Account // nil up to freeBytes
	working bool            // the node does not wait for the client, so the account cannot be evicted
}

// take charges n bytes, or returns why it cannot.
func (m *memory) take(n int) *failure {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.held += n
	switch {
	case m.held <= freeBytes:
		return nil
	case m.held > maxHeld:
		return tooLarge("the reply would exceed 64 MiB; ask for fewer keys")
	case m.account == nil:
		m.account = m.budget.Open(m.evict)
		if m.working {
			m.account.Complete()
		}
	}
	if !m.account.TryGrow(n) {
		return notApplied(m.port.Shed("the memory limit for commands and replies has been reached"))
	}
	return nil
}

// work notes that the node is serving the command. It returns false if the account has been evicted.
func (m *memory) work() bool {
	m.working = true
	return m.account == nil || m.account.Complete()
}

// await notes that the node waits for the client again.
func (m *memory) await() {
	m.working = false
	if m.account != nil {
		m.account.Await()
	}
}

func (m *memory) release() {
	if m.account != nil {
		m.account.Close()
	}
	m.held = 0
	m.account = nil
	m.working = false
}
