package plant

// Bugs in moves between stores (PROTOCOLS.md, 2.2).
const (
	MoveOldSession   Bug = "move-old-session"   // E7: the pass of a closed session ends a stage
	MoveSkipsJoint   Bug = "move-skips-joint"   // V2: the destination takes the place as soon as it is filled
	MoveUnproven     Bug = "move-unproven"      // V2: the destination takes the place without the second pass
	MoveStandsIn     Bug = "move-stands-in"     // V1: the destination also acts as a fallback for the source
	JointHalfAcks    Bug = "joint-half-acks"    // V2: one of the two stores of a place acks for both
	JointHalfAnswers Bug = "joint-half-answers" // V2: one of the two stores of a place answers reads for both
	JointPullsHints  Bug = "joint-pulls-hints"  // V8: a hint is dropped after only one of the two stores receives it
	LeavingSuffices  Bug = "leaving-suffices"   // V12: a leaving store's ack counts like that of a remaining store
	LeavingUnproven  Bug = "leaving-unproven"   // V12: the list shrinks before all owners have been compared
	PurgeWhileMoving Bug = "purge-while-moving" // V9: a purge round does not wait for a move
	PurgeWhileAbsent Bug = "purge-while-absent" // V13: a purge round does not wait for an absent store
	AbsentForgotten  Bug = "absent-forgotten"   // V13: an absent store never hands over its data
	LeaverDropsEarly Bug = "leaver-drops-early" // V10: the source drops its data before the move completes
	LeaverKeepsActor Bug = "leaver-keeps-actor" // V10: the source reuses an actor whose records it has dropped
	MoveKeepsEpoch   Bug = "move-keeps-epoch"   // V4: a new stage keeps the epoch, so acks from two stages add up
	AbsentUnlisted   Bug = "absent-unlisted"    // V13: a silent store that loses its place is not recorded as absent
	LeftoversKept    Bug = "leftovers-kept"     // V9: the destination keeps data from before a purge

	ResizeLeaverSuffices Bug = "resize-leaver-suffices" // V15: the ack of a store that leaves a bucket counts like any other
	ResizeStrips         Bug = "resize-strips"          // V15: a store that is receiving a bucket treats old values as purged
	ResizeKeepsTrees     Bug = "resize-keeps-trees"     // V15: hash trees are not rebuilt when a bucket moves between them
	ResizeKeepsRecords   Bug = "resize-keeps-records"   // V15: a store keeps the records of a bucket that it no longer owns
)

// Moves lists the bugs in moves.
func Moves() []Bug {
	return []Bug{MoveOldSession, MoveSkipsJoint, MoveUnproven, MoveStandsIn, JointHalfAcks, JointHalfAnswers,
		JointPullsHints, LeavingSuffices, LeavingUnproven, PurgeWhileMoving,
		PurgeWhileAbsent, AbsentForgotten, LeaverDropsEarly, LeaverKeepsActor, MoveKeepsEpoch, AbsentUnlisted, LeftoversKept,
		ResizeLeaverSuffices, ResizeStrips, ResizeKeepsTrees, ResizeKeepsRecords}
}
