package main

import (
	"bytes"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/cmd/quorate/internal/term"
)

// troubled is a cluster with long names, in which everything has gone wrong.
var troubled = canned{"GET /v1/cluster": jsonReply(`{"ring_version":1234567,"raft_leader":"quorate-0","trust_mode":"allow","nodes":[
	{"name":"quorate-0","state":"up","zone":"eu-central-1a","version":"0.2.0","voter":true,"partitions":256,"hints":1234567,
		"open":true,"disk_bytes":5120,"api":"quorate-0.quorate.default.svc.cluster.local:7400"},
	{"name":"quorate-1","state":"building","zone":"eu-central-1b","version":"0.1.0","partitions":256,
		"api":"[2001:db8:85a3::8a2e:370:7334]:7400","note":"building: 100 of its 256 partitions are not full yet"},
	{"name":"quorate-2","state":"down","down_since":"2026-12-20T00:47:12Z","version":"0.1.0",
		"note":"gossip reaches it, but its peer port does not answer: dial tcp 10.100.200.102:7402: connect: connection refused"}],
	"partitions":{"total":1024,"ok":256,"degraded":256,"below_quorum":256,"lost":256},"hints":{"pending":1234567,
		"bytes":40960000,"dirty_partitions":700},
	"possible_loss":{"eventual":[100,101,102,103,104,105,106,107,108,109,110,111,112],"strong":[1000]},
	"strong":{"partitions":1024,"active":1023,"inactive":[{"id":1000,"epoch":7,"primary":"quorate-2",
		"why":"quorate-2 is unreachable, and fewer than a majority of the members are alive"}]},
	"foreign_clusters":[{"cluster":"8f1d9f79e2b18b17c7b935a0cb23f100","node":"other-0","address":"10.100.200.200:7401",
		"seen_by":["quorate-0","quorate-1"]}]}`)}

func TestGoldenClusterFits80Columns(t *testing.T) {
	srv := httptest.NewServer(troubled)
	defer srv.Close()
	r := invoke(t, "", nil, "cluster", "--addrs", srv.URL)
	if !term.Fits(r.out) {
		t.Errorf("too wide:\n%s", r.out)
	}
	golden(t, "cluster_troubled.table", r.out)
}

func TestClusterHasColoursOnlyOnATerminal(t *testing.T) {
	srv := httptest.NewServer(troubled)
	defer srv.Close()
	onTerminal := func(environ ...string) string {
		var out bytes.Buffer
		a := &app{stdout: &out, stderr: &out, outTTY: true, environ: environ}
		a.run(t.Context(), []string{"cluster", "--addrs", srv.URL})
		return out.String()
	}
	plain, coloured := invoke(t, "", nil, "cluster", "--addrs", srv.URL).out, onTerminal("NO_COLOR=")
	if !strings.Contains(coloured, "\x1b[31mdown\x1b[0m") || regexp.MustCompile("\x1b\\[\\d+m").ReplaceAllString(coloured, "") != plain {
		t.Errorf("colours must only add to the text:\n%q", coloured)
	}
	if onTerminal("NO_COLOR=1") != plain || onTerminal("TERM=dumb") != plain {
		t.Error("colours although they are turned off")
	}
}
