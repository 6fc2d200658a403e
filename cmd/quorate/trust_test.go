package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestTrustStatusNamesWhoIsBehind(t *testing.T) {
	var d trustDoc
	if err := json.Unmarshal([]byte(`{"nodes":[
		{"name":"n1","version":"1","trust":{"expires":"2027-12-01T00:00:00Z","issuer":"new","authorities":["old","new"],
			"gossip_keys":["k2","k1"]}},
		{"name":"n2","version":"1","trust":{"expires":"2027-01-20T00:00:00Z","issuer":"old","authorities":["new","old"],
			"gossip_keys":["k1","k2"],"problem":"half a file"}},
		{"name":"n3","version":"1"}, {"name":"n4"}]}`), &d); err != nil {
		t.Fatal(err)
	}
	now := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	const want = `n2 keeps its previous files: half a file
the certificate of n2 expires on 2027-01-20
n3 has no trust directory and speaks plain
n4 does not answer
the issuers differ: new on n1; old on n2
the gossip keys differ: k1,k2 on n2; k2,k1 on n1`
	if got := strings.Join(d.warnings(now), "\n"); got != want || d.grid(now).rows[1][2] != "19" {
		t.Errorf("want 19 in the grid at [1][2]; got %v\nand the warnings\n%s\nwant\n%s", d.grid(now), got, want)
	}
}

func TestTrustCommandsRefuseBadArgumentsBeforeTheyWrite(t *testing.T) {
	out := filepath.Join(t.TempDir(), "pki")
	for _, args := range []string{"create n1", "create n1=h:7400", "create n1=h N1=h", "create admin=h", "create ca=h",
		"create n1=h --days 0", "add", "rotate ca next"} {
		r := invoke(t, "", nil, append(strings.Fields("trust "+args), "--out", out)...)
		if _, err := os.Stat(out); r.code != exitUsage || err == nil {
			t.Errorf("%s: got exit %d, %q; want exitUsage and no directory created", args, r.code, r.err)
		}
	}
}
