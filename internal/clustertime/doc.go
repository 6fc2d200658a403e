// Package clustertime tells what time it is by the clocks of most nodes, and how sure a node can be of that (E8). It
// reads no clock itself, so the simulator runs the same code as a node.
//
// A message shows its sender's clock as it was some unknown time ago. So a node never knows a peer's clock exactly:
//
//  1. A Link measures with pings an Interval in which the peer's clock lies, as wide as the round trip.
//  2. Of combines the intervals of all peers.
//  3. Time is the result for one moment. Each use picks the end at which delay does no harm, as in Spanner's TrueTime
//     (Corbett et al. 2012).
//
// The invariant: while most clocks are right, the true time lies within the interval, however late messages are.
//
// The design that lost takes the middle of a round trip, as NTP does. That is wrong by half of any delay that only one
// direction has, so a lock would end early although every clock is right.
package clustertime
