package snapshot

import (
	"errors"
	"slices"
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

// answering returns a Copy of an eventual partition whose calls get these responses, in order.
func answering(responses ...Message) *Copy {
	ignore := func(Record) error { return nil }
	return &Copy{Row: ignore, Log: ignore, Call: func(Call, *Message) (*Message, error) {
		if len(responses) == 0 {
			return nil, errors.New("one call too many")
		}
		next := responses[0]
		responses = responses[1:]
		return &next, nil
	}}
}

func TestWhatAWalkKeepsOfItsBookmarks(t *testing.T) {
	a, b := hashring.SID{1}, hashring.SID{2}
	first := step.Bookmark{Store: a, Epoch: 1, Sum: 5, Run: 7, Stamp: 100}
	withoutSum := first
	withoutSum.Sum = 0
	for name, c := range map[string]struct {
		during step.Bookmark
		want   []step.Bookmark
	}{
		"nothing happens":         {step.Bookmark{Store: a, Epoch: 1, Sum: 5}, []step.Bookmark{first}},
		"a key changes, and back": {step.Bookmark{Store: a, Epoch: 1, Sum: 6}, []step.Bookmark{withoutSum}},
		"a purge round":           {step.Bookmark{Store: a, Epoch: 1, Sum: 5, Purges: 1}, []step.Bookmark{withoutSum}},
		"another owner answers":   {step.Bookmark{Store: b, Epoch: 1, Sum: 5}, nil},
		"another epoch":           {step.Bookmark{Store: a, Epoch: 2, Sum: 5}, nil},
	} {
		at, err := answering(
			Message{Bookmarks: []step.Bookmark{first}},
			Message{Bookmarks: []step.Bookmark{c.during}, End: []byte("k"), More: true},
			Message{Bookmarks: []step.Bookmark{{Store: a, Epoch: 1, Sum: 5}}},
		).Walk(nil)
		if err != nil || !slices.Equal(at.Bookmarks, c.want) {
			t.Errorf("%s: got the bookmarks %+v and the error %v, want %+v", name, at.Bookmarks, err, c.want)
		}
	}
}

// A key that is read from other owners may lack a write that a bookmarked one has, and no later history would name it.
func TestFollowReadsOnlyFromItsOwners(t *testing.T) {
	own := []step.Bookmark{{Store: hashring.SID{1}}}
	changed := []Record{{Key: []byte("k")}}
	_, err := answering(
		Message{Bookmarks: own, Records: changed},
		Message{Bookmarks: []step.Bookmark{{Store: hashring.SID{2}}}, Records: changed},
	).Follow(Position{Bookmarks: own})
	if !errors.Is(err, ErrRestart) {
		t.Errorf("got %v, want ErrRestart", err)
	}
}

func TestFollowEndsWhileWritesGoOn(t *testing.T) {
	upTo := func(stamp, end uint64) Message { return Message{Bookmarks: []step.Bookmark{{Stamp: stamp, End: end}}} }
	at, err := answering(upTo(10, 25), upTo(20, 50), upTo(30, 75)).Follow(Position{Bookmarks: []step.Bookmark{{Stamp: 1}}})
	if err != nil || at.Bookmarks[0].Stamp != 30 {
		t.Errorf("got %+v and the error %v, want the first position after 25", at, err)
	}
}

// The copy may have a write that only the third store had. Nobody would tell that it is gone.
func TestFollowNeedsAllItsOwners(t *testing.T) {
	own := []step.Bookmark{{Store: hashring.SID{1}}, {Store: hashring.SID{2}}, {Store: hashring.SID{3}}}
	_, err := answering(Message{Bookmarks: own[:2]}).Follow(Position{Bookmarks: own})
	if !errors.Is(err, ErrRestart) {
		t.Errorf("got %v, want ErrRestart", err)
	}
}
