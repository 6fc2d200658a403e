package plant

// Bugs of zones.
const (
	AllEquallyNear      Bug = "all-equally-near"       // Z1: requests go to any owner, however far
	FarOwnersSendValues Bug = "far-owners-send-values" // Z2: a read asks far owners before it knows the near one's version
	StoresCountAsZones  Bug = "stores-count-as-zones"  // Z3: a receipt counts two stores of one zone as two zones
	NeighbourSuffices   Bug = "neighbour-suffices"     // Z3: a near fallback completes a write whose far owner is about to
	SameHidesRetry      Bug = "same-hides-retry"       // E16b: owners with the same version do not show a delete its own request id
	PrimariesStayAway   Bug = "primaries-stay-away"    // Z4: a primary with writes under way is not moved to the home zone
)

func zones() []Bug {
	return []Bug{AllEquallyNear, FarOwnersSendValues, StoresCountAsZones, NeighbourSuffices, SameHidesRetry, PrimariesStayAway}
}
