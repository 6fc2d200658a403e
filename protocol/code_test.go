package protocol

import "testing"

func TestErrorTableIsWhole(t *testing.T) {
	names := map[string]bool{}
	for code := range CodeCount {
		row := code.Info()
		if row.Name == "" || row.Status == 0 || code != OK && row.Title == "" {
			t.Errorf("the row of code %d is incomplete: %+v", code, row)
		}
		if names[row.Name] {
			t.Errorf("two codes are named %s", row.Name)
		}
		names[row.Name] = true
	}
	if got := CodeCount.String(); got != "internal" {
		t.Errorf("a number that is no code is named %q, want internal", got)
	}
}

func TestNamesParseBack(t *testing.T) {
	for outcome := OutcomeNone; outcome <= Unknown; outcome++ {
		if got := ParseOutcome(outcome.String()); got != outcome {
			t.Errorf("the outcome %q parses as %q", outcome, got)
		}
	}
	if got := ParseOutcome("partly"); got != OutcomeNone {
		t.Errorf("a name that is no outcome parses as %q", got)
	}
	for level := LevelLeader; level <= LevelLease; level++ {
		got, ok := ParseLevel(level.String())
		if !ok || got != level {
			t.Errorf("the level %s parses as %s, %v", level, got, ok)
		}
	}
	for op := OpGet; op < OpEnd; op++ {
		if op.String() == "" {
			t.Errorf("operation %d has no name", op)
		}
	}
}
