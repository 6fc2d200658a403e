package hashring

import (
	"errors"
	"testing"
)

// The ring records a store as silent until it responds or restarts.
func TestSilence(t *testing.T) {
	idle := movingRing(t, 3)
	say := func(name string, boot uint64, since int64) Command {
		return Command{Kind: KindSilence, Silence: &Silence{SID: sidOf(name), Boot: boot, SinceMS: since}}
	}
	silent := must(t, idle, say("a", 1, 7000))
	again := storeOf("a", "")
	again.Boot = 2
	started := must(t, silent, registerCommand(again))
	for name, c := range map[string]struct {
		state *State
		want  int64
	}{
		"silent":          {silent, 7000},
		"draining":        {must(t, silent, stateCommand("a", StoreDraining)), 7000},
		"heard again":     {must(t, silent, say("a", 1, 0)), 0},
		"started anew":    {started, 0},
		"silent for less": {must(t, silent, say("a", 1, 8000)), 8000},
	} {
		if err := c.state.Check(); err != nil {
			t.Errorf("%s: the state is invalid: %v", name, err)
		}
		if st, _ := c.state.Store(sidOf("a")); st.SilentMS != c.want {
			t.Errorf("%s: got SilentMS %d, want %d", name, st.SilentMS, c.want)
		}
	}
	for name, c := range map[string]struct {
		state *State
		do    Command
		want  error
	}{
		"twice":           {silent, say("a", 1, 7000), ErrSame},
		"a former start":  {started, say("a", 1, 7000), ErrStaleEpoch},
		"nobody":          {idle, say("x", 1, 7000), ErrUnknownStore},
		"a retired store": {must(t, idle, stateCommand("a", StoreRetired)), say("a", 1, 7000), ErrRetired},
		"before 1970":     {idle, say("a", 1, -1), ErrInvalid},
	} {
		if next, err := c.state.Apply(c.state.Version+1, c.do); !errors.Is(err, c.want) {
			t.Errorf("%s: got error %v, want %v (a state was returned: %v)", name, err, c.want, next != nil)
		}
	}
	again.SilentMS = 5
	if _, err := idle.Apply(idle.Version+1, registerCommand(again)); !errors.Is(err, ErrInvalid) {
		t.Errorf("a store that registers and is silent: %v", err)
	}
}
