package node

import (
	"strings"
	"testing"
)

func TestBeyondLoopback(t *testing.T) {
	for addr, want := range map[string]bool{"127.0.0.1:1": false, "127.9.9.9:1": false, "[::1]:1": false, "localhost:1": false, "": false,
		"0.0.0.0:1": true, ":1": true, "10.0.0.1:1": true, "host:1": true} {
		if beyondLoopback(addr) != want {
			t.Errorf("%s: want %v", addr, want)
		}
	}
}

func TestANewDirectoryIsNotExposedByAccident(t *testing.T) {
	const far = "10.0.0.1:7400"
	for _, c := range []Config{{API: far}, {Gossip: far}, {Peer: far}, {Frames: far}, {Redis: far}} {
		c.Data = t.TempDir()
		trusting, insecure := c, c
		trusting.Trust, insecure.Insecure = "dir", true
		if c.CheckExposure() == nil || trusting.CheckExposure() != nil || insecure.CheckExposure() != nil {
			t.Errorf("%v: want a refusal, but only without --trust and --insecure", c.exposed())
		}
	}
}

// This holds for every start, even that of a directory which is in a cluster.
func TestOptionalPortsAreNotExposedByAccident(t *testing.T) {
	for flag, c := range map[string]Config{"--frames": {Frames: "0.0.0.0:0"}, "--redis": {Redis: "[::]:0"}} {
		_, err := openPorts(c, seams{}, nil)
		if err == nil || !strings.Contains(err.Error(), flag+" "+c.Frames+c.Redis) {
			t.Errorf("got %v, want a refusal that names %s", err, flag)
		}
	}
}
