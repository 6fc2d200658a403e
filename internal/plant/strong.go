package plant

// The bugs of strong mode, by the rule that they break (PROTOCOLS.md, 3). The model of
// quorum/strong finds them.
const (
	StrongAckUnsynced        Bug = "strong-ack-unsynced"        // D1: a follower acks before it syncs
	StrongSealUnsynced       Bug = "strong-seal-unsynced"       // D1, S2: a promise is attested before it is synced
	StrongOwnUnsynced        Bug = "strong-own-unsynced"        // S5: the primary counts its own copy before it syncs
	StrongOldEpoch           Bug = "strong-old-epoch"           // S2: Appends below the promised epoch are accepted
	StrongConfirmAny         Bug = "strong-confirm-any"         // S2: read rounds below the promised epoch are confirmed
	StrongRestartLeads       Bug = "strong-restart-leads"       // S3: a restarted primary continues its epoch
	StrongRestartTruncates   Bug = "strong-restart-truncates"   // S8: a restarted store drops what it does not know to be committed
	StrongNoPrevCheck        Bug = "strong-no-prev-check"       // S4: entries are accepted although the previous entry does not match
	StrongShortTruncates     Bug = "strong-short-truncates"     // 3.3, 4: a late short Append truncates
	StrongCommitUnmatched    Bug = "strong-commit-unmatched"    // S5: a follower commits beyond what the Append covers
	StrongOldEpochCommits    Bug = "strong-old-epoch-commits"   // S5: an older epoch's entry commits by counting
	StrongOneSetSeals        Bug = "strong-one-set-seals"       // S6: a joint epoch is sealed in one set
	StrongOneSetCommits      Bug = "strong-one-set-commits"     // S5: a joint epoch commits in one set
	StrongLearnerCounts      Bug = "strong-learner-counts"      // S5: learners count
	StrongSuspectAttests     Bug = "strong-suspect-attests"     // S6: a suspect store attests "full"
	StrongNoPull             Bug = "strong-no-pull"             // S6: a stale store leads
	StrongLongestLog         Bug = "strong-longest-log"         // S6: the longest log is treated as the most up-to-date
	StrongJointUnactivated   Bug = "strong-joint-unactivated"   // S7: T3 without activation
	StrongNoBarrier          Bug = "strong-no-barrier"          // S5, S10: no barrier opens the epoch
	StrongNoBarrierWait      Bug = "strong-no-barrier-wait"     // S10: reads do not wait for the barrier
	StrongApplyUncommitted   Bug = "strong-apply-uncommitted"   // S9: uncommitted entries are applied
	StrongReadsOverlay       Bug = "strong-reads-overlay"       // S9, S14: reads return uncommitted writes
	StrongReplyEarly         Bug = "strong-reply-early"         // S9: a write is answered when it is sequenced
	StrongNoConfirm          Bug = "strong-no-confirm"          // S10: reads are answered without a round
	StrongRoundBefore        Bug = "strong-round-before"        // S10: a read joins the round under way
	StrongIndexUnconfirmed   Bug = "strong-index-unconfirmed"   // S10: a replica gets an index without a round
	StrongIndexShared        Bug = "strong-index-shared"        // S10: a read joins an index request already in flight
	StrongIndexIgnored       Bug = "strong-index-ignored"       // 3.4: a replica answers before the index is applied
	StrongPeekByVersion      Bug = "strong-peek-by-version"     // 3.4: a quorum read decides by the key's version
	StrongPeekOpen           Bug = "strong-peek-open"           // 3.4: a quorum read returns possibly uncommitted data
	StrongPeekOne            Bug = "strong-peek-one"            // 3.4: a quorum read does not ask a majority
	StrongPeekOldEpoch       Bug = "strong-peek-old-epoch"      // 3.4: a quorum read ignores promises
	StrongNoOverlay          Bug = "strong-no-overlay"          // 3.3, 2: conditions ignore writes in flight
	StrongNoCondition        Bug = "strong-no-condition"        // 3.3, 2: conditions are not evaluated
	StrongRefusesAtOnce      Bug = "strong-refuses-at-once"     // S14: a refusal does not wait for the writes it saw to commit
	StrongRefusesUnconfirmed Bug = "strong-refuses-unconfirmed" // S10: refusals are not confirmed
	StrongRefusalUnlogged    Bug = "strong-refusal-unlogged"    // S14: a late duplicate of a refused request may be executed
	StrongUnknownIsNo        Bug = "strong-unknown-is-no"       // S14: losing leadership is reported as "not applied"
	StrongCutIsNo            Bug = "strong-cut-is-no"           // S14: a deposed primary reports "not applied" once its entry is truncated
	StrongPlaceIsYes         Bug = "strong-place-is-yes"        // S14: a deposed primary reports "applied" for any entry at that index
	StrongNoDedupe           Bug = "strong-no-dedupe"           // S12: request ids are ignored
	StrongDedupeApplied      Bug = "strong-dedupe-applied"      // S12: request ids are checked only against applied entries
	StrongNoCompletion       Bug = "strong-no-completion"       // S12: completion records are not written
	StrongSnapshotForgets    Bug = "strong-snapshot-forgets"    // S12: a snapshot omits completion records
	StrongExpiresEarly       Bug = "strong-expires-early"       // S12: completion records expire early
	StrongExpiredRuns        Bug = "strong-expired-runs"        // S12: a request older than the window is carried out
	StrongOwnClock           Bug = "strong-own-clock"           // 3.5: log time follows the primary's local clock
	StrongClockBack          Bug = "strong-clock-back"          // S12: log time goes backwards
	StrongSnapshotFuzzy      Bug = "strong-snapshot-fuzzy"      // 3.5: a snapshot counts without the entries applied meanwhile
	StrongSnapshotGap        Bug = "strong-snapshot-gap"        // 3.5: a snapshot counts despite a gap before the following entries
	StrongLeavesStale        Bug = "strong-leaves-stale"        // 3.5: a store drops its data by a configuration older than its promise
	StrongSumIgnored         Bug = "strong-sum-ignored"         // D5: a follower does not compare its values with the primary's
	StrongScrubBlind         Bug = "strong-scrub-blind"         // D5: a scrub does not compare its checksum
	StrongDivergedServes     Bug = "strong-diverged-serves"     // D5: a store whose values are wrong answers from them
	StrongDivergedLeads      Bug = "strong-diverged-leads"      // D5: a store whose values are wrong becomes primary
	StrongSleeperSpeaks      Bug = "strong-sleeper-speaks"      // 3.5: a store that was paused reports others as silent
	StrongCarriesHalf        Bug = "strong-carries-half"        // S12: lazy values reach the disk without the applied index
	StrongIDsRepeat          Bug = "strong-ids-repeat"          // S10: a replica accepts replies to requests from before its restart
	StrongLeaseUnheld        Bug = "strong-lease-unheld"        // S11: a store promises a later epoch during a lease that it granted
	StrongLeaseForgotten     Bug = "strong-lease-forgotten"     // S11: a restarted store forgets a lease that it granted
	StrongLeaseUnsynced      Bug = "strong-lease-unsynced"      // S11: a lease is granted before its duration is durable
	StrongLeaseFromReceipt   Bug = "strong-lease-from-receipt"  // S11: a lease starts at the grant, not at the request
	StrongLeaseDrift         Bug = "strong-lease-drift"         // S11: clock drift is ignored
	StrongLeaseMono          Bug = "strong-lease-mono"          // S11: a lease is measured by a clock that stops in suspend
	StrongLeaseOldClock      Bug = "strong-lease-old-clock"     // S11: a lease is checked with a time from before the read arrived
	StrongTTLFromLog         Bug = "strong-ttl-from-log"        // Y1: a ttl counts from the log's time, which may have stood still
	StrongExpiryUnlogged     Bug = "strong-expiry-unlogged"     // Y2: a primary treats an overdue key as absent without logging its expiry
	StrongExpiryUncommitted  Bug = "strong-expiry-uncommitted"  // Y2: a read reports an expiry before it is committed
	StrongExpiryOwnClock     Bug = "strong-expiry-own-clock"    // Y2: a primary finds keys overdue by its own clock
	StrongOverdueServed      Bug = "strong-overdue-served"      // Y3: a read that bypasses the primary returns an overdue value
	StrongNoSweep            Bug = "strong-no-sweep"            // Y4: keys that no request touches never expire
	StrongLeaseKept          Bug = "strong-lease-kept"          // S11: a primary uses a lease that it released in a handover
	StrongLeaseOneSet        Bug = "strong-lease-one-set"       // S11: in a joint epoch one set suffices for a lease
)

// Bugs of strong mode that only the cluster simulator finds. They are in the ring state, or need more
// coinciding events than the model of quorum/strong produces.
const (
	StrongNoSwap       Bug = "strong-no-swap"       // S1: a configuration change ignores its epoch
	StrongEpochKept    Bug = "strong-epoch-kept"    // S1, T1: a new primary gets the old one's epoch
	StrongSubstitutes  Bug = "strong-substitutes"   // T2: a set is replaced at once
	StrongAbortForward Bug = "strong-abort-forward" // T4: aborting a joint configuration keeps the new set
	// D5: a snapshot completes before its source has verified its own checksum.
	StrongSnapshotUnproven Bug = "strong-snapshot-unproven"
	StrongStrayForgotten   Bug = "strong-stray-forgotten" // D5: a primary forgets a checksum mismatch
)

// Strong lists the bugs that the model of quorum/strong finds.
func Strong() []Bug {
	return []Bug{StrongAckUnsynced, StrongSealUnsynced, StrongOwnUnsynced, StrongOldEpoch, StrongConfirmAny, StrongRestartLeads,
		StrongNoPrevCheck, StrongShortTruncates, StrongCommitUnmatched, StrongOldEpochCommits, StrongOneSetSeals, StrongOneSetCommits,
		StrongLearnerCounts, StrongRestartTruncates, StrongSuspectAttests, StrongNoPull, StrongLongestLog,
		StrongJointUnactivated, StrongNoBarrier, StrongNoBarrierWait,
		StrongApplyUncommitted, StrongReadsOverlay, StrongReplyEarly, StrongNoConfirm, StrongRoundBefore, StrongIndexUnconfirmed,
		StrongIndexShared, StrongIndexIgnored, StrongPeekByVersion, StrongPeekOpen, StrongPeekOne, StrongPeekOldEpoch, StrongNoOverlay,
		StrongNoCondition, StrongRefusesAtOnce, StrongRefusesUnconfirmed, StrongRefusalUnlogged, StrongUnknownIsNo,
		StrongCutIsNo, StrongPlaceIsYes, StrongNoDedupe,
		StrongDedupeApplied, StrongNoCompletion, StrongSnapshotForgets, StrongExpiresEarly, StrongExpiredRuns,
		StrongOwnClock, StrongClockBack, StrongSnapshotFuzzy,
		StrongSnapshotGap, StrongCarriesHalf, StrongLeavesStale, StrongSleeperSpeaks, StrongIDsRepeat,
		StrongSumIgnored, StrongScrubBlind, StrongDivergedServes, StrongDivergedLeads,
		StrongLeaseUnheld, StrongLeaseForgotten, StrongLeaseUnsynced, StrongLeaseFromReceipt, StrongLeaseDrift,
		StrongLeaseMono, StrongLeaseOldClock,
		StrongLeaseKept, StrongLeaseOneSet}
}

// StrongCluster lists the bugs of strong mode that the simulator of whole clusters finds.
func StrongCluster() []Bug {
	return []Bug{StrongNoSwap, StrongEpochKept, StrongSubstitutes, StrongAbortForward, StrongSnapshotUnproven, StrongStrayForgotten}
}

// strongExpiry lists the bugs in the expiry of strong values.
func strongExpiry() []Bug {
	return []Bug{StrongTTLFromLog, StrongExpiryUnlogged, StrongExpiryUncommitted, StrongExpiryOwnClock, StrongOverdueServed, StrongNoSweep}
}

// StrongTold lists the bugs of Strong that also have a scripted scenario in sim.
func StrongTold() []Bug {
	return []Bug{StrongSealUnsynced, StrongOldEpoch, StrongConfirmAny, StrongRestartLeads, StrongRestartTruncates,
		StrongNoPrevCheck, StrongShortTruncates, StrongCommitUnmatched,
		StrongOldEpochCommits, StrongLongestLog, StrongRoundBefore, StrongIndexUnconfirmed, StrongIndexShared,
		StrongIndexIgnored, StrongPeekOpen, StrongPeekOne,
		StrongPeekOldEpoch, StrongNoOverlay, StrongRefusesAtOnce, StrongRefusesUnconfirmed, StrongRefusalUnlogged,
		StrongExpiresEarly, StrongScrubBlind,
		StrongSumIgnored, StrongNoBarrier, StrongDivergedServes, StrongDivergedLeads, StrongIDsRepeat,
		StrongAckUnsynced, StrongDedupeApplied, StrongExpiredRuns, StrongJointUnactivated, StrongLearnerCounts, StrongNoBarrierWait,
		StrongNoCompletion, StrongNoCondition, StrongNoConfirm, StrongNoDedupe, StrongNoPull, StrongOneSetCommits, StrongOneSetSeals,
		StrongOwnUnsynced, StrongApplyUncommitted, StrongReadsOverlay, StrongReplyEarly, StrongUnknownIsNo,
		StrongLeaseMono, StrongLeaseForgotten, StrongLeaseKept, StrongPeekByVersion, StrongSnapshotForgets, StrongCarriesHalf}
}
