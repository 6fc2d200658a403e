package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/protocol"
)

// maxKeptLogs is how many stores continue a recovered partition.
const maxKeptLogs = 2

// NodeLogs holds the ends of one node's strong logs. Nodes send it to each other.
type NodeLogs struct {
	SID  hashring.SID               `json:"sid"`
	Logs map[uint32]protocol.LogEnd `json:"logs"` // by partition
}

// strongPlanner chooses the stores that continue strong partitions, from one look at the ring and the nodes' logs.
type strongPlanner struct {
	recovery *Recovery
	ring     *hashring.Ring
	reports  map[hashring.SID]*NodeLogs // of the nodes that answered
	chosen   []hashring.SID             // by the operator; if empty, the newest logs win
}

// newStrongPlanner asks all nodes for their logs. from names the nodes that the operator has chosen, if any.
func (r *Recovery) newStrongPlanner(ctx context.Context, from []string) (*strongPlanner, error) {
	if len(from) > maxKeptLogs {
		return nil, refuse(protocol.InvalidArgument, `"from" must name at most two nodes: a recovery uses one or two logs`)
	}
	planner := &strongPlanner{recovery: r, ring: r.ring.Ring(), reports: map[hashring.SID]*NodeLogs{}}
	for _, name := range from {
		store, ok := planner.ring.StoreByNode(name)
		if !ok || slices.Contains(planner.chosen, store.SID) {
			return nil, refuse(protocol.InvalidArgument, `"from" names a node twice, or one that is not in the ring`)
		}
		planner.chosen = append(planner.chosen, store.SID)
	}
	for _, report := range r.peers.StrongLogs(ctx) {
		planner.reports[report.SID] = &report
	}
	return planner, nil
}

// plan covers the named partitions, or all if none are named. It returns the plan as the operator sees it, and as the
// ring takes it. A partition that does not need recovery is listed as refused only if it was named.
func (s *strongPlanner) plan(named []int) (*protocol.Recovery, []hashring.StrongChange) {
	doc := &protocol.Recovery{
		RingVersion: s.ring.Version,
		Partitions:  []protocol.RecoveredPartition{},
		Refused:     []protocol.RefusedPartition{},
	}
	var changes []hashring.StrongChange
	for p := range s.ring.Partitions {
		isNamed := slices.Contains(named, p)
		if len(named) > 0 && !isNamed {
			continue
		}
		config := s.ring.Partitions[p].Strong
		if why := s.whyUnnecessary(config); why != "" {
			if isNamed {
				doc.Refused = append(doc.Refused, protocol.RefusedPartition{Partition: p, Reason: why})
			}
			continue
		}
		kept, empty, err := s.chooseStores(p)
		if err != nil {
			doc.Refused = append(doc.Refused, protocol.RefusedPartition{Partition: p, Reason: err.Error()})
			continue
		}
		doc.Partitions = append(doc.Partitions, s.describe(p, kept, empty))
		changes = append(changes, hashring.StrongChange{
			Partition: uint32(p),
			Epoch:     config.Epoch,
			Kind:      hashring.StrongRecover,
			Primary:   kept[0],
			Stores:    kept,
		})
	}
	return doc, changes
}

// whyUnnecessary returns why a partition does not need recovery, or "" if it does.
func (s *strongPlanner) whyUnnecessary(config *hashring.StrongConfig) string {
	if config == nil {
		return "it has no strong configuration: no strong bucket has been created yet"
	}
	if plant.Is(plant.RecoverAnyway) {
		return ""
	}
	for _, set := range config.Sets {
		serving := countWhere(set, func(sid hashring.SID) bool { return s.trusted(sid) && s.reachable(sid) })
		if serving < hashring.Majority(len(set)) {
			return ""
		}
	}
	return "a majority of its members is reachable, so it will recover automatically"
}

// chooseStores returns the stores that continue partition p, its primary first. empty means that no log survives, so
// the partition restarts without keys. The error is a reason for the operator.
func (s *strongPlanner) chooseStores(p int) (kept []hashring.SID, empty bool, err error) {
	candidates := s.membersWithLogs(p)
	for _, sid := range candidates {
		allowed := len(s.chosen) == 0 || slices.Contains(s.chosen, sid)
		if allowed && len(kept) < maxKeptLogs {
			kept = append(kept, sid)
		}
	}
	switch {
	case len(kept) > 0:
		return kept, false, nil
	case len(candidates) > 0:
		return nil, false, fmt.Errorf("none of the named nodes has its log, but node %s does", s.name(candidates[0]))
	case len(s.chosen) == 0:
		return nil, false, errors.New("no reachable member has a log that can be trusted; " +
			"name a node in service to restart the partition there without keys")
	}
	for _, sid := range s.chosen {
		log, usable := s.logOf(p, sid)
		if !usable || log != (protocol.LogEnd{}) {
			return nil, false, fmt.Errorf("node %s is not in service, its log is damaged, or an earlier recovery excluded it", s.name(sid))
		}
	}
	return s.chosen[:1], true, nil
}

// membersWithLogs returns the members of partition p whose logs can be trusted, the newest log first.
func (s *strongPlanner) membersWithLogs(p int) []hashring.SID {
	var members []hashring.SID
	logs := map[hashring.SID]protocol.LogEnd{}
	for _, sid := range s.ring.Partitions[p].Strong.Members() {
		log, usable := s.logOf(p, sid)
		if usable && log.Intact {
			members = append(members, sid)
			logs[sid] = log
		}
	}
	slices.SortStableFunc(members, func(a, b hashring.SID) int {
		return cmp.Or(cmp.Compare(logs[b].Epoch, logs[a].Epoch), cmp.Compare(logs[b].Index, logs[a].Index))
	})
	return members
}

// logOf returns the end of a store's log for partition p, which is zero if it has none. usable is false if the store
// did not answer, the ring does not trust it, or an earlier recovery excluded it.
func (s *strongPlanner) logOf(p int, sid hashring.SID) (log protocol.LogEnd, usable bool) {
	report := s.reports[sid]
	excluded := slices.Contains(s.ring.Partitions[p].Strong.Lost, sid)
	if report == nil || excluded || !s.trusted(sid) {
		return protocol.LogEnd{}, false
	}
	return report.Logs[uint32(p)], true
}

func (s *strongPlanner) describe(p int, kept []hashring.SID, empty bool) protocol.RecoveredPartition {
	config := s.ring.Partitions[p].Strong
	row := protocol.RecoveredPartition{
		Partition:   p,
		Epoch:       config.Epoch,
		Incarnation: config.Incarnation,
		From:        s.recovery.self.Names(s.ring, kept),
		Primary:     s.name(kept[0]),
		GivesUp:     []string{},
		Empty:       empty,
	}
	for _, sid := range config.Members() {
		member := protocol.MemberState{OwnerState: s.recovery.describeOwner(s.ring, p, sid, s.reachable(sid))}
		if report := s.reports[sid]; report != nil {
			if log, ok := report.Logs[uint32(p)]; ok {
				member.Log = &log
			}
		}
		row.Members = append(row.Members, member)
		if !slices.Contains(kept, sid) {
			row.GivesUp = append(row.GivesUp, s.name(sid))
		}
	}
	return row
}

func (s *strongPlanner) reachable(sid hashring.SID) bool {
	return s.reports[sid] != nil || s.recovery.peers.Alive(sid)
}

// trusted reports whether the ring still trusts a store's data.
func (s *strongPlanner) trusted(sid hashring.SID) bool {
	store, ok := s.ring.Store(sid)
	return ok && store.State != hashring.StoreSuspect && store.State != hashring.StoreRetired
}

func (s *strongPlanner) name(sid hashring.SID) string { return s.recovery.self.NodeName(s.ring, sid) }
