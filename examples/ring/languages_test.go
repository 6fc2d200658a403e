//go:build languages

package ring

import (
	"os/exec"
	"regexp"
	"testing"

	"github.com/quoratedb/quorate/internal/testing/testcluster"
)

func TestLanguages(t *testing.T) {
	addr := testcluster.Several(t, 3)[0]
	python := func(want string, args ...string) {
		cmd := exec.CommandContext(t.Context(), "python3", append([]string{"-B"}, args...)...)
		cmd.Env = append(cmd.Environ(), "QUORATE_URL="+addr, "no_proxy=127.0.0.1")
		if out, err := cmd.CombinedOutput(); err != nil || !regexp.MustCompile(want).Match(out) {
			t.Errorf("%v: got %v, want success and output that matches %q:\n%s", args, err, want, out)
		}
	}
	python(`Ran [1-9]\d* tests`, "-m", "unittest")
	python(`^(\w+: partition \d+, owners .*, 204 from n\d\n){3}$`, "ring_client.py", addr)
}
