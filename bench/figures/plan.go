package figures

import "slices"

// Step is one phase of a round and the systems that run it, one after another.
type Step struct {
	Phase   string
	Systems []string
}

// Plan returns the steps of one round of a scenario. Each required run appears once, and overloads come
// last.
func Plan(figs []Figure, scenario int) []Step {
	var out []Step
	add := func(n Need) {
		if Scenario(n.System) != scenario {
			return
		}
		i := slices.IndexFunc(out, func(s Step) bool { return s.Phase == n.Phase })
		if i < 0 {
			i = len(out)
			out = append(out, Step{Phase: n.Phase})
		}
		if !slices.Contains(out[i].Systems, n.System) {
			out[i].Systems = append(out[i].Systems, n.System)
		}
	}
	var overloads []Need
	for _, f := range figs {
		for _, n := range f.Needs {
			if n.Phase == Overload1 || n.Phase == Overload2 {
				add(Saturating) // the overload rates are derived from it
				overloads = append(overloads, n)
				continue
			}
			add(n)
		}
	}
	for _, n := range overloads {
		add(n)
	}
	return out
}

// Systems returns the distinct systems in steps.
func Systems(steps []Step) []string {
	var out []string
	for _, s := range steps {
		for _, name := range s.Systems {
			if !slices.Contains(out, name) {
				out = append(out, name)
			}
		}
	}
	return out
}
