package httpapi

import (
	"strings"
	"testing"

	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

func TestPagesOfOtherOriginsAreRefused(t *testing.T) {
	r := newRig(t)
	r.b.answer(okReply(object(sibling(1, 1, 1000, "text/javascript", "leak = 1"))))
	for _, header := range []string{"Sec-Fetch-Site: cross-site", "Sec-Fetch-Site: same-site", "Origin: https://evil.example"} {
		for _, target := range []string{"/keys/k", "/v1/kv/default/k", "/v1/kv/default", "/v1/counter/default/k",
			"/v1/watch/default", "/metrics"} {
			for _, method := range []string{"GET", "HEAD"} {
				if a := r.raw(method, target, "", header); a.StatusCode != 403 {
					t.Errorf("%s %s with %s: status %d, want 403", method, target, header, a.StatusCode)
				}
			}
		}
		if a := r.raw("GET", "/console/", "", header); a.StatusCode != 200 {
			t.Errorf("a link to the console, with %s: status %d", header, a.StatusCode)
		}
	}
	if n := len(r.b.requests()); n != 0 {
		t.Errorf("%d refused requests reached the node", n)
	}
	r.want(200, "", "GET", "/keys/k", "", "Sec-Fetch-Site: none")
	r.want(200, "", "GET", "/keys/k", "", "Sec-Fetch-Site: same-origin")
}

func TestEveryReplyForbidsChangesAndEmbedding(t *testing.T) {
	r := newRig(t)
	r.b.answer(okReply(object(sibling(1, 1, 1000, "text/plain", "v"))))
	for _, target := range []string{"/keys/k", "/v1/kv/absent/k", "/v1/counter/default/k", "/v1/cluster/ring", "/livez", "/nowhere"} {
		h := r.raw("GET", target, "").Header
		if !strings.Contains(h.Get("Cache-Control"), "no-transform") {
			t.Errorf("%s: Cache-Control is %q", target, h.Get("Cache-Control"))
		}
		if rules := h.Get("Cache-Control"); !strings.Contains(rules, "no-cache") && !strings.Contains(rules, "no-store") {
			t.Errorf("%s: a cache may answer in the node's place: Cache-Control is %q", target, rules)
		}
		if h.Get("Cross-Origin-Resource-Policy") != "same-origin" || h.Get("X-Frame-Options") != "DENY" {
			t.Errorf("%s: another origin may embed the reply: %v", target, h)
		}
	}
}

func TestA412NamesARewrittenETag(t *testing.T) {
	r := newStrongRig(t)
	failed := strongReply(&step.StrongReply{Version: strongVersion(9)})
	failed.Code = protocol.PreconditionFailed
	r.b.answer(failed)
	tag := render.VersionETag(strongVersion(9))
	open := strings.TrimSuffix(tag, `"`)
	for sent, want := range map[string]string{
		"W/" + tag:                           "is weak",
		open + `-gzip"`:                      "suffix -gzip",
		open + `--zstd"`:                     "suffix -zstd",
		`"other", W/` + tag:                  "is weak",
		render.VersionETag(strongVersion(8)): "",
		`"some-thing"`:                       "",
	} {
		alone := r.want(412, "precondition_failed", "PUT", "/v1/kv/s/k", "v", "If-Match: "+sent).problem(t).Detail
		batch := r.json(map[string]any{"operations": []any{map[string]string{"op": "delete", "key": "k", "if_match": sent}}})
		inBatch := decodeInto[protocol.BatchReply](t,
			r.want(200, "", "POST", "/v1/kv/s:batch", batch, "Content-Type: application/json")).Results[0].Problem.Detail
		for _, detail := range []string{alone, inBatch} {
			if !strings.Contains(detail, want) || strings.Contains(detail, "proxy") != (want != "") {
				t.Errorf("If-Match: %s: the detail is %q, want %q", sent, detail, want)
			}
		}
	}
}
