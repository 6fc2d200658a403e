package kernel

import (
	"testing"
	"time"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// A closed watch leaves its polls waiting, so the number of watches does not limit them.
func TestWaitingPollsCountTheirPrefixes(t *testing.T) {
	k := newBare(step.Config{})
	k.Begin(step.Now{Mono: time.Second})
	k.OnPoll(&step.Poll{
		Purpose:  step.PollWait,
		Prefix:   make([]byte, protocol.MaxKey),
		Position: &step.Position{},
		Wait:     time.Hour,
	})
	k.Feeds.NothingNew(k.TakeDuePolls()[0], step.Position{})
	if got := k.Feeds.waitingBytes; got < protocol.MaxKey {
		t.Errorf("the poll counts for %d bytes, want at least those of its prefix", got)
	}

	k.Begin(step.Now{Mono: time.Second + MaxPollWait})
	k.ExpirePolls()
	if got := k.Feeds.waitingBytes; got != 0 {
		t.Errorf("%d bytes are still counted after the longest wait", got)
	}
}
