package antientropy

// A leaf that is empty at one end is shipped whole, without comparing keys. Its second look checks that
// both digests are unchanged. If they changed, the leaf is compared key by key.

type direct struct {
	leaf         uint16
	mine, theirs Digest
}

// rechecked queues the leaves that have changed for comparison by key.
func (x *Exchange) rechecked(now Duration, asked, m *Message) Do {
	if len(m.Digests) != len(asked.Nodes) || len(asked.Nodes) != len(x.direct) {
		return x.end(ReasonGarbled)
	}
	keep := x.direct[:0]
	for i, d := range x.direct {
		mine, theirs := x.tree.Leaf(d.leaf), m.Digests[i]
		switch {
		case mine == theirs:
		case mine == d.mine && theirs == d.theirs:
			keep = append(keep, d)
		default:
			x.theirs[d.leaf] = theirs
			x.comp.add(d.leaf)
		}
	}
	x.direct, x.sure = keep, true
	return x.next(now)
}

// shipment is a bundle of whole leaves that travel in one direction.
type shipment struct {
	leaves []uint16
	was    []Digest // the sender's digests at the first look
	fetch  bool
	after  Pos
	rows   []Row // push: leaf rows whose objects are not sent yet
	more   bool  // more rows follow after
}

// shipLeaves starts the next shipment.
func (x *Exchange) shipLeaves(now Duration) Do {
	s := &shipment{fetch: x.direct[0].mine.Keys == 0, more: true}
	n := 0
	for ; n < len(x.direct) && n < BundleLeaves && (x.direct[n].mine.Keys == 0) == s.fetch; n++ {
		d := &x.direct[n]
		s.leaves = append(s.leaves, d.leaf)
		if s.fetch {
			s.was = append(s.was, d.theirs)
		} else {
			s.was = append(s.was, d.mine)
		}
	}
	x.direct = x.direct[n:]
	if len(x.direct) == 0 {
		x.direct = nil
	}
	x.ship, x.at = s, s.leaves[0]
	return x.shipNext(now)
}

func (x *Exchange) shipNext(now Duration) Do {
	s := x.ship
	switch {
	case s.fetch && s.more:
		return x.ask(now, Message{Kind: MsgFetch, Nodes: s.leaves, Digests: s.was, After: s.after})
	case len(s.rows) > 0:
		return x.loadShipment()
	case s.more:
		return x.loadLeaves()
	}
	x.ship = nil
	return x.next(now)
}

// fetched merges a slice of objects. Leaves that have changed are compared later.
func (x *Exchange) fetched(now Duration, asked, m *Message) Do {
	s := x.ship
	if m.Upto.Compare(asked.After) <= 0 {
		return x.end(ReasonGarbled)
	}
	for _, i := range m.Moving {
		if int(i) >= len(s.leaves) {
			return x.end(ReasonGarbled)
		}
		x.compareLater(s.leaves[i], s.was[i])
	}
	s.after, s.more = m.Upto, m.Upto.Compare(End) < 0
	x.result.Differed += uint64(len(m.Rows))
	return x.apply(now, m.Rows, x.next)
}

func (x *Exchange) compareLater(leaf uint16, theirs Digest) {
	x.theirs[leaf] = theirs
	x.comp.add(leaf)
}

// loadLeaves reads the rows of the leaves to push.
func (x *Exchange) loadLeaves() Do {
	s := x.ship
	return x.read(Load{
		Kind:     LoadLeafRows,
		Leaves:   s.leaves,
		After:    s.after,
		Upto:     End,
		MaxRows:  CompareRows,
		MaxBytes: CompareBytes,
	}, func(now Duration, l *Loaded) Do {
		for i := range l.Rows {
			x.result.Read += l.Rows[i].LeafRowSize()
		}
		var moved []uint16
		s.rows, moved = unmoved(l.Rows, s.leaves, s.was, x.tree)
		for _, i := range moved {
			x.compareLater(s.leaves[i], Digest{})
		}
		s.more = l.More
		if l.More {
			s.after = l.Last
		}
		return x.next(now)
	})
}

// loadShipment reads objects and pushes them. If an object's version differs from its leaf row's, it was
// just written, and its leaf is compared later.
func (x *Exchange) loadShipment() Do {
	s := x.ship
	n := min(len(s.rows), LookKeys)
	return x.read(Load{Kind: LoadObjects, Keys: keysOf(s.rows[:n]), MaxRows: n, MaxBytes: SliceBytes}, func(now Duration, l *Loaded) Do {
		if len(l.Rows) == 0 || len(l.Rows) > n {
			return x.end(ReasonRead)
		}
		out := make([]Row, 0, len(l.Rows))
		for i := range l.Rows {
			r := &l.Rows[i]
			x.result.Read += r.RecordSize()
			switch {
			case r.Damaged:
			case r.Version != s.rows[i].Version:
				x.compareLater(LeafOf(r.Hash), Digest{})
			default:
				out = append(out, *r)
			}
		}
		s.rows = s.rows[len(l.Rows):]
		if len(out) == 0 {
			return x.next(now)
		}
		x.result.Differed += uint64(len(out))
		return x.push(now, out)
	})
}

// unmoved filters out the rows of leaves that have changed since the first look, and returns the indexes
// of those leaves. The tree is updated before the disk, so an unchanged digest implies unchanged rows.
func unmoved(rows []Row, leaves []uint16, was []Digest, tree *Tree) (out []Row, moved []uint16) {
	at := 0
	for i := range rows {
		leaf := LeafOf(rows[i].Hash)
		for at < len(leaves) && leaves[at] < leaf {
			at++
		}
		if at == len(leaves) {
			break
		}
		if tree.Leaf(leaf) == was[at] {
			out = append(out, rows[i])
		} else if len(moved) == 0 || moved[len(moved)-1] != uint16(at) {
			moved = append(moved, uint16(at))
		}
	}
	return out, moved
}
