package membership

import (
	"strings"
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
)

// surveyed returns the responses of three nodes restored from backups of different ages. Only n3 knows of
// no later start of its store.
func surveyed(t *testing.T) []*surveyResponse {
	t.Helper()
	st := &hashring.State{}
	version := uint64(30)
	apply := func(c hashring.Command) {
		t.Helper()
		version++
		next, err := st.Apply(version, c)
		if err != nil {
			t.Fatal(err)
		}
		st = next
	}
	apply(hashring.Command{
		Kind: hashring.KindInit,
		Init: &hashring.Init{Cluster: hashring.ClusterID{1}, Replicas: 3, Feature: hashring.FeatureMin},
	})
	first := &hashring.FirstRing{Partitions: 4}
	var out []*surveyResponse
	for i := byte(1); i <= 3; i++ {
		name := "n" + string('0'+rune(i))
		s := hashring.Store{
			SID:        hashring.SID{i},
			Node:       name,
			API:        name + ":1",
			Gossip:     name + ":2",
			Peer:       name + ":3",
			Boot:       2,
			Nonce:      uint64(i),
			State:      hashring.StoreUp,
			FeatureMax: hashring.FeatureMax,
		}
		apply(hashring.Command{Kind: hashring.KindRegister, Register: &hashring.Register{Store: s}})
		first.Stores = append(first.Stores, s.SID)
		out = append(out, &surveyResponse{
			SID:    s.SID,
			Node:   name,
			Peer:   s.Peer,
			State:  protocol.RefoundRolledBack,
			Boot:   2,
			Nonces: []uint64{uint64(10 * i)},
			Own:    uint64(i),
			Known:  uint64(i),
		})
	}
	apply(hashring.Command{Kind: hashring.KindFirstRing, FirstRing: first})
	b, err := hashring.EncodeState(st)
	if err != nil {
		t.Fatal(err)
	}
	last := out[2]
	last.State = protocol.RefoundServes
	last.Nonces = []uint64{3}
	last.Own = st.Version
	last.Known = st.Version
	last.Ring = b
	last.Voters = first.Stores
	return out
}

func TestPlanRefound(t *testing.T) {
	p, err := planRefound(surveyed(t), nil)
	if err != nil || p.refused != "" || p.founder.Node != "n3" {
		t.Fatalf("got the plan %+v, error %v; want n3 as founder and no refusal", p, err)
	}
	if c := p.how.Copies; len(c) != 2 || c[0].SID != (hashring.SID{2}) || c[0].Nonce != 20 || len(p.how.Away) != 0 {
		t.Errorf("not the newest first: %+v", p.how)
	}

	none := "there is nothing to recover"
	for want, change := range map[string]func(a []*surveyResponse) ([]*surveyResponse, []string){
		none: func(a []*surveyResponse) ([]*surveyResponse, []string) { a[2].Led = true; return a, nil },
		"":   func(a []*surveyResponse) ([]*surveyResponse, []string) { return a[2:], nil }, // one is left
		"n1 accepts connections but does not answer": func(a []*surveyResponse) ([]*surveyResponse, []string) {
			return a[1:], []string{"n1"}
		},
		"2 of the Raft group's 3 voters answer": func(a []*surveyResponse) ([]*surveyResponse, []string) {
			a[0].Voters = a[2].Voters
			a[0].State = protocol.RefoundServes
			a[0].Nonces = []uint64{1}
			return a, nil
		},
		"both run copies": func(a []*surveyResponse) ([]*surveyResponse, []string) { b := *a[1]; return append(a, &b), nil },
		"has not compared its store": func(a []*surveyResponse) ([]*surveyResponse, []string) {
			a[1].State = protocol.RefoundServes
			return a, nil
		},
		"no node with a readable store answers": func(a []*surveyResponse) ([]*surveyResponse, []string) {
			for i := range a {
				a[i].State = protocol.RefoundDamaged
			}
			return a, nil
		},
	} {
		p, err := planRefound(change(surveyed(t)))
		switch {
		case err != nil:
			t.Errorf("case %q: planning failed: %v", want, err)
		case want == none || p == nil:
			if p != nil || want != none {
				t.Errorf("case %q: got the plan %+v; want a plan: %t", want, p, want != none)
			}
		case want == "" && p.refused != "" || !strings.Contains(p.refused, want):
			t.Errorf("got the refusal %q, want %q", p.refused, want)
		}
	}
}
