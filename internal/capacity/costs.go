package capacity

// RecordBytes is what a node counts for an eventual record beside its value: its version and content type.
const RecordBytes = 120

// Sizes that follow from the storage format and the protocols, and so are the same on every machine.
// docs/BENCHMARKS.md lists where each comes from.
const (
	largeRecord  = 256 // a record of this size stays in the value log
	headerBytes  = 50  // of an encoded eventual record
	versionBytes = 83  // an eventual record's version and hash tree row, in a table that is not compressed
	pointerBytes = 37  // in the tree, for a value in the log
	httpBytes    = 450 // the headers of a request or of its reply, whichever is larger
	pageBytes    = 4 << 10

	journalBytes   = 2 * 64 << 20 // the segment being written and the one being checkpointed
	strongLogBytes = 256 << 10    // the latest entries of a strong partition
	reserveBytes   = 256 << 20    // --disk-reserve-bytes
	hintBytes      = 1 << 30      // --hint-bytes-max
	fillMax        = 0.9          // moves stop at this share of the disk

	day          = 24 * 60 * 60
	purgeTime    = 60 * 60 // how long a tombstone stays
	daysMax      = 36500
	busyMax      = 0.7 // the share of processor, disk and network time that a plan may use
	nodesTested  = 40
	coresTested  = 2
	keysMeasured = 30e6 // on one node
)

// Costs holds what depends on the machine. Fit derives it from measurements.
type Costs struct {
	Source   string    `json:"source"`     // where they were measured
	Idle     float64   `json:"idle_cores"` // of a node without requests
	Sync     float64   `json:"fsync_s"`
	Eventual ModeCosts `json:"eventual"`
	Strong   ModeCosts `json:"strong"`
}

// ModeCosts holds the costs of one bucket mode.
type ModeCosts struct {
	Read     OpCosts `json:"read"`
	Write    OpCosts `json:"write"`
	LogBytes float64 `json:"log_bytes"`      // logged for each write and replica, beside key and value
	Commit   float64 `json:"commit_cycle_s"` // between two fsyncs of a saturated node
}

// OpCosts holds the costs of reads or of writes. A visit is one node's part in one operation.
type OpCosts struct {
	Batched   float64 `json:"batched_cpu_s"` // per visit, on a saturated node
	Alone     float64 `json:"alone_cpu_s"`   // per visit, on a node that has nothing else to do
	PerByte   float64 `json:"byte_cpu_s"`    // per byte of value that a node stores or sends
	WireBytes float64 `json:"wire_bytes"`    // per visit to another node, beside key and value
	P50       float64 `json:"p50_s"`         // latency of a lone client
	P99       float64 `json:"p99_s"`
	WaitP50   float64 `json:"wait_p50_s"` // what queueing adds to it at half of the saturating load
	WaitP99   float64 `json:"wait_p99_s"`
}

// Default returns the costs measured on the machines of docs/BENCHMARKS.md.
func Default() Costs {
	return Costs{
		Source: "built in (2 cores shared by five nodes)",
		Idle:   0.021,
		Sync:   670e-6,
		Eventual: ModeCosts{
			LogBytes: 160,
			Commit:   3.7e-3,
			Read: OpCosts{
				Batched: 51e-6, Alone: 390e-6, PerByte: 0.6e-9, WireBytes: 65,
				P50: 0.21e-3, P99: 0.41e-3, WaitP50: 0.4e-3, WaitP99: 1.2e-3,
			},
			Write: OpCosts{
				Batched: 58e-6, Alone: 610e-6, PerByte: 2.1e-9, WireBytes: 100,
				P50: 0.7e-3, P99: 2.4e-3, WaitP50: 2.9e-3, WaitP99: 24e-3,
			},
		},
		Strong: ModeCosts{
			LogBytes: 89,
			Commit:   4.7e-3,
			Read: OpCosts{
				Batched: 40e-6, Alone: 370e-6, PerByte: 1.9e-9, WireBytes: 80,
				P50: 0.22e-3, P99: 0.35e-3, WaitP50: 0.69e-3, WaitP99: 2.7e-3,
			},
			Write: OpCosts{
				Batched: 67e-6, Alone: 910e-6, PerByte: 3e-9, WireBytes: 210,
				P50: 0.6e-3, P99: 2.3e-3, WaitP50: 3.2e-3, WaitP99: 23e-3,
			},
		},
	}
}

// Check reports costs that no calibration can have produced, such as those of an incomplete file.
func (c Costs) Check() error {
	limits := []limit{{"idle_cores", c.Idle, 0, 64}, {"fsync_s", c.Sync, 0, 60}}
	for _, m := range []ModeCosts{c.Eventual, c.Strong} {
		limits = append(limits, limit{"log_bytes", m.LogBytes, 0, 1e9}, limit{"commit_cycle_s", m.Commit, c.Sync, 60})
		for _, o := range []OpCosts{m.Read, m.Write} {
			limits = append(limits, limit{"batched_cpu_s", o.Batched, 1e-9, 60}, limit{"alone_cpu_s", o.Alone, o.Batched, 3600},
				limit{"byte_cpu_s", o.PerByte, 0, 1}, limit{"wire_bytes", o.WireBytes, 0, 1e9},
				limit{"p50_s", o.P50, 0, 3600}, limit{"p99_s", o.P99, o.P50, 3600},
				limit{"wait_p50_s", o.WaitP50, 0, 3600}, limit{"wait_p99_s", o.WaitP99, o.WaitP50, 3600})
		}
	}
	return checkLimits(limits)
}

func (c Costs) of(mode string) ModeCosts {
	if mode == Strong {
		return c.Strong
	}
	return c.Eventual
}
