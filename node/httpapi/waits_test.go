package httpapi

import (
	"slices"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/hashring"
)

// In the rig, n1 to n3 own all partitions and n4 has just joined.
func TestOperationsSayForWhomTheyWait(t *testing.T) {
	beginMove := func(r *rig) {
		first := hashring.PlanBalance(r.b.ring.State, hashring.Aims{}).Changes[:1]
		if _, err := r.b.Propose(t.Context(), hashring.Command{Kind: hashring.KindPlaces, Places: &hashring.Places{Changes: first}}); err != nil {
			t.Fatal(err)
		}
	}
	drain := func(r *rig) { r.want(202, "", "POST", "/v1/nodes/n1:drain", "") }
	grow := func(r *rig) { r.want(200, "", "POST", "/v1/cluster/replicas", `{"replicas":4}`) }
	for name, c := range map[string]struct {
		before    func(*rig)
		dies      byte
		operation string
		waitsFor  string
	}{
		"the drained node dies":           {drain, 1, "drain-n1", "n1"},
		"the only target of a drain dies": {drain, 4, "drain-n1", "n4"},
		"all moves include that drain":    {drain, 4, "moves", "n4"},
		"an owner dies during a join":     {func(*rig) {}, 2, "moves", "n2"},
		"the target of a move dies":       {beginMove, 4, "moves", "n4"},
		"the fourth replica's node dies":  {grow, 4, "moves", "n4"},
	} {
		t.Run(name, func(t *testing.T) {
			r := movingRig(t)
			c.before(r)
			r.b.dead[testSID(c.dies)] = true
			o := decodeInto[operationJSON](t, r.want(200, "", "GET", "/v1/operations/"+c.operation, ""))
			command := `"quorate node remove ` + c.waitsFor + ` --yes"`
			if o.State == "done" || o.ETAMS != nil || !slices.Equal(o.WaitingFor, []string{c.waitsFor}) || !strings.Contains(o.Note, command) {
				t.Errorf("got %+v, want it to wait for %s, to name %s, and to have no estimate", o, c.waitsFor, command)
			}
			plan := decodeInto[planJSON](t, r.want(200, "", "POST", "/v1/cluster/plans", "{}"))
			if slices.ContainsFunc(plan.Moves, func(m plannedJSON) bool { return m.To == c.waitsFor }) {
				t.Errorf("the plan has moves to %s: %+v", c.waitsFor, plan.Moves)
			}
		})
	}
}

func TestStopCheckCountsOnlyOnNodesInSync(t *testing.T) {
	for name, change := range map[string]func(*NodeStatus){
		"catching up":   func(n *NodeStatus) { n.Behind = 1 },
		"not answering": func(n *NodeStatus) { n.Silent = true },
	} {
		r := movingRig(t)
		r.b.status.Nodes = NodesFromRing(r.b.ring, func(hashring.SID) Liveness { return Liveness{Alive: true} })
		change(&r.b.status.Nodes[2])
		check := func(node string) safeJSON {
			return decodeInto[safeJSON](t, r.want(200, "", "GET", "/v1/cluster/safe-to-stop?nodes="+node, ""))
		}
		if got := check("n1"); got.Safe || !slices.Equal(got.Until, []string{"n3"}) {
			t.Errorf("n3 is %s; stopping n1: %+v", name, got)
		}
		if got := check("n3"); !got.Safe {
			t.Errorf("n3 is %s; stopping n3 itself: %+v", name, got)
		}
	}
}
