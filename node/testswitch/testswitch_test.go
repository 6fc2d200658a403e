package testswitch

import "testing"

func TestRedirects(t *testing.T) {
	s, err := New(Settings{PeerVia: []string{"a:1=b:2"}, GossipVia: []string{"c:3=d:4"}})
	if err != nil {
		t.Fatal(err)
	}
	if s.GossipVia("c:3") != "d:4" || s.GossipVia("a:1") != "a:1" {
		t.Errorf("gossip must follow its own redirects only; it has %v", s.gossipVia)
	}
	if s.peerVia["a:1"] != "b:2" || s.PeerDialer() == nil {
		t.Errorf("the peer address is not redirected: %v", s.peerVia)
	}
}

func TestMalformedRedirectsAreRefused(t *testing.T) {
	for _, bad := range []string{"a:1", "=b:2", "a:1="} {
		for _, settings := range []Settings{{PeerVia: []string{bad}}, {GossipVia: []string{bad}}} {
			if _, err := New(settings); err == nil {
				t.Errorf("%+v was accepted", settings)
			}
		}
	}
}

func TestEverythingIsOffByDefault(t *testing.T) {
	s, err := New(Settings{})
	if err != nil {
		t.Fatal(err)
	}
	if s.PeerDialer() != nil || s.RaftPaused() || s.Active() != nil || s.GossipVia("a:1") != "a:1" {
		t.Errorf("a switch is on that nobody asked for: %v", s.Active())
	}
}
