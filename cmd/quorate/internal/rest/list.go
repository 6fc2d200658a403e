package rest

// ListStatus is how a page of a list ends.
type ListStatus struct {
	Cursor   string `json:"cursor"`   // empty on the last page
	Complete *bool  `json:"complete"` // on the last page; older nodes send it on all
	Partial  bool   `json:"partial"`
}

// Incomplete reports whether keys are missing because a partition could not be read.
func (s *ListStatus) Incomplete() bool { return s.Partial || s.Complete != nil && !*s.Complete }
