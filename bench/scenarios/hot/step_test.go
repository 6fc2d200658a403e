package hot

import (
	"fmt"
	"testing"

	"github.com/quoratedb/quorate/bench/figures"
)

// Two loads on one cluster would share its processor time, and a ratio of runs at different times is noise.
func TestComparedSystemsRunAbreast(t *testing.T) {
	got := ""
	for _, s := range figures.Plan(figures.Hot(), figures.ScenarioThree) {
		got += fmt.Sprintln(s.Phase, abreast(s.Systems))
	}
	const want = `get:256:80:hot [[http http-off]]
get:256:80:one [[strong strong-off] [strong-client strong-client-off]]
incr:256:80:one [[strong-frames etcd]]
others@hot [[http http-off]]
others@uniform [[http http-off]]
incr:1:80:one [[etcd]]
put:256:80:one [[http http-off] [lww lww-off] [strong strong-off]]
`
	if got != want {
		t.Errorf("the plan is\n%s", got)
	}
}
