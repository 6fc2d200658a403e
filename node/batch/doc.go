// Package batch runs the requests for many keys that a client has sent as one. It knows no syntax.
//
// A Run goes through its operations in parts. For each part it:
//
//  1. takes as many in-flight slots as it may use
//  2. starts operations in order, several at a time, until all are done or their values fill the part
//  3. waits for those in progress, and returns, so that the port can send the results and free them
//
// Invariants:
//
//  1. Every operation gets exactly one result. One that was not started is refused, and so was not applied.
//  2. Operations on the same key run in request order, so the last write wins.
//  3. All share one deadline, which excludes the time spent waiting for the client.
//  4. Reads stop starting when values as large as the largest so far would exceed PartBytes.
//
// Starting all operations at once would be simpler and, for small values, as fast. But the sizes of values are unknown
// until they are read, so a request of a few kilobytes could make the node hold a gigabyte.
package batch
