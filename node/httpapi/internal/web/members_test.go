package web

import "testing"

func TestMembersThatTheDecoderTakesForTheSame(t *testing.T) {
	// The decoder folds the long s to s.
	if checkMembers([]byte(`{"partitions":[1],"partition\u017f":[]}`), true) == "" {
		t.Error("a repeated member was accepted")
	}
}

func TestNullMayStandForAnAbsentMember(t *testing.T) {
	const batch = `{"operations":[{"op":"delete","key":"a\\\"b\\","value":null , "context":null},{"op":"put"}]}`
	if why := checkMembers([]byte(batch), true); why != "" {
		t.Errorf("null was refused: %s", why)
	}
}
