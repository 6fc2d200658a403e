package capacity

// path counts what one operation makes the whole cluster do, on average. Clients send each request to any
// node.
type path struct {
	visits float64 // nodes that take part, including the one that the client asked
	copies float64 // times that the value travels between nodes
	stores float64 // replicas that read or write the record
	trips  float64 // network round trips in sequence, including the client's
}

// handled returns how often a node stores or sends the value.
func (p path) handled() float64 { return 1 + p.copies + p.stores }

func writePath(w Workload, nodes int) path {
	n := float64(min(w.Replicas, nodes))
	forwarded := 1 - n/float64(nodes) // to an owner
	if w.Mode == Strong {
		forwarded = 1 - 1/float64(nodes) // to the primary
	}
	return path{visits: n + forwarded, copies: n - 1 + forwarded, stores: n, trips: 1 + forwarded + min(n-1, 1)}
}

func readPath(w Workload, nodes int) path {
	replicas := min(w.Replicas, nodes)
	n := float64(replicas)
	owner, notPrimary := n/float64(nodes), 1-1/float64(nodes)
	r := 1.0
	switch w.Consistency {
	case Leader: // the primary confirms with the other members that it still leads
		return path{visits: n + notPrimary, copies: notPrimary, stores: 1, trips: 1 + notPrimary + min(n-1, 1)}
	case Lease:
		return path{visits: 1 + notPrimary, copies: notPrimary, stores: 1, trips: 1 + notPrimary}
	case Quorum:
		r = float64(replicas/2 + 1)
	case All:
		r = n
	}
	// An owner has the value, so the others only confirm its version (E17).
	return path{visits: 1 + r - owner, copies: r * (1 - owner), stores: r, trips: 1 + min(r-owner, 1)}
}

// large reports whether values stay in the value log instead of moving to the tree.
func (w Workload) large() bool { return w.encoded() >= largeRecord }

// encoded returns the size of a value with its version, as it is stored and sent.
func (w Workload) encoded() float64 {
	if w.Mode == Strong {
		return w.ValueBytes
	}
	return w.ValueBytes + headerBytes
}

// logCopies returns how often a replica logs a value: a strong write is logged as an entry, then as a value. A large value
// that does not compress is logged once, but is then copied to the history, which the model does not count apart.
func (w Workload) logCopies() float64 {
	if w.Mode == Strong {
		return 2
	}
	return 1
}

// logged returns the bytes that one write adds to the log of one replica.
func (w Workload) logged(c ModeCosts) float64 {
	return w.logCopies()*(w.KeyBytes+w.ValueBytes) + c.LogBytes
}

// indexRow returns the bytes of one key in the tree, without a value.
func (w Workload) indexRow() float64 {
	row := w.KeyBytes
	if w.Mode == Eventual {
		row += versionBytes
	}
	if w.large() {
		row += pointerBytes
	}
	return row
}

// treeRow returns the bytes of one key in the tree.
func (w Workload) treeRow() float64 {
	if w.large() {
		return w.indexRow()
	}
	return w.indexRow() + w.ValueBytes
}

// cpu returns the processor time of one operation in the whole cluster, with and without batching.
func (o OpCosts) cpu(p path, valueBytes float64) (batched, alone float64) {
	bytes := o.PerByte * valueBytes * p.handled()
	return o.Batched*p.visits + bytes, o.Alone*p.visits + bytes
}

// wire returns the bytes that one operation sends between nodes.
func (o OpCosts) wire(p path, w Workload) float64 {
	return (p.visits-1)*(o.WireBytes+w.KeyBytes) + p.copies*w.encoded()
}
