package intake

import (
	"testing"
	"time"
)

func TestPace(t *testing.T) {
	var p Pace
	if p.Late(time.Hour) {
		t.Error("nothing is on its way")
	}
	p.Begin(time.Hour)
	if p.Late(time.Hour+grace) || !p.Late(time.Hour+grace+1) {
		t.Error("a message that stands still has another time than grace")
	}
	p.Moved(5 * minSpeed)
	if p.Late(time.Hour+grace+5*time.Second) || !p.Late(time.Hour+grace+5*time.Second+1) {
		t.Error("what has come gives another time")
	}
	p.Pause(time.Hour + 14*time.Second)
	if p.Late(2 * time.Hour) {
		t.Error("late while nobody reads")
	}
	p.Resume(2 * time.Hour)
	if p.Late(2*time.Hour+time.Second) || !p.Late(2*time.Hour+time.Second+1) {
		t.Error("a pause has changed the time that was left")
	}
	p.End()
	if p.Late(2 * time.Hour) {
		t.Error("late after its end")
	}
}
