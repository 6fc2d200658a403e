package hashring

import (
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
)

// PreferenceString formats the preference list of partition p: the first n owners, then the fallbacks in
// order. A fallback in use is shown with the owner it substitutes for:
//
//	a b(down) c | d for b, e
//
// An owner that does not count toward quorums is shown as name(building) or name(out).
func (r *Ring) PreferenceString(p uint32, n int, alive func(SID) bool) string {
	var out strings.Builder
	var missing []SID
	for i, sid := range r.Owners(p, n) {
		if i > 0 {
			out.WriteByte(' ')
		}
		out.WriteString(r.name(sid, alive))
		if role := r.Roles(p, n)[i]; role != Filled {
			out.WriteString("(" + role.String() + ")")
		}
		if !alive(sid) {
			missing = append(missing, sid)
		}
	}
	for i, sid := range r.Fallbacks(p, n) {
		if i == 0 {
			out.WriteString(" | ")
		} else {
			out.WriteString(", ")
		}
		out.WriteString(r.name(sid, alive))
		if alive(sid) && len(missing) > 0 {
			out.WriteString(" for " + r.NodeName(missing[0]))
			missing = missing[1:]
		}
	}
	for i, sid := range missing {
		if i == 0 {
			out.WriteString(" ! nobody for")
		}
		out.WriteString(" " + r.NodeName(sid))
	}
	return out.String()
}

func (r *Ring) name(sid SID, alive func(SID) bool) string {
	if alive(sid) {
		return r.NodeName(sid)
	}
	return r.NodeName(sid) + "(down)"
}

// NodeName returns the name of a store's node, or the short id of a store that is not registered.
func (s *State) NodeName(sid SID) string {
	if i, ok := s.StoreIndex(sid); ok {
		return s.Stores[i].Node
	}
	return sid.Short()
}

// Picture formats the whole state as text: the stores with their counts of virtual nodes and places, then
// each partition's replica list, then the buckets.
func (s *State) Picture() string {
	var out strings.Builder
	fmt.Fprintf(&out, "ring %d, cluster %s, feature %d, replicas %d\n", s.Version, s.Cluster.Short(), s.Feature, s.Replicas)
	w := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	s.drawStores(w)
	_ = w.Flush() // writes to memory cannot fail
	for p := range s.Partitions {
		part := &s.Partitions[p]
		fmt.Fprintf(w, "p%d\tepoch %d\t%s\n", p, part.Epoch, s.drawPartition(part))
	}
	_ = w.Flush()
	for _, name := range sortedKeys(s.Buckets) {
		b := s.Buckets[name]
		fmt.Fprintf(w, "bucket %s\tid %d\t%s %s n=%d r=%d w=%d sloppy=%t ttl=%v",
			b.Name, b.ID, b.Mode, b.Conflict, b.N, b.R, b.W, b.Sloppy, b.TTL)
		if b.Tags {
			fmt.Fprint(w, " tags")
		}
		if b.Cache != 0 {
			fmt.Fprintf(w, " cache=%v", b.Cache)
		}
		fmt.Fprintln(w)
	}
	_ = w.Flush()
	return trimLines(out.String())
}

// drawPartition formats a replica list and its pending changes.
func (s *State) drawPartition(part *Partition) string {
	var out strings.Builder
	for i, sid := range part.Replicas {
		if i > 0 {
			out.WriteByte(' ')
		}
		out.WriteString(s.NodeName(sid))
		if slices.Contains(part.Building, sid) {
			fmt.Fprintf(&out, "(building, session %d)", part.Session)
		}
		if m := part.Moving; m != nil && m.From == sid {
			out.WriteString("(moving to " + s.NodeName(m.To) + ")")
		}
	}
	if g := part.Purge; g != nil {
		fmt.Fprintf(&out, "  purge %d: %d actors, before %d ms", g.Generation, len(g.Clock), g.TimeMS)
	}
	if part.Loss != 0 {
		fmt.Fprintf(&out, "  possible loss at ring %d", part.Loss)
	}
	if c := part.Strong; c != nil {
		out.WriteString("  strong " + s.drawStrong(part.Primary, c))
	}
	return out.String()
}

// drawStrong formats a configuration: epoch and recoveries, the sets with a star on the primary, and any
// pending changes:
//
//	7.1 [a* b c] -> [a* b d], inactive, learners e, possible loss
func (s *State) drawStrong(primary SID, c *StrongConfig) string {
	var out strings.Builder
	fmt.Fprintf(&out, "%d.%d", c.Epoch, c.Recoveries)
	for i, set := range c.Sets {
		names := make([]string, len(set))
		for j, sid := range set {
			names[j] = s.NodeName(sid)
			if sid == primary {
				names[j] += "*"
			}
		}
		out.WriteString([]string{" [", " -> ["}[i] + strings.Join(names, " ") + "]")
	}
	if !c.Activated {
		out.WriteString(", inactive")
	}
	if len(c.Learners) > 0 {
		out.WriteString(", learners " + s.names(c.Learners))
	}
	if len(c.Lost) > 0 {
		out.WriteString(", lost " + s.names(c.Lost))
	}
	if c.PossibleLoss {
		out.WriteString(", possible loss")
	}
	return out.String()
}

func (s *State) drawStores(w *tabwriter.Writer) {
	heads, places := make(map[SID]int), make(map[SID]int)
	for p := range s.Partitions {
		for i, sid := range s.Partitions[p].Replicas {
			places[sid]++
			if i == 0 {
				heads[sid]++
			}
		}
	}
	for i := range s.Stores {
		st := &s.Stores[i]
		zone := st.Zone
		if zone == "" {
			zone = "-"
		}
		state := string(st.State)
		if !st.Successor.IsZero() {
			state += ", then " + st.Successor.Short()
		}
		fmt.Fprintf(w, "%s\t%s\t%s\tboot %d\tvnodes %d\tplaces %d\n", st.Node, zone, state, st.Boot, heads[st.SID], places[st.SID])
	}
}

func (s *State) names(sids []SID) string {
	names := make([]string, len(sids))
	for i, sid := range sids {
		names[i] = s.NodeName(sid)
	}
	return strings.Join(names, " ")
}

func sortedKeys(buckets map[string]Bucket) []string {
	keys := make([]string, 0, len(buckets))
	for name := range buckets {
		keys = append(keys, name)
	}
	slices.Sort(keys)
	return keys
}

// trimLines drops the padding that the table writer leaves at line ends.
func trimLines(text string) string {
	lines := strings.Split(text, "\n")
	for i := range lines {
		lines[i] = strings.TrimRight(lines[i], " ")
	}
	return strings.Join(lines, "\n")
}
