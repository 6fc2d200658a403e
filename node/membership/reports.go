package membership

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

// reportTimeout bounds one delivery of reports in one room. A hung leader is deposed sooner, so the retry
// goes to its successor.
const reportTimeout = 700 * time.Millisecond

// methodReports delivers reports on strong partitions to the Raft leader. The name "words", here and in
// reportsRequest, is part of the wire format and must not change.
const methodReports = "words"

// reportsRequest carries reports from the caller's own store.
type reportsRequest struct {
	head
	Reports []strong.Report `json:"words"`
}

// reportsResponse says that the leader accepted the call, or names the likely leader.
type reportsResponse struct {
	head
	Taken    bool         `json:"taken"`
	Leader   hashring.SID `json:"leader"`
	LeaderAt string       `json:"leader_at"`
}

var errNoLeader = errors.New("no leader of the Raft group is known")

// Report queues a shard's reports for the failover controller. It does not block or retain the slice.
func (l *Lifecycle) Report(reports []strong.Report) { l.reports.add(reports) }

// reportLoop delivers the shards' reports to the Raft leader. New reports queue up during a delivery.
func (l *Lifecycle) reportLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.reports.signal:
		}
		todo := l.reports.take(l.ring.Load())
		for len(todo) > 0 {
			n := min(len(todo), reportsPerCall)
			if err := l.deliver(ctx, todo[:n]); err != nil {
				l.log.Debug("reports on strong partitions not delivered yet", "reports", len(todo), "error", err)
				l.reports.putBack(todo)
				if !l.sleep(ctx, l.cfg.Times.Report) {
					return
				}
				l.reports.wake()
				break
			}
			todo = todo[n:]
		}
	}
}

// deliver passes reports to the failover controller, on this node or on the leader. A non-voter is not
// told about elections and may know only a former leader, so it tries the other nodes in turn and follows
// their redirects.
func (l *Lifecycle) deliver(ctx context.Context, held []queuedReport) error {
	reports := make([]strong.Report, len(held))
	for i := range held {
		reports[i] = held[i].report
	}
	if l.acceptReports(reports) {
		return nil
	}
	parts := l.parts.Load()
	if parts == nil {
		return errNoLeader
	}
	var known ringraft.NotLeaderError
	known.Leader, known.Addr = parts.raft.Leader()
	timeout := l.cfg.RoundTrip().Stretch(reportTimeout, 2*peer.CallTrips+2) // a call, and another after a redirect
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := errNoLeader
	for _, addr := range l.leaderAddrs(parts, &known) {
		if err = l.reportAt(ctx, addr, reports); err == nil || ctx.Err() != nil {
			break
		}
	}
	return err
}

// reportAt sends reports to addr and follows one redirect.
func (l *Lifecycle) reportAt(ctx context.Context, addr string, reports []strong.Report) error {
	for range 2 {
		var out reportsResponse
		if err := l.ask(ctx, addr, methodReports, reportsRequest{head{payloadFormat}, reports}, &out); err != nil {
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
func (l *Lifecycle) acceptReports(reports []strong.Report) bool {
	b := l.session.Load()
	return b != nil && b.accept(reports)
}

// onReports serves methodReports. A store may send only its own reports.
func (l *Lifecycle) onReports(_ context.Context, _ *components, from peer.Hello, payload []byte) (versioned, error) {
	var in reportsRequest
	if err := errors.Join(decodePayload(payload, &in), l.member(from)); err != nil {
		return nil, err
	}
	if len(in.Reports) > reportsPerCall {
		return nil, fmt.Errorf("%w: %d reports, at most %d are allowed", errPayload, len(in.Reports), reportsPerCall)
	}
	for i := range in.Reports {
		if w := &in.Reports[i]; w.From != from.SID {
			return nil, fmt.Errorf("store %s may not act for store %s", from.SID.Short(), w.From.Short())
		}
	}
	out := reportsResponse{head: head{payloadFormat}, Taken: l.acceptReports(in.Reports)}
	if !out.Taken {
		out.Leader, out.LeaderAt = l.Leader()
	}
	return out, nil
}
