// Package plant defines the planted bugs. Each deliberately breaks one protocol rule, and a test enables
// it to show that the simulator or another test detects the violation.
//
// When reading production code, treat plant.Is(...) as false. Without the build tag "planted" it always
// is, and the compiler removes the branch. See docs/design/2026-12-25-planted-bugs.md.
package plant

import "slices"

// Bug names one planted bug.
type Bug string

// Each comment names the rule that the bug breaks. Its switch is in the code that enforces the rule.
const (
	None Bug = ""

	AckBeforeSync       Bug = "ack-before-sync"       // D1: a replica acks before it syncs
	SharedOmitsWrite    Bug = "shared-omits-write"    // K1: a write counts the acks of a shared message that did not carry it
	OwnAckBeforeSync    Bug = "own-ack-before-sync"   // D1: the coordinator counts its own copy before it syncs
	OwnReadBeforeSync   Bug = "own-read-before-sync"  // D1: the coordinator returns unsynced data
	ReadBeforeSync      Bug = "read-before-sync"      // D1: a replica returns unsynced data
	SyncCountsAhead     Bug = "sync-counts-ahead"     // D1: syncing one batch also marks the next as durable
	HintDoneBeforeSync  Bug = "hint-done-before-sync" // E3: the target confirms hints that it has only staged
	HintDroppedOnSend   Bug = "hint-dropped-on-send"  // E3: the holder drops hints when it sends them
	HintGeneration      Bug = "hint-generation"       // E3: a hint rewritten meanwhile is dropped with the old one
	HintReplaced        Bug = "hint-replaced"         // E3: a hint replaces the older one instead of joining it
	DroppedUnmarked     Bug = "dropped-unmarked"      // E3: hints over budget are dropped without a mark
	SweptUnheld         Bug = "swept-unheld"          // E3: hints over budget are dropped before other owners have the data
	MarkOldGeneration   Bug = "mark-old-generation"   // E3: an exchange clears a mark that was renewed since
	MarkNotRenewed      Bug = "mark-not-renewed"      // E3: writes missed after the target was notified do not renew the mark
	OrphansDropped      Bug = "orphans-dropped"       // E3: hints are dropped when their target stops being an owner
	HintsNeverOffered   Bug = "hints-never-offered"   // E3: the target is not told of its hints
	AckTwice            Bug = "ack-twice"             // E2: a second ack of one store counts
	StandInTwice        Bug = "stand-in-twice"        // E2: one fallback counts for two owners (F47)
	StrictCountsHints   Bug = "strict-counts-hints"   // E2: fallbacks count in a strict write
	PrimaryWritesWaived Bug = "pw-waived"             // E2: a write does not wait for pw owners
	UnconfirmedOwner    Bug = "unconfirmed-owner"     // D6: a store with an unconfirmed boot answers as an owner
	UnconfirmedSelf     Bug = "unconfirmed-self"      // D6: a store with an unconfirmed boot counts its own copy
	OldEpoch            Bug = "old-epoch"             // 1: requests from an older epoch are executed
	RingRegresses       Bug = "ring-regresses"        // 1: an older ring state replaces a newer one
	ActorSurvivesCrash  Bug = "actor-survives-crash"  // E1: a restarted process reuses its actor
	ActorAfterLostHint  Bug = "actor-after-lost-hint" // E1: a fallback keeps its actor after failing to store a hint
	FallbackKeepsActor  Bug = "fallback-keeps-actor"  // E1b: a fallback keeps its actor after handing off its hints
	OneActor            Bug = "one-actor"             // E1: an actor is reused although an unseen sibling has one of its dots
	ContextTooWide      Bug = "context-too-wide"      // 2: a write's answer covers siblings that the client has not seen
	EmptyContext        Bug = "empty-context"         // E2: an empty context is treated as no context
	StaleContextWins    Bug = "stale-context-wins"    // 2: any context replaces all siblings
	JoinDropsConcurrent Bug = "join-drops-concurrent" // 2: a join drops a sibling that the other side has not seen
	JoinKeepsCovered    Bug = "join-keeps-covered"    // 2: a join keeps a sibling that the other side has replaced
	MergeReplaces       Bug = "merge-replaces"        // 2: a replica overwrites its object instead of joining
	TombstoneDropped    Bug = "tombstone-dropped"     // E5: a key that is only tombstones is dropped at once
	SiblingDropped      Bug = "sibling-dropped"       // E15: the oldest sibling is dropped at the limit
	LWWByDot            Bug = "lww-by-dot"            // E10: last-write-wins compares dots, not timestamps
	ClockForgetsBound   Bug = "clock-forgets-bound"   // E9: a restart ignores the durable clock bound
	StampBeforeBound    Bug = "stamp-before-bound"    // E9: a timestamp is sent before its bound is durable
	FallbackAbsence     Bug = "fallback-absence"      // E6: a fallback that holds nothing counts as a reply
	SessionIgnored      Bug = "session-ignored"       // session: the token is ignored
	NoWriteBack         Bug = "no-write-back"         // E11: a strict read answers before the write-back
	NotAppliedForgets   Bug = "not-applied-forgets"   // E16: not_applied after an owner may have applied the write
	ResentContext       Bug = "resent-context"        // E16: a resent write's context covers concurrent siblings
	ReplacedForgotten   Bug = "replaced-forgotten"    // E16b: the retry of a write that was replaced gets a new dot
	PurgeForgetsRetries Bug = "purge-forgets-retries" // E16b: a purge drops a tombstone within its retry window
	ResentMintedAgain   Bug = "resent-minted-again"   // E16: a resent write that is already stored gets a new dot
	LateForward         Bug = "late-forward"          // E16: an owner ignores the age of a forwarded write
	LateIsGone          Bug = "late-is-gone"          // E2: a slow store is treated as dead
	CorruptIsAbsent     Bug = "corrupt-is-absent"     // D4: a record that fails its checksum reads as absent
	ExpiredShown        Bug = "expired-shown"         // E8: reads show expired values
	ExpiredDropped      Bug = "expired-dropped"       // E8: a replica forgets expired siblings on its own
	DelayIsOffset       Bug = "delay-is-offset"       // E8: a peer's clock is read as if its ping took no time
	StampFromMiddle     Bug = "stamp-from-middle"     // E9: timestamps come from the middle of the cluster time's interval
	ExpiryByOneClock    Bug = "expiry-by-one-clock"   // E8: values expire by the local clock
	DeadlineForgotten   Bug = "deadline-forgotten"    // a read that lacks replies is never answered
	CountersDrift       Bug = "counters-drift"        // D5: the counters miss what a tombstone replaced
	AllWithoutBuilding  Bug = "all-without-building"  // E13: a strict write to all owners does not wait for a building one
	BuildingCounts      Bug = "building-counts"       // 1: the ack of a store that is being built counts
	BuildingAnswers     Bug = "building-answers"      // 1: a building replica answers reads
	NoGuard             Bug = "no-guard"              // E6: an owner accepts purged data
	NoReadGuard         Bug = "no-read-guard"         // E6: a read returns purged data from a fallback
	BuilderStrips       Bug = "builder-strips"        // E6b: a building replica treats data that it lacks as purged
	StreamGuarded       Bug = "stream-guarded"        // E6b: a building replica rejects data from its source as purged
	FillWithoutAccord   Bug = "fill-without-accord"   // E13: the source fills before it agrees with the other full owners
	FilledUnproven      Bug = "filled-unproven"       // E13: a store is full before its source's pass is complete
	PurgeUnproven       Bug = "purge-unproven"        // E5: an owner drops tombstones that no round has settled
	PurgeStale          Bug = "purge-stale"           // E5: a purge uses stale disk state and drops rewritten keys
	PurgeSkipsHints     Bug = "purge-skips-hints"     // 2.1: a round does not wait for hints and marks
	PurgeSkipsPasses    Bug = "purge-skips-passes"    // 2.1: a round does not wait for its exchanges
	ReportBeforeSync    Bug = "report-before-sync"    // 2.1: a report is sent before the data it covers is synced
	ReportUnconfirmed   Bug = "report-unconfirmed"    // D6: a store with an unconfirmed boot takes part in a round
	ExpiredByOwnClock   Bug = "expired-by-own-clock"  // E8: an owner turns values into tombstones by its local clock
	SkewTaken           Bug = "skew-taken"            // E9: a write with a far-future timestamp is accepted
	TreeForgets         Bug = "tree-forgets"          // D5: the hash tree omits tombstones
	ExchangeBeforeSync  Bug = "exchange-before-sync"  // E12: a replica compares what it has only staged
	ExchangeCutCounts   Bug = "exchange-cut-counts"   // E12: an exchange that was cut off counts as complete
	ExchangeOtherStage  Bug = "exchange-other-stage"  // E6, E7: replicas of different epochs or purge generations are compared
	ExchangeLooksOnce   Bug = "exchange-looks-once"   // E12: a difference is repaired without being rechecked
	FilledOldSession    Bug = "filled-old-session"    // E7: a report from a closed session makes a store full
	MendFromOne         Bug = "mend-from-one"         // D4: a record is repaired from only one other owner
	MismatchServed      Bug = "mismatch-served"       // D5: a record that does not match its leaf row is served
	ForceAnyway         Bug = "force-anyway"          // D2: owners are given up though a full one is left
	ForceForgets        Bug = "force-forgets"         // D2: the possible loss is not recorded
	RecoverAnyway       Bug = "recover-anyway"        // T5: partitions that have a majority are recovered too
	ForceKeepsClock     Bug = "force-keeps-clock"     // E6: data that returns after a loss is rejected as purged
)

// All lists the bugs that have a scripted scenario in sim.
func All() []Bug {
	return slices.Concat(eventual(), counters(), hotReads(), watches(), rollbacks(), strongExpiry(), atomics(),
		distant(), zones(), StrongCluster(), StrongCore())
}

// eventual lists the bugs in eventual buckets and in code shared by both modes.
func eventual() []Bug {
	return []Bug{AckBeforeSync, SharedOmitsWrite, OwnAckBeforeSync, OwnReadBeforeSync, ReadBeforeSync, SyncCountsAhead,
		HintDoneBeforeSync, HintDroppedOnSend,
		HintGeneration, HintReplaced, HintsNeverOffered, AckTwice, StandInTwice, StrictCountsHints, PrimaryWritesWaived, UnconfirmedOwner,
		UnconfirmedSelf, OldEpoch, RingRegresses, ActorSurvivesCrash, ActorAfterLostHint, FallbackKeepsActor, OneActor, ContextTooWide,
		EmptyContext, StaleContextWins, JoinDropsConcurrent, JoinKeepsCovered, MergeReplaces, TombstoneDropped, SiblingDropped, LWWByDot,
		ClockForgetsBound, StampBeforeBound, FallbackAbsence, SessionIgnored, NoWriteBack, NotAppliedForgets, ResentContext,
		ReplacedForgotten, PurgeForgetsRetries,
		ResentMintedAgain, LateForward, LateIsGone, CorruptIsAbsent, ExpiredShown, ExpiredDropped, ExpiryByOneClock,
		DelayIsOffset, StampFromMiddle, DeadlineForgotten, CountersDrift, AllWithoutBuilding, BuildingCounts,
		BuildingAnswers, NoGuard, NoReadGuard, BuilderStrips, StreamGuarded, FillWithoutAccord, FilledUnproven,
		SkewTaken, DroppedUnmarked, SweptUnheld}
}

// Core lists the bugs found by dedicated tests in their own packages (go test -tags planted).
func Core() []Bug {
	return []Bug{MarkOldGeneration, MarkNotRenewed, OrphansDropped, PurgeUnproven, PurgeStale, PurgeSkipsHints,
		PurgeSkipsPasses, ReportBeforeSync,
		ReportUnconfirmed, ExpiredByOwnClock, TreeForgets, ExchangeBeforeSync, ExchangeCutCounts, ExchangeOtherStage, ExchangeLooksOnce,
		FilledOldSession, MendFromOne, MismatchServed, ForceAnyway, ForceForgets, ForceKeepsClock, RecoverAnyway}
}
