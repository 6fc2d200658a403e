package live

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/quoratedb/quorate/sim/check"
)

// A node killed during a request may have applied it, even if the HTTP client's automatic retry cannot
// connect. Treating that as not applied once caused false violations.
func TestALostDeleteIsUnknown(t *testing.T) {
	var srv *httptest.Server
	srv = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete {
			_ = srv.Listener.Close()
			panic(http.ErrAbortHandler)
		}
	}))
	defer srv.Close()
	hc, s := newHTTP(&Options{Clients: 1}), server{base: srv.URL}
	if a := send(t.Context(), hc, s, &request{method: http.MethodGet, path: "/", timeout: time.Second}); a.outcome != check.OK {
		t.Fatalf("got answer %+v, want outcome OK", a)
	}
	del := &request{method: http.MethodDelete, path: "/", idem: "1-a", timeout: time.Second}
	if a := send(t.Context(), hc, s, del); a.outcome != check.Unknown || a.retryable {
		t.Errorf("the connection was lost: %+v", a)
	}
	if a := send(t.Context(), hc, s, del); a.outcome != check.NotApplied || !a.retryable {
		t.Errorf("nobody listens: %+v", a)
	}
}
