package hashring

// FeatureBuilding adds building replicas and purge clocks. Below this level their commands are refused and
// older commands keep their original meaning, so that all nodes replay an old log identically. A binary
// may announce it (Store.FeatureMax) only if its data path counts only full owners.
const FeatureBuilding uint16 = 3

// FeatureStrong adds strong buckets and Partition.Strong.
const FeatureStrong uint16 = 4

// FeatureLoss lets an operator give up the last full owner of a partition, which Partition.Loss records
// permanently.
const FeatureLoss uint16 = 5

// FeatureLease lets primaries request leases and serve reads under them.
const FeatureLease uint16 = 6

// FeatureRefound adds State.Group and SetStoreState.Boot.
const FeatureRefound uint16 = 7

// FeatureMoves adds moves between stores, shrinking replica lists, and store capacities.
const FeatureMoves uint16 = 8

// FeatureLog adds the value log (D8), reads that name the version they already have (E17),
// SetStoreState.Alone and State.RecoveredFrom.
const FeatureLog uint16 = 9

// FeatureHot adds counters in eventual buckets (E14), striped counters and the relief of hot keys.
const FeatureHot uint16 = 10

// FeatureTrust adds the trust mode, tokens, and what backups and restores need.
const FeatureTrust uint16 = 11

// FeatureExpiry adds expiry and atomic batches in strong buckets, lists in reverse, and watches.
const FeatureExpiry uint16 = 12

// FeatureNonce adds a per-boot nonce to registrations (Store.Nonce, Register.ExpectsNonce). Below this
// level a nonce is refused, because older binaries cannot decode it and all nodes must reach the same
// state.
const FeatureNonce = FeatureBuilding
