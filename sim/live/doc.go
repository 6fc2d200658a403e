// Package live tests real nodes, in the style of Jepsen. It starts them as processes (or uses an existing
// cluster), injects faults, reads and writes over HTTP, and verifies the clients' history with the
// simulator's checkers (sim/check).
//
// It relays all traffic between the nodes that it starts, so that links can be cut, slowed or made one-way
// (Links). Clients reach every node directly, even one that is cut off.
package live
