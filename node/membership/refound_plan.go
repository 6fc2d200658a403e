package membership

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
)

// refoundPlan says which node founds the new Raft group, and from which state.
type refoundPlan struct {
	base    *hashring.State // the newest surviving ring
	how     hashring.Refound
	founder *surveyResponse
	refused string // why the plan cannot be applied now
	heard   map[hashring.SID]*surveyResponse
}

// planRefound derives a plan from a survey, deterministically. It returns nil if the Raft group has a
// leader or no ring exists yet.
func planRefound(answers []*surveyResponse, hanging []string) (*refoundPlan, error) {
	p := &refoundPlan{heard: map[hashring.SID]*surveyResponse{}}
	var newest *surveyResponse
	for _, a := range answers {
		if other := p.heard[a.SID]; other != nil {
			p.refuse("nodes %s and %s both run copies of store %s: stop one of them", other.Node, a.Node, a.SID.Short())
		}
		p.heard[a.SID] = a
		if newest == nil || a.Known > newest.Known {
			newest = a
		}
		if a.Led {
			return nil, nil
		}
	}
	if newest == nil || newest.Known == 0 {
		return nil, nil
	}
	base, err := hashring.DecodeState(newest.Ring)
	if err != nil {
		return nil, fmt.Errorf("the ring state of node %s: %w", newest.Node, err)
	}
	if len(base.Partitions) == 0 {
		return nil, nil
	}
	p.base = base
	p.classify()
	if len(hanging) > 0 {
		p.refuse("node %s accepts connections but does not answer: it may only be slow. Wait for it, or stop it", hanging[0])
	}
	if n, of := votes(answers); n >= hashring.Majority(of) {
		p.refuse("%d of the Raft group's %d voters answer: they can elect a leader by themselves", n, of)
	}
	if p.founder == nil {
		p.refuse("no node with a readable store answers")
	}
	return p, nil
}

func (p *refoundPlan) refuse(format string, args ...any) {
	if p.refused == "" {
		p.refused = fmt.Sprintf(format, args...)
	}
}

// classify lists the ring's stores as serving, rolled-back copies, or away. The founder is a serving
// store if there is one, and otherwise the newest copy.
func (p *refoundPlan) classify() {
	var copies []*surveyResponse
	for i := range p.base.Stores {
		st := &p.base.Stores[i]
		switch a := p.heard[st.SID]; {
		case st.State == hashring.StoreRetired:
		case a == nil || a.State == protocol.RefoundDamaged:
			p.how.Away = append(p.how.Away, st.SID)
		case a.State == protocol.RefoundRolledBack:
			copies = append(copies, a)
		case st.Boot > a.Boot || st.Nonce != 0 && !slices.Contains(a.Nonces, st.Nonce):
			p.refuse("node %s has not compared its store with the newest ring yet: try again in a moment", a.Node)
		case p.founder == nil || a.Own > p.founder.Own:
			p.founder = a
		}
	}
	slices.SortStableFunc(copies, func(a, b *surveyResponse) int { return cmp.Compare(b.Own, a.Own) })
	for _, a := range copies {
		if p.founder == nil {
			p.founder = a
		}
		p.how.Copies = append(p.how.Copies, hashring.Copy{SID: a.SID, Boot: a.Boot, Nonce: a.Nonces[len(a.Nonces)-1]})
	}
	p.how.Logs = p.logs
}

// votes returns how many voters answered and how many there are, according to the most up-to-date member.
func votes(answers []*surveyResponse) (there, of int) {
	var newest *surveyResponse
	for _, a := range answers {
		if len(a.Voters) > 0 && (newest == nil || a.Known > newest.Known) {
			newest = a
		}
	}
	if newest == nil {
		return 0, 1
	}
	for _, a := range answers {
		if len(a.Voters) > 0 && slices.Contains(newest.Voters, a.SID) {
			there++
		}
	}
	return there, len(newest.Voters)
}

// logs implements hashring.Refound.Logs.
func (p *refoundPlan) logs(partition int) (out []hashring.SID) {
	c := p.base.Partitions[partition].Strong
	log := func(sid hashring.SID) protocol.LogEnd {
		if a := p.heard[sid]; a != nil && a.State != protocol.RefoundDamaged {
			return a.Logs[uint32(partition)]
		}
		return protocol.LogEnd{}
	}
	for _, sid := range c.Members() {
		if log(sid).Intact && !slices.Contains(c.Lost, sid) {
			out = append(out, sid)
		}
	}
	slices.SortStableFunc(out, func(a, b hashring.SID) int { return compareLogs(log(b), log(a)) })
	return out
}

func compareLogs(a, b protocol.LogEnd) int {
	return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.Index, b.Index))
}

// show presents the plan to the operator. next is the resulting ring.
func (p *refoundPlan) show(next *hashring.State) *protocol.Refound {
	out := &protocol.Refound{
		Refused:            p.refused,
		Partitions:         len(next.Partitions),
		Stores:             []protocol.RefoundStore{},
		PossibleLoss:       []int{},
		PossibleLossStrong: []int{},
	}
	for i := range next.Partitions {
		part, was := &next.Partitions[i], &p.base.Partitions[i]
		if part.Loss != was.Loss {
			out.PossibleLoss = append(out.PossibleLoss, i)
		}
		if part.Strong != nil && part.Strong.PossibleLoss && part.Strong.Recoveries != was.Strong.Recoveries {
			out.PossibleLossStrong = append(out.PossibleLossStrong, i)
		}
	}
	for i := range p.base.Stores {
		st := &p.base.Stores[i]
		if st.State == hashring.StoreRetired {
			continue
		}
		row := protocol.RefoundStore{Node: st.Node, Store: st.SID.String(), State: protocol.RefoundSilent}
		if a := p.heard[st.SID]; a != nil {
			row.State = a.State
			row.RingVersion = a.Own
			row.Keys = a.Keys
			row.Bytes = a.Bytes
			for _, log := range a.Logs {
				if row.Log == nil || compareLogs(log, *row.Log) > 0 {
					row.Log = &log
				}
			}
		}
		out.Stores = append(out.Stores, row)
	}
	slices.SortFunc(out.Stores, func(a, b protocol.RefoundStore) int { return cmp.Compare(a.Node, b.Node) })
	return out
}
