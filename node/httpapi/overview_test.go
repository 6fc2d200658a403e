package httpapi

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/snapshot"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

func TestMeterCountsDataRequestsAndBackups(t *testing.T) {
	r := newRig(t)
	r.want(204, "", "PUT", "/keys/k", "v")
	r.want(404, "key_not_found", "GET", "/keys/k", "")
	r.want(200, "", "GET", "/v1/cluster", "")
	r.want(200, "", "GET", "/console/", "")
	r.b.answer(&step.Reply{Code: protocol.OK, Slice: &step.Slice{}})
	b, _ := r.b.ring.Bucket("fixed")
	if a := r.raw("POST", "/v1/snapshots/fixed/scan",
		string((&snapshot.Message{Bucket: b.ID, Partition: 5}).Encode())); a.StatusCode != 200 {
		t.Fatalf("unexpected body %s", a.body)
	}

	r.b.survey.Activity = map[string]*protocol.Activity{testSID(1).String(): r.gate.Meter().Activity(time.Now())}
	all := document[protocol.Overview](r, 200, "GET", "/v1/overview", "").Activity
	a, requests := all[testSID(1).String()], uint64(0)
	for _, n := range a.Latency {
		requests += n
	}
	if len(all) != 1 || requests != 2 || fmt.Sprint(a.Codes) != "map[key_not_found:1]" || a.Backup.Bucket != "fixed" ||
		a.Backup.Partition != 5 {
		t.Errorf("%d nodes, %d requests, %+v, %+v", len(all), requests, a, a.Backup)
	}
}

func TestConsoleFiles(t *testing.T) {
	r := newRig(t)
	for path, kind := range map[string]string{
		"/console":           "text/html",
		"/console/":          "text/html",
		"/console/app.js":    "text/javascript",
		"/console/style.css": "text/css",
	} {
		a := r.want(200, "", "GET", path, "")
		policy := a.Header.Get("Content-Security-Policy")
		if !strings.HasPrefix(a.Header.Get("Content-Type"), kind) ||
			!strings.HasPrefix(policy, "default-src 'none'") || strings.Contains(policy, "unsafe") {
			t.Errorf("%s: unexpected headers %v", path, a.Header)
		}
	}
	for _, path := range []string{"/console/none.js", "/console/../console.go", "/console/%2e%2e/web/app.js", "/console/."} {
		if a := r.raw("GET", path, ""); a.StatusCode != 404 {
			t.Errorf("%s: got status %d, want 404", path, a.StatusCode)
		}
	}
}

// A value that ran as a page would share its origin with the console, and could read its token.
func TestValuesDoNotRunAsPages(t *testing.T) {
	r := newRig(t)
	for _, kind := range []string{"TEXT/HTML", "image/SVG+XML", "text/xsl", "multipart/x-mixed-replace; boundary=b"} {
		r.b.answer(okReply(object(sibling(1, 1, 1000, kind, "<script>"))))
		if a := r.raw("GET", "/keys/k", ""); a.Header.Get("Content-Security-Policy") != "sandbox; default-src 'none'" {
			t.Errorf("%s is not sandboxed", kind)
		}
	}
}

// BenchmarkOverview leaves out the calls to other nodes.
func BenchmarkOverview(b *testing.B) {
	for _, size := range []struct{ nodes, partitions, added int }{{5, 256, 0}, {5, 256, 1}, {40, 4096, 0}, {40, 4096, 1}} {
		s, random := &hashring.State{}, rand.NewChaCha8([32]byte{})
		apply := func(c hashring.Command) { s = must(s.Apply(s.Version+1, c)) }
		apply(hashring.Command{
			Kind: hashring.KindInit,
			Init: &hashring.Init{Cluster: testSID(99), Replicas: 3, Feature: hashring.FeatureMin},
		})
		sids := make([]hashring.SID, size.nodes)
		for i := range sids {
			_, _ = random.Read(sids[i][:])
			at := fmt.Sprintf("10.0.0.%d:", i+1)
			apply(hashring.Command{
				Kind: hashring.KindRegister,
				Register: &hashring.Register{Store: hashring.Store{SID: sids[i], Node: fmt.Sprint("n", i),
					API: at + "1", Gossip: at + "2", Peer: at + "3", Boot: 1, FeatureMax: hashring.FeatureMax}},
			})
		}
		apply(hashring.Command{
			Kind:      hashring.KindFirstRing,
			FirstRing: &hashring.FirstRing{Partitions: size.partitions, Stores: sids[size.added:]},
		})
		r := newRig(b)
		r.b.ring = hashring.NewRing(s)
		for name, tag := range map[string]string{
			"changed":   "none",
			"unchanged": document[protocol.Overview](r, 200, "GET", "/v1/overview", "").Layout.Tag,
		} {
			b.Run(fmt.Sprintf("%+v/%s", size, name), func(b *testing.B) {
				for b.Loop() {
					r.raw("GET", "/v1/overview?layout="+tag, "")
				}
			})
		}
	}
}
