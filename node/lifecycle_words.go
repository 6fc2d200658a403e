package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/ringraft"
	"github.com/quoratedb/quorate/node/peer"
	"github.com/quoratedb/quorate/quorum/strong"
)

// reportTimeout bounds one delivery of reports. A hung leader is deposed sooner, so the retry goes to its
// successor.
const wordsWait = 700 * time.Millisecond

// methodReports delivers reports on strong partitions to the Raft leader.
const methodWords = "words"

// reportsRequest carries reports from the caller's own store.
type wordsAsk struct {
	head
	Words []strong.Word `json:"words"`
}

// reportsResponse says that the leader accepted the call, or names the likely leader.
type wordsAnswer struct {
	head
	Taken    bool         `json:"taken"`
	Leader   hashring.SID `json:"leader"`
	LeaderAt string       `json:"leader_at"`
}

var errNoLeader = errors.New("no leader of the Raft group is known")

// reportLoop delivers the shards' reports to the Raft leader. New reports queue up during a delivery.
func (l *lifecycle) wordLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.words.signal:
		}
		todo := l.words.take(l.ring.Load())
		for len(todo) > 0 {
			n := min(len(todo), wordsCall)
			if err := l.deliver(ctx, todo[:n]); err != nil {
				l.log.Debug("reports on strong partitions not delivered yet", "reports", len(todo), "error", err)
				l.words.putBack(todo)
				if !l.rest(ctx, l.cfg.Times.Word) {
					return
				}
				l.words.wake()
				break
			}
			todo = todo[n:]
		}
	}
}

// deliver passes reports to the failover controller, on this node or on the leader. A non-voter is not
// told about elections and may know only a former leader, so it tries the other nodes in turn and follows
// their redirects.
func (l *lifecycle) deliver(ctx context.Context, held []heldWord) error {
	said := make([]strong.Word, len(held))
	for i := range held {
		said[i] = held[i].word
	}
	if l.hearWords(said) {
		return nil
	}
	parts := l.parts.Load()
	if parts == nil {
		return errNoLeader
	}
	var known ringraft.NotLeaderError
	known.Leader, known.Addr = parts.raft.Leader()
	ctx, cancel := context.WithTimeout(ctx, wordsWait)
	defer cancel()
	err := errNoLeader
	for _, addr := range l.leaderAddrs(parts, &known) {
		if err = l.wordsAt(ctx, addr, said); err == nil || ctx.Err() != nil {
			break
		}
	}
	return err
}

// reportAt sends reports to addr and follows one redirect.
func (l *lifecycle) wordsAt(ctx context.Context, addr string, said []strong.Word) error {
	for range 2 {
		var out wordsAnswer
		if err := l.ask(ctx, addr, methodWords, wordsAsk{head{lifeFormat}, said}, &out); err != nil {
			return err
		}
		if out.Taken {
			return nil
		}
		l.hint(out.Leader, out.LeaderAt)
		if addr = out.LeaderAt; addr == "" || addr == l.cfg.Peer {
			break
		}
	}
	return errNoLeader
}

// acceptReports passes reports to the local controller. It returns false if this node is not the leader.
func (l *lifecycle) hearWords(said []strong.Word) bool {
	b := l.bench.Load()
	return b != nil && b.hear(said)
}

// onReports serves methodReports. A store may send only its own reports.
func (l *lifecycle) onWords(_ context.Context, _ *lifeParts, from peer.Hello, payload []byte) (versioned, error) {
	var in wordsAsk
	if err := errors.Join(decodePayload(payload, &in), l.member(from)); err != nil {
		return nil, err
	}
	if len(in.Words) > wordsCall {
		return nil, fmt.Errorf("%w: %d reports, at most %d are allowed", errPayload, len(in.Words), wordsCall)
	}
	for i := range in.Words {
		if w := &in.Words[i]; w.From != from.SID {
			return nil, fmt.Errorf("store %s may not act for store %s", from.SID.Short(), w.From.Short())
		}
	}
	out := wordsAnswer{head: head{lifeFormat}, Taken: l.hearWords(in.Words)}
	if !out.Taken {
		out.Leader, out.LeaderAt = l.leader()
	}
	return out, nil
}
