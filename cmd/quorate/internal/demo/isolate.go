package demo

import "github.com/quoratedb/quorate/sim/live"

const linksNote = "The nodes run with QUORATE_TESTING=1, as /v1/cluster shows. " +
	"Traffic between\nthem passes through this process, so that you can isolate a node."

// openLinks starts the proxies between the nodes and configures the nodes to use them.
func (d *demo) openLinks() error {
	var ends []live.Endpoint
	for _, p := range d.plans {
		ends = append(ends, live.Endpoint{Gossip: p.gossip, Peer: p.peer})
	}
	links, err := live.NewLinks(ends)
	if err != nil {
		return err
	}
	for i := range d.plans {
		d.plans[i].extra = links.Arguments(i)
	}
	d.o.Env = append(append([]string(nil), d.o.Env...), live.TestingEnv)
	d.links, d.isolated = links, map[int]bool{}
	return nil
}

// isolate disconnects a node from the others, or reconnects it.
func (d *demo) isolate(a Action, node int) {
	name := d.plans[node].name
	if d.links == nil {
		d.console.line("%s %s: the nodes talk to each other directly; start the demo with --isolation or fewer nodes", a, name)
		return
	}
	d.isolated[node] = a == Isolate
	d.links.Isolate(d.isolated)
	d.console.line("%s %s: done", a, name)
}
