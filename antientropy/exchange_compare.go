package antientropy

// The first look finds the keys that differ within the differing leaves. The replica with fewer keys in a
// bundle sends its rows, so comparing with a nearly empty replica is cheap.

// bundle is a group of leaves being compared.
type bundle struct {
	leaves []uint16
	after  Pos
	rows   []Row // local rows in (after, upto]
	upto   Pos
	more   bool // more local rows follow upto
	theirs bool // the peer sends its rows
}

// mayCompare reports whether comparing may go on before the keys found so far are repaired.
func (x *Exchange) mayCompare(now Duration) bool {
	return len(x.pairs) == 0 || len(x.pairs) < MaxPairs && now < x.oldest+repairWithin
}

func (x *Exchange) compareNext(now Duration) (Do, bool) {
	if x.bundle == nil {
		x.bundle = x.nextBundle()
	}
	if x.bundle == nil {
		return Do{}, false
	}
	return x.loadBundle(), true
}

// nextBundle takes the next leaves to compare, wrapping around at the end.
func (x *Exchange) nextBundle() *bundle {
	leaf, ok := x.comp.next(x.at)
	if !ok {
		leaf, ok = x.comp.next(0)
	}
	if !ok {
		return nil
	}
	b := &bundle{}
	var mine, theirs uint32
	for ; ok && len(b.leaves) < BundleLeaves; leaf, ok = x.comp.next(leaf + 1) {
		m, t := x.tree.Leaf(leaf).Keys, x.theirs[leaf].Keys
		if len(b.leaves) > 0 && mine+m+theirs+t > CompareRows {
			break
		}
		mine, theirs = mine+m, theirs+t
		b.leaves = append(b.leaves, leaf)
	}
	b.theirs = theirs < mine
	x.at = b.leaves[0]
	return b
}

func (x *Exchange) loadBundle() Do {
	b := x.bundle
	return x.read(Load{
		Kind:     LoadLeafRows,
		Leaves:   b.leaves,
		After:    b.after,
		Upto:     End,
		MaxRows:  CompareRows,
		MaxBytes: CompareBytes,
	}, func(now Duration, l *Loaded) Do {
		for i := range l.Rows {
			x.result.Read += l.Rows[i].LeafRowSize()
		}
		b.rows = l.Rows
		b.more = l.More
		b.upto = End
		if l.More {
			b.upto = l.Last
		}
		return x.showBundle(now)
	})
}

func (x *Exchange) showBundle(now Duration) Do {
	b := x.bundle
	m := Message{Kind: MsgCompare, Nodes: b.leaves, After: b.after, Upto: b.upto, Theirs: b.theirs}
	if !b.theirs {
		m.Rows = b.rows
	}
	return x.ask(now, m)
}

// compared records the keys that differ. If the peer covered only part of the range, the rest is sent
// again.
func (x *Exchange) compared(now Duration, asked, m *Message) Do {
	b := x.bundle
	if m.Upto.Compare(asked.After) <= 0 || m.Upto.Compare(asked.Upto) > 0 || !ordered(m.Rows, asked.After, m.Upto) {
		return x.end(ReasonGarbled)
	}
	n, exact := find(b.rows, m.Upto)
	if exact {
		n++
	}
	if len(x.pairs) == 0 {
		x.oldest = now
	}
	if b.theirs {
		diffRows(b.rows[:n], m.Rows, x.note)
	} else {
		for i := range m.Rows {
			r := &m.Rows[i]
			mine := uint64(0)
			if j, ok := find(b.rows[:n], r.Pos()); ok {
				mine = b.rows[j].Version
			}
			x.note(r, mine, r.Version)
		}
	}
	x.scheduleLook(now)
	x.result.Compared += uint64(n)
	b.rows, b.after = b.rows[n:], m.Upto
	switch {
	case m.Upto.Compare(b.upto) < 0 && x.mayCompare(now):
		return x.showBundle(now)
	case m.Upto.Compare(b.upto) < 0 || b.more:
		return x.next(now)
	}
	for _, leaf := range b.leaves {
		x.comp.remove(leaf)
		delete(x.theirs, leaf)
	}
	x.bundle = nil
	return x.next(now)
}

func (x *Exchange) note(r *Row, mine, theirs uint64) {
	x.result.Differed++
	x.pairs = append(x.pairs, pair{Row{Bucket: r.Bucket, Key: r.Key, Hash: r.Hash, Version: mine}, theirs})
}

// diffRows walks two sorted lists and calls differ for each key whose versions differ.
func diffRows(mine, theirs []Row, differ func(r *Row, mine, theirs uint64)) {
	i, j := 0, 0
	for i < len(mine) || j < len(theirs) {
		c := 0
		switch {
		case i == len(mine):
			c = 1
		case j == len(theirs):
			c = -1
		default:
			c = mine[i].Pos().Compare(theirs[j].Pos())
		}
		switch {
		case c < 0:
			differ(&mine[i], mine[i].Version, 0)
			i++
		case c > 0:
			differ(&theirs[j], 0, theirs[j].Version)
			j++
		default:
			if mine[i].Version != theirs[j].Version {
				differ(&mine[i], mine[i].Version, theirs[j].Version)
			}
			i, j = i+1, j+1
		}
	}
}
