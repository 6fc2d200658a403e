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

// methodReports delivers reports on strong partitions to the Raft leader.
const methodReports = "reports"

// reportsRequest carries reports from the caller's own store.
type reportsRequest struct {
	head
	Reports []strong.Report `json:"reports"`
}

// reportsResponse says that the leader accepted the call, or names the likely leader.
type reportsResponse struct {
	head
	Taken    bool         `json:"taken"`
	Leader   hashring.SID `json:"leader"`
	LeaderAt string       `json:"leader_at"`
}

var errNoLeader = errors.New("no leader of the Raft group is known")

// failoverController is the part of *leader.Leader that a reporter uses. Both methods return false unless this
// node is the Raft leader.
type failoverController interface {
	Take(reports []strong.Report) bool
	Move(partition uint32, to hashring.SID) bool
}

// reporter carries the shards' reports and the operator's requests to the failover controller, which runs on the
// Raft leader.
type reporter struct {
	cfg        *Config
	log        *statusLog
	self       *start
	rings      *ringCopy
	links      *links
	group      *votingGroup
	controller failoverController

	queue *reportQueue
}

// run delivers the shards' reports to the Raft leader. New reports queue up during a delivery.
func (rp *reporter) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-rp.queue.signal:
		}
		todo := rp.queue.take(rp.rings.current())
		for len(todo) > 0 {
			n := min(len(todo), reportsPerCall)
			if err := rp.deliver(ctx, todo[:n]); err != nil {
				rp.log.Debug("reports on strong partitions not delivered yet", "reports", len(todo), "error", err)
				rp.queue.putBack(todo)
				if !sleep(ctx, rp.cfg.Times.Report) {
					return
				}
				rp.queue.signal.raise()
				break
			}
			todo = todo[n:]
		}
	}
}

// deliver passes reports to the failover controller, on this node or on the leader. A non-voter is not
// told about elections and may know only a former leader, so it tries the other nodes in turn and follows
// their redirects.
func (rp *reporter) deliver(ctx context.Context, held []queuedReport) error {
	reports := make([]strong.Report, len(held))
	for i := range held {
		reports[i] = held[i].report
	}
	if rp.controller.Take(reports) {
		return nil
	}
	if !rp.links.started() {
		return errNoLeader
	}
	var known ringraft.NotLeaderError
	known.Leader, known.Addr = rp.links.raft().Leader()
	timeout := rp.cfg.RoundTrip().Stretch(reportTimeout, 2*peer.CallTrips+2) // a call, and another after a redirect
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := errNoLeader
	for _, addr := range rp.group.leaderAddrs(&known) {
		err = rp.reportAt(ctx, addr, reports)
		if err == nil || ctx.Err() != nil {
			break
		}
	}
	return err
}

// reportAt sends reports to addr and follows one redirect.
func (rp *reporter) reportAt(ctx context.Context, addr string, reports []strong.Report) error {
	for range 2 {
		var out reportsResponse
		if err := rp.links.ask(ctx, addr, methodReports, reportsRequest{currentHead, reports}, &out); err != nil {
			return err
		}
		if out.Taken {
			return nil
		}
		rp.group.hint(out.Leader, out.LeaderAt)
		addr = out.LeaderAt
		if addr == "" || addr == rp.cfg.Peer {
			break
		}
	}
	return errNoLeader
}

// onReports serves methodReports. A store may send only its own reports.
func (rp *reporter) onReports(_ context.Context, from peer.Hello, payload []byte) (versioned, error) {
	var in reportsRequest
	if err := errors.Join(decodePayload(payload, &in), rp.self.checkMember(from)); err != nil {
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
	out := reportsResponse{head: currentHead, Taken: rp.controller.Take(in.Reports)}
	if !out.Taken {
		out.Leader, out.LeaderAt = rp.group.leader()
	}
	return out, nil
}
