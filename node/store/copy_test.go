//go:build linux || darwin

package store

import (
	"errors"
	"testing"

	"github.com/quoratedb/quorate/hashring"
)

// onSuspect opens the directory of a store that must not serve, for f.
func onSuspect(t *testing.T, dir string, f func(*Suspect)) {
	t.Helper()
	w, err := OpenSuspect(dir)
	if err != nil {
		t.Fatal(err)
	}
	f(w)
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
}

// Only a ring in which an operator has taken the store back ends a quarantine. No start of the copy or of
// the original does.
func TestTakeBack(t *testing.T) {
	dir, id := inCluster(t)
	s := openAt(t, dir)
	known := s.Identity().Starts[len(s.Identity().Starts)-1]
	if err := s.SaveRingState(ringWith(id.SID, 5, known)); err != nil {
		t.Fatal(err)
	}
	var q *QuarantinedError
	if err := s.SetQuarantine(40); !errors.As(err, &q) {
		t.Fatal(err)
	}
	shut(t, s)

	back := Start{Boot: 41, Nonce: hashring.TakenBack(known.Nonce)}
	onSuspect(t, dir, func(w *Suspect) {
		h, err := w.Holdings()
		if err != nil || h.Ring == nil || h.Ring.Version != 5 {
			t.Fatalf("got holdings %+v, %v; want a ring of version 5", h, err)
		}
		for _, wrong := range []Start{known, {Boot: 41, Nonce: known.Nonce}, {Boot: 40, Nonce: back.Nonce},
			{Boot: 41, Nonce: back.Nonce + 1}} {
			if err := w.TakeBack(ringWith(id.SID, 7, wrong)); err == nil {
				t.Fatalf("%+v let the store out", wrong)
			}
		}
	})
	if _, err := Open(dir, Options{}); !errors.As(err, &q) {
		t.Fatalf("a look at the store ended its quarantine: %v", err)
	}
	onSuspect(t, dir, func(w *Suspect) {
		if err := w.TakeBack(ringWith(id.SID, 7, back)); err != nil {
			t.Fatal(err)
		}
	})
	s = openAt(t, dir)
	now := s.Identity()
	if now.SID != id.SID || now.Boot != 42 || now.Foreign(back.Boot, back.Nonce) {
		t.Errorf("got identity %+v, want the old store ID, boot 42, and the start that took it back known as its own", now)
	}
	if ring, err := s.RingState(); err != nil || ring.Version != 7 {
		t.Errorf("got ring %+v, %v; want version 7", ring, err)
	}
	shut(t, s)
}

// A damaged store cannot be taken back.
func TestADamagedStoreIsNotTakenBack(t *testing.T) {
	dir, id := inCluster(t)
	s := openAt(t, dir)
	if err := s.SetDamage(tornTable); err != nil {
		t.Fatal(err)
	}
	now := s.Identity()
	nonce := now.Nonce()
	_ = s.SetQuarantine(40) // never nil
	shut(t, s)
	onSuspect(t, dir, func(w *Suspect) {
		var d *DamagedError
		if _, err := w.Holdings(); !errors.As(err, &d) {
			t.Error(err)
		}
		if err := w.TakeBack(ringWith(id.SID, 7, Start{Boot: 41, Nonce: hashring.TakenBack(nonce)})); err == nil {
			t.Error("it was taken back")
		}
	})
}
