package plant

// Planted bugs of places that move between stores (PROTOCOLS.md, 2.2).
const (
	MoveOldSession   Bug = "move-old-session"   // E7: the pass of a closed session ends a stage
	MoveSkipsJoint   Bug = "move-skips-joint"   // V2: the newcomer takes the place once it is filled
	MoveUnproven     Bug = "move-unproven"      // V2: it takes it without the second pass
	MoveStandsIn     Bug = "move-stands-in"     // V1: and stands in for the one that has the place
	JointHalfAcks    Bug = "joint-half-acks"    // V2: one of the two stores of a place acks for both
	JointHalfAnswers Bug = "joint-half-answers" // V2: or answers
	JointPullsHints  Bug = "joint-pulls-hints"  // V8: one of the two takes a hint, and it goes
	LeavingSuffices  Bug = "leaving-suffices"   // V12: the ack of a place that is given up stands for one that stays
	LeavingUnproven  Bug = "leaving-unproven"   // V12: the list is shorter before all have been compared
	PurgeWhileMoving Bug = "purge-while-moving" // V9: a purge round does not wait for a move
	PurgeWhileAbsent Bug = "purge-while-absent" // V13: nor for what a store that was away may hold
	AbsentForgotten  Bug = "absent-forgotten"   // V13: what such a store holds is never handed over
	LeaverDropsEarly Bug = "leaver-drops-early" // V10: the leaver drops its data before the place is another's
	LeaverKeepsActor Bug = "leaver-keeps-actor" // V10: and goes on minting with an actor whose records it has dropped
	MoveKeepsEpoch   Bug = "move-keeps-epoch"   // V4: a stage begins without an epoch: plans of two stages are added
	AbsentUnlisted   Bug = "absent-unlisted"    // V13: nobody remembers whose places were rebuilt while it was silent
	LeftoversKept    Bug = "leftovers-kept"     // V9: a newcomer keeps what it had before a purge

	ResizeLeaverSuffices Bug = "resize-leaver-suffices" // V15: the ack of a place that a bucket gives up stands for one that stays
	ResizeStrips         Bug = "resize-strips"          // V15: a store that is getting a bucket takes old values for purged ones
	ResizeKeepsTrees     Bug = "resize-keeps-trees"     // V15: the hash trees are not read anew when a bucket goes from one to another
	ResizeKeepsRecords   Bug = "resize-keeps-records"   // V15: a store keeps the records of a bucket that it has no place of
)

// Moves lists them.
func Moves() []Bug {
	return []Bug{MoveOldSession, MoveSkipsJoint, MoveUnproven, MoveStandsIn, JointHalfAcks, JointHalfAnswers, JointPullsHints, LeavingSuffices, LeavingUnproven, PurgeWhileMoving,
		PurgeWhileAbsent, AbsentForgotten, LeaverDropsEarly, LeaverKeepsActor, MoveKeepsEpoch, AbsentUnlisted, LeftoversKept,
		ResizeLeaverSuffices, ResizeStrips, ResizeKeepsTrees, ResizeKeepsRecords}
}
