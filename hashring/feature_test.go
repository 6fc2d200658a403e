package hashring

import (
	"errors"
	"testing"
)

// invented is a level that no build has yet. The tests upgrade a cluster to it.
const invented = FeatureMax + 1

var raiseCommand = Command{Kind: KindSetFeature, SetFeature: &SetFeature{invented}}

// restartCommand starts a node again, with a build that supports the given level.
func restartCommand(s *State, name string, level uint16) Command {
	registered, _ := s.Store(sidOf(name))
	st := *registered
	st.Boot++
	st.FeatureMax = level
	return registerCommand(st)
}

func wantRefusal(t *testing.T, what string, s *State, c Command, want error) {
	t.Helper()
	if _, err := s.Apply(s.Version+1, c); !errors.Is(err, want) {
		t.Errorf("%s: got %v, want %v", what, err, want)
	}
}

func TestARollingUpgradeToASecondLevel(t *testing.T) {
	names := []string{"a", "b", "c"}
	s := namedRing(t, 4, 3, 0, names...)
	for _, name := range names {
		wantRefusal(t, "raising the level before "+name+" is upgraded", s, raiseCommand, ErrInvalid)
		s = must(t, s, restartCommand(s, name, invented))
	}

	// Until the level has risen, a node may return to its previous build.
	downgraded := must(t, s, restartCommand(s, "b", FeatureMax))
	wantRefusal(t, "raising the level after a downgrade", downgraded, raiseCommand, ErrInvalid)

	s = must(t, s, raiseCommand)
	if s.Feature != invented {
		t.Fatalf("got level %d, want %d", s.Feature, invented)
	}
	wantRefusal(t, "raising it again", s, raiseCommand, ErrSame)
	wantRefusal(t, "lowering it", s, Command{Kind: KindSetFeature, SetFeature: &SetFeature{FeatureMax}}, ErrInvalid)
	wantRefusal(t, "a restart with the previous build", s, restartCommand(s, "b", FeatureMax), ErrInvalid)
	wantRefusal(t, "a new node of the previous build", s, registerCommand(storeOf("d", "")), ErrInvalid)
	wantRefusal(t, "a replacement of the previous build", s, replaceCommand("b", "b2", func(c *ReplaceStore) { c.Boot = 2 }), ErrInvalid)
}

func TestARetiredStoreDoesNotHoldTheLevelBack(t *testing.T) {
	s := namedRing(t, 4, 1, 1, "a", "b")
	s = must(t, s, restartCommand(s, "a", invented))
	wantRefusal(t, "raising the level beside b", s, raiseCommand, ErrInvalid)
	s = must(t, s, stateCommand("b", StoreRetired))
	s = must(t, s, raiseCommand)
	if err := s.Check(); err != nil {
		t.Error(err)
	}
}
