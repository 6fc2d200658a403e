package main

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"unicode"

	"github.com/jedib0t/go-pretty/v6/text"
)

// sampleHotKeys has the widest figures, and keys that are long, wide, binary and hostile.
const sampleHotKeys = `{"requests":1234567,"bytes":987654321,"keys":[
{"bucket":"default","key":"home-page","rate":812345,"error":12345,"share":1,"reads":{"rate":99900},"writes":{"rate":812},
	"bytes":{"rate":81234567},"partition":4095,
 "primary":null,"state":"hot","for_ms":754000,"hot_at":["n1","n2"],"relief":{"shared_reads":74321,"cache":20000,
	"shared_writes":640,"throttled":3}},
{"bucket":"orders","key":"tenant/000000000000000000/order/4711","reads":{"rate":250},"share":0.02,"partition":7,
	"primary":"node-in-a-far-zone-2","state":"hot","for_ms":3000,"hot_at":["a","b","c","d"]},
{"bucket":"b","key":"日本語のとても長いキーの名前です","partition":1,"state":"cooled","for_ms":12000},
{"bucket":"b","key":"\u001b[2J\u009b\u202e\n","writes":{"rate":4.2},"partition":2,"state":"normal"},
{"bucket":"b","key":"views","stripe":0,"writes":{"rate":4},"partition":9,"state":"normal"},
{"bucket":"b","key64":"_wBr","partition":3,"state":"normal"}],
"clients":[{"host":"2001:db8:1111:2222:3333:4444:5555:6666","rate":900000,"share":0.73},{"host":"10.0.0.7","rate":12,"share":0}],
"buckets":[{"bucket":"default","rate":1234000,"share":0.99},{"bucket":"orders","rate":250,"share":0}],
"advice":[{"bucket":"default","change":"n","command":"quorate ring replicas 5",
	"gain":"5 replicas instead of 3 would share the 99900 reads a second that any one of them may answer.",
 "price":"66% more disk and replica writes for every bucket with n=3, and a majority becomes 3 instead of 2."}],
"nodes":[{"node":"n1","answered":true},{"node":"n3","note":"did not answer; its clients are not counted"}]}`

func TestHotKeysFitTheTerminalAndDoNotControlIt(t *testing.T) {
	srv := httptest.NewServer(sample)
	defer srv.Close()
	out := invoke(t, "", nil, "hotkeys", "--once", "--addrs", srv.URL).out
	for _, line := range strings.Split(out, "\n") {
		if text.StringWidth(line) > screenWidth || strings.IndexFunc(line, func(r rune) bool { return !unicode.IsPrint(r) }) >= 0 {
			t.Errorf("the line %q is wider than the screen or has an unprintable character", line)
		}
	}
}

// On a terminal the table is redrawn until the user interrupts it, even after an error.
func TestHotKeysAreLiveOnATerminal(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	var calls atomic.Int32
	srv := httptest.NewServer(canned{"GET /v1/hotkeys": func(w http.ResponseWriter, r *http.Request) {
		switch calls.Add(1) {
		case 1:
			jsonReply(sampleHotKeys)(w, r)
		case 2:
			problemReply(400, "invalid_argument", "")(w, r)
		default:
			interrupt()
		}
	}})
	defer srv.Close()
	var out, errs bytes.Buffer
	code := (&app{stdout: &out, stderr: &errs, outTTY: true}).run(ctx, []string{"hotkeys", "--addrs", srv.URL})
	screens := strings.Split(out.String(), clearScreen)
	if code != exitOK || len(screens) != 3 || !strings.Contains(screens[1], "home-page") || !strings.Contains(screens[2], "trying again") {
		t.Fatalf("got exit %d, the screens %q, stderr %q; want 0, a screen with home-page, then one that says it is trying again",
			code, screens, &errs)
	}
}
