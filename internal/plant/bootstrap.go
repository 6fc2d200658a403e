package plant

// Bugs in the bootstrap (PROTOCOLS.md, 1.1). Each can split one start into two clusters. The model test of
// hashring/bootstrap finds them.
const (
	BootstrapCount Bug = "bootstrap-count" // B3: promises count regardless of which stores gave them
	BootstrapTwice Bug = "bootstrap-twice" // B4: a store promises to a second initiator
	BootstrapLate  Bug = "bootstrap-late"  // B5: an initiator founds a set that it has given up
)

// Bootstrap lists the bootstrap bugs.
func Bootstrap() []Bug {
	return []Bug{BootstrapCount, BootstrapTwice, BootstrapLate}
}
