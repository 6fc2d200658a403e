package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

const movesDoc = `{"ring_version":9,"paused":false,"operations":[
	{"id":"moves","kind":"moves","state":"running","left":9,"moving":8,"bytes_left":9437184,"rate_bytes":1048576,"eta_ms":9000},
	{"id":"drain-n4","kind":"drain","state":"running","node":"n4","left":3,"moving":3,"bytes_left":3145728,
		"rate_bytes":1048576,"eta_ms":3000}],
	"moves":[{"partition":3,"from":"n4","to":"n1","stage":"copy"}]}`

func TestBarOnATerminal(t *testing.T) {
	var out strings.Builder
	a := &app{stderr: &out, errTTY: true}
	left := int64(90_000)
	a.bar(&protocol.Operation{State: "running", Left: 9, RateBytes: 1 << 20, ETAMS: &left}, 12)
	if want := "\r\x1b[K[#######-----------------------] running: 3 of 12 replicas moved, 1.0 MiB/s, 1m30s left"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}

func TestNodeCommands(t *testing.T) {
	var asked recorder
	var looks atomic.Int32
	note := func(reply func(http.ResponseWriter, *http.Request)) func(http.ResponseWriter, *http.Request) {
		return func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			asked.add(strings.TrimSpace(r.Method + " " + r.URL.Path + " " + r.Header.Get("If-Match") + " " + string(body)))
			reply(w, r)
		}
	}
	srv := httptest.NewServer(canned{
		"POST /v1/nodes/n4:drain":        note(jsonReply(`{"node":"n4","sid":"04","state":"draining","places":12,"operation":"drain-n4"}`)),
		"POST /v1/nodes/n4:undrain":      note(jsonReply(`{"node":"n4","sid":"04","state":"up","places":5}`)),
		"POST /v1/nodes/n4:decommission": note(jsonReply(`{"node":"n4","sid":"04","state":"retired","places":0}`)),
		"POST /v1/nodes/n1:decommission": note(problemReply(409, "conflict", "not_applied")),
		"GET /v1/operations":             jsonReply(movesDoc),
		"GET /v1/operations/drain-n4": func(w http.ResponseWriter, r *http.Request) {
			look := looks.Add(1)
			if look <= 2 {
				_, _ = io.WriteString(w, `{"id":"drain-n4","state":"running","left":12,"waiting_for":["n4"],"note":"n4 is down: start it"}`)
				return
			}
			if look%2 == 0 {
				_, _ = io.WriteString(w,
					`{"id":"drain-n4","kind":"drain","state":"running","left":12,"moving":8,"bytes_left":10,"rate_bytes":10,"eta_ms":1000}`)
				return
			}
			_, _ = io.WriteString(w, `{"id":"drain-n4","kind":"drain","state":"done","left":0,"moving":0,"bytes_left":0,"rate_bytes":10}`)
		},
		"POST /v1/operations/moves:pause":       note(jsonReply(movesDoc)),
		"POST /v1/operations/moves:cancel":      note(jsonReply(movesDoc)),
		"POST /v1/cluster/plans/7.ab..n4:apply": note(jsonReply(movesDoc)),
		"GET /v1/cluster/safe-to-stop": jsonReply(`{"safe":false,"nodes":["n1","n2"],"suffer":1,
			"partitions":[{"partition":3,"why":"1 of its 3 replicas would be left, it needs 2"}],"why":[],"until":["n5"]}`),
		"POST /v1/cluster/plans": note(jsonReply(`{"id":"7.ab..n4","ring_version":7,"moves":[{"partition":1,
			"from":"n4","to":"n1"}],"bytes":2048,"rate_bytes":1024,"takes_ms":2000,"fewer_zones":0,"exposed":0,
			"refused":null,"nodes":[{"name":"n4","zone":"","places":1,"places_then":0,"receives_bytes":0,"sends_bytes":2048,
			"room_worst_bytes":null}]}`)),
	})
	defer srv.Close()
	for _, c := range []struct {
		line string
		code int
		says string
	}{
		{"node drain n4", 0, "12 replicas move to other nodes; \"quorate ring moves\" shows the progress\nn4 is down: start it"},
		{"node drain n4 --wait", 0, "n4 is down: start it\nwaiting for n4: 0 of 12 replicas moved\ndone: 12 replicas moved"},
		{"node undrain n4", 0, "still has 5 replicas"},
		{"node remove n4 --yes", 0, "its data directory can be deleted"},
		{"node remove n1", exitConflict, "as planted"},
		{"node replace n4", 0, "its data directory can be deleted"},
		{"node replace n4 --fewer-zones", 0, "its data directory can be deleted"},
		{"node stop-check n1 n2", exitConflict, "wait until n5 serves"},
		{"ring moves", 0, "9.0 MiB  1.0 MiB/s         9s"},
		{"ring pause", 0, "running"},
		{"ring abort", 0, "running"},
		{"ring plan --drain n4", 0, "quorate ring apply 7.ab..n4"},
		{"ring apply 7.ab..n4", 0, "drain-n4"},
		{"ring apply now", exitUsage, "is not a plan"},
	} {
		r := invoke(t, "", nil, append(strings.Split(c.line, " "), "--addrs", srv.URL)...)
		if r.code != c.code || !strings.Contains(r.out+r.err, c.says) {
			t.Errorf("%s: got %+v, want exit %d and %q", c.line, r, c.code, c.says)
		}
	}
	want := []string{`POST /v1/nodes/n4:drain  {}`, `POST /v1/nodes/n4:drain  {}`, `POST /v1/nodes/n4:undrain  {}`,
		`POST /v1/nodes/n4:decommission  {"accept_loss":true}`, `POST /v1/nodes/n1:decommission  {}`,
		`POST /v1/nodes/n4:drain  {}`, `POST /v1/nodes/n4:decommission  {}`,
		`POST /v1/nodes/n4:drain  {"fewer_zones":true}`, `POST /v1/nodes/n4:decommission  {}`,
		`POST /v1/operations/moves:pause`, `POST /v1/operations/moves:cancel`,
		`POST /v1/cluster/plans  {"drain":["n4"]}`, `POST /v1/cluster/plans/7.ab..n4:apply "7"`}
	if got := strings.Join(asked.all(), "\n"); got != strings.Join(want, "\n") {
		t.Errorf("got the requests\n%s\nwant\n%s", got, strings.Join(want, "\n"))
	}
}

func TestTimeLeftFollowsThePace(t *testing.T) {
	for _, c := range []struct {
		moved      int
		said, want int64
	}{{0, 5, 5}, {50, 5, 40_000}, {50, 90_000, 90_000}} {
		o := protocol.Operation{Left: 200, ETAMS: &c.said}
		slowTo(&o, c.moved, 10*time.Second)
		if *o.ETAMS != c.want {
			t.Errorf("%+v: got an estimate of %d ms, want %d", c, *o.ETAMS, c.want)
		}
	}
}

func TestFreeSpaceBelowTheReserve(t *testing.T) {
	if short := int64(-3 << 20); freeText(&short) != "-3.0 MiB" {
		t.Errorf("got %q, want -3.0 MiB", freeText(&short))
	}
}
