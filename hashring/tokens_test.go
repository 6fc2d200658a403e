package hashring

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/quoratedb/quorate/internal/access"
)

func createTokenCommand(name, secret string) Command {
	return Command{
		Kind: KindCreateToken,
		CreateToken: &access.Token{
			Name:  name,
			Hash:  access.HashOf(secret),
			Rules: access.Rules{{Verbs: access.Read, Bucket: "b", Prefix: "\x00<é"}},
		},
	}
}

func revokeTokenCommand(name string) Command {
	return Command{Kind: KindRevokeToken, RevokeToken: &RevokeToken{Name: name}}
}

func TestTokenCommands(t *testing.T) {
	s := must(t, nil, initCommand(1))
	for i := range access.MaxTokens {
		s = must(t, s, createTokenCommand(fmt.Sprint("t", i), "1"))
	}
	for _, c := range []struct {
		command Command
		want    error
	}{
		{createTokenCommand("t7", "1"), ErrSame}, {createTokenCommand("t7", "2"), ErrExists}, {createTokenCommand("more", "1"), ErrTooMany},
		{createTokenCommand("No", "1"), ErrInvalid}, {Command{Kind: KindCreateToken, CreateToken: &access.Token{Name: "a"}}, ErrInvalid},
		{revokeTokenCommand("none"), ErrUnknownToken},
	} {
		if _, err := s.Apply(s.Version+1, c.command); !errors.Is(err, c.want) {
			t.Errorf("%v, want %v", err, c.want)
		}
	}
	next := must(t, s, revokeTokenCommand("t7"))
	if _, still := next.Token("t7"); still {
		t.Error("the token is still there")
	}
	if _, was := s.Token("t7"); !was || errors.Join(s.Check(), next.Check()) != nil {
		t.Error("the older state has changed, or a state is invalid")
	}
}

// A change carries the tokens only if they have changed, and the checksum covers them.
func TestChangesCarryTokens(t *testing.T) {
	leader := NewRing(must(t, nil, initCommand(1)))
	follower := leader
	bucket := func(name string) Command { return Command{Kind: KindCreateBucket, CreateBucket: &Bucket{Name: name}} }
	for i, c := range []Command{createTokenCommand("a", "1"), bucket("x"), createTokenCommand("b", "2"),
		revokeTokenCommand("a"), bucket("y"), revokeTokenCommand("b"), bucket("z")} {
		next := leader.Next(must(t, leader.State, c))
		change, err := next.Change(leader)
		if err == nil {
			follower, err = follower.Follow([][]byte{change})
		}
		if err != nil || !slices.EqualFunc(follower.Tokens, next.Tokens, access.Token.Equal) || next.Sum() != NewRing(next.State).Sum() {
			t.Fatalf("command %d: the follower must get the leader's tokens, and the checksum must match a fresh ring's; error: %v", i, err)
		}
		if c.Kind == KindCreateBucket && bytes.Contains(change, []byte(`"rules"`)) || i == 6 && bytes.Contains(change, []byte("tokens")) {
			t.Errorf("command %d changed no token, but its change carries tokens: %s", i, change)
		}
		without := *next.State
		without.Tokens = nil
		if (NewRing(&without).Sum() == next.Sum()) != (len(next.Tokens) == 0) {
			t.Errorf("command %d: the checksum does not cover the tokens", i)
		}
		leader = next
	}
}
