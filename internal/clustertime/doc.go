// Package clustertime tells what time it is by the clocks of most nodes, and how sure a node can be of that
// (E8). It reads no clock itself, so the simulator runs the same code as a node.
//
// A message shows its sender's clock as it was some unknown time ago. So a node never knows a peer's clock
// exactly, only an [Interval] as wide as the round trip. A [Link] measures that interval with pings, [Of]
// combines the intervals of all peers, and [Time] is the result for one moment.
//
// Taking the middle of a round trip, as NTP does, would be wrong by half of any delay that only one direction
// has. A lock would then end early although every clock is right. With an interval, each use picks the end at
// which delay does no harm, as in Spanner's TrueTime (Corbett et al. 2012).
package clustertime
