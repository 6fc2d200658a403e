//go:build planted

package sim

import (
	"slices"
	"testing"

	"github.com/quoratedb/quorate/internal/plant"
)

// Every listed planted bug has a scripted scenario that detects it.
func TestPlantedBugsFallToTheirScenarios(t *testing.T) {
	defer plant.Set(plant.None)
	told := map[plant.Bug]bool{}
	for i := range scripted {
		st := &scripted[i]
		for _, b := range st.bugs {
			told[b] = true
			t.Run(string(b), func(t *testing.T) {
				plant.Set(b)
				defer plant.Set(plant.None)
				played := st.play(Options{})
				f := played.finding()
				if f == "" {
					t.Fatalf("%q does not find it", st.name)
				}
				if st.finds != "" && !slices.ContainsFunc(played.w.violations, func(v Violation) bool { return v.Kind == st.finds }) {
					t.Fatalf("%q finds %s, want a violation of %s", st.name, f, st.finds)
				}
				t.Logf("%s: %s", st.name, f)
			})
		}
	}
	for _, b := range slices.Concat(plant.All(), plant.StrongTold()) {
		if !told[b] {
			t.Errorf("no scenario for %s", b)
		}
	}
}
