package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

func TestNodeWait(t *testing.T) {
	t.Parallel()
	type answer = func(http.ResponseWriter, *http.Request)
	cluster := func(n2 string) answer {
		return jsonReply(`{"partitions":{"total":8},"nodes":[{"name":"n1","state":"draining","version":"1"},{"name":"n0",
			"state":"retired"}` + n2 + `]}`)
	}
	is := func(state string) answer { return cluster(`,{"name":"n2","version":"1","state":"` + state + `"}`) }
	silent := cluster(`,{"name":"n2","version":"","state":"up"}`) // gossip has not given it up yet
	behind := cluster(`,{"name":"n2","version":"1","state":"up","behind_partitions":3}`)
	cutOff := cluster(`,{"name":"n2","version":"1","state":"down"},{"name":"n3","version":"1","state":"down"}`)
	for args, c := range map[string]struct {
		answers []answer // the last one is repeated
		code    int
		said    string
	}{
		"n2": {[]answer{problemReply(503, "starting", ""), cluster(""), is("building"), is("building"), is("up")},
			exitOK, "waiting: n2 is not in the cluster\nwaiting: n2 is building\n"},
		"--timeout 0": {[]answer{jsonReply(`{"waiting":"1 of 3 nodes"}`), is("down"), is("up")}, exitOK,
			"no ring yet: 1 of 3 nodes\nwaiting: n2 is down; start n2, or give it up with \"quorate node remove n2 --yes\"\n"},
		"n1":             {[]answer{is("down")}, exitOK, ""},
		"n2 --for up":    {[]answer{silent, is("up")}, exitOK, "waiting: n2 is not answering\n"},
		"n2 --for down":  {[]answer{is("up"), silent, is("stopped")}, exitOK, "waiting: n2 is up\n"},
		"--timeout 1ms":  {[]answer{is("refused")}, exitUnavailable, "gave up after 1ms"},
		"n2 n1":          {[]answer{behind, is("up")}, exitOK, "waiting: n2 is catching up\n"},
		"n2 --timeout 0": {[]answer{cutOff, is("up")}, exitOK, "n2 is down; the node that answered reaches too few others"},
		"n1 n2":          {[]answer{problemReply(401, "unauthenticated", "")}, exitAuth, ""},
		"--for down":     {nil, exitUsage, "needs the name"},
		"n2 --for gone":  {nil, exitUsage, "neither up nor down"},
	} {
		t.Run(args, func(t *testing.T) {
			t.Parallel()
			var asked atomic.Int64
			srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				c.answers[min(int(asked.Add(1)), len(c.answers))-1](w, r)
			}))
			defer srv.Close()
			r := invoke(t, "", nil, strings.Fields("node wait --addrs "+srv.URL+" "+args)...)
			if r.code != c.code || !strings.Contains(r.err, c.said) || c.code == exitOK && int(asked.Load()) != len(c.answers) {
				t.Errorf("after %d requests: %+v", asked.Load(), r)
			}
		})
	}
}
