package hashring

// RequireTrust makes every node refuse connections without TLS and clients without credentials (X3). It
// cannot be undone.
type RequireTrust struct{}

func (s *State) requireTrust() error {
	if s.TrustRequired {
		return refuse(ErrSame, "the cluster requires trust already")
	}
	s.TrustRequired = true
	return nil
}
