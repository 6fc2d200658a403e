package step

import "testing"

func TestClientAt(t *testing.T) {
	for addr, want := range map[string]string{"10.0.0.7:5112": "10.0.0.7", "[fe80::1%eth0]:80": "fe80::1%eth0", "pipe": "pipe"} {
		if got := ClientAt(addr); got.Host != want {
			t.Errorf("ClientAt(%q) returned %+v, want the host %q", addr, got, want)
		}
	}
}
