package step

// A page with values ends early once it has both ListPageRows and ListPageBytes. With values
// at their hard cap it stays under 64 MiB.
const (
	ListPageRows  = 16
	ListPageBytes = 256 << 10
)
