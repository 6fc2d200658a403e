package plant

// Bugs of the bootstrap (PROTOCOLS.md, 1.1). Each lets one start make two clusters; its
// own model finds them.
const (
	BootstrapCount Bug = "bootstrap-count" // B3: promises are counted, whoever gave them
	BootstrapTwice Bug = "bootstrap-twice" // B4: a store gives its promise to the next who asks
	BootstrapLate  Bug = "bootstrap-late"  // B5: an initiator founds a set that it has given up
	BootstrapOld   Bug = "bootstrap-old"   // B8: an initiator of an older build is promised to as any other
)

// Bootstrap lists them.
func Bootstrap() []Bug {
	return []Bug{BootstrapCount, BootstrapTwice, BootstrapLate, BootstrapOld}
}
