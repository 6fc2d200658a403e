// Package gossip tracks which nodes are alive. It wraps memberlist and publishes an immutable View.
//
// Start binds the port and announces this node's Meta. It then tries the join addresses until they answer, and keeps
// trying the ring's members, so that the sides of a healed network split find each other again. Each change of a
// member produces a new View.
//
// # Invariants
//
//  1. Members are identified by store id, not node name. Two nodes with the same name are both visible, and the
//     caller resolves the conflict.
//  2. A member of another cluster never enters a View.
//
// # Why it carries no ownership
//
// Dynamo gossips the ring itself. Two nodes can then act on rings of which neither follows from the other, and
// their quorums need not overlap. Here Raft orders all rings, and gossip only says who is alive and which ring
// version each node has. A wrong View costs time, never data.
package gossip
