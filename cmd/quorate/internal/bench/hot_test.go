package bench

import (
	"net/http"
	"strings"
	"testing"
)

func isHot(r *http.Request) bool { return strings.Contains(r.URL.Path, "-00000000") }

func TestTheHotKeyGetsItsShare(t *testing.T) {
	for _, verify := range []bool{false, true} {
		f, addrs := newFake(t, 2)
		hot := 0
		f.plant = func(_ int, r *http.Request) plant {
			if isHot(r) {
				hot++
			}
			return honest
		}
		o := quick(addrs)
		o.Hot = 0.9
		o.Verify = verify
		o.Preload = false
		r := run(t, o)
		if r.Failed() != nil || r.Writes == 0 || hot < int(r.Ops)*6/10 {
			t.Errorf("verify %v: %v, %d requests for the hot key, %+v", verify, r.Failed(), hot, r)
		}
	}
}

func TestTheHotKeyIsVerified(t *testing.T) {
	for _, c := range []struct {
		method string
		plant  plant
		found  func(*Verify) bool
	}{
		{http.MethodPut, forget, func(v *Verify) bool { return v.Lost == 1 }},
		{http.MethodGet, older, func(v *Verify) bool { return v.Stale > 0 && v.Lost == 0 }},
	} {
		f, addrs := newFake(t, 1)
		f.plant = func(_ int, r *http.Request) plant {
			if isHot(r) && r.Method == c.method && !r.URL.Query().Has("consistency") {
				return c.plant
			}
			return honest
		}
		o := quick(addrs)
		o.Hot, o.Verify = 0.8, true
		if r := run(t, o); r.Failed() == nil || !c.found(r.Verify) {
			t.Errorf("%s: the run must fail and report the planted fault; verification: %+v", c.method, r.Verify)
		}
	}
}

func TestTheHotKeyOfAStrongBucket(t *testing.T) {
	_, addrs := newStrongFake(t)
	o := quick(addrs)
	o.Hot, o.Verify = 1, true
	if r := run(t, o); r.Failed() != nil || r.Verify.KeysWritten != 1 || r.Verify.Acked == 0 {
		t.Fatalf("got %v, %+v; want a passing run with acknowledged writes to 1 key", r.Failed(), r.Verify)
	}
}
