// Package kernel is what the components of a shard share: its time and ring, its rows, and the output of the step in
// progress. It knows no component, and calls one only through an Op or a function that the component has handed in.
//
// # A write, step by step
//
//  1. A component stages a row (Records, Hints, StageStrong). The row goes into this step's batch and into the overlay,
//     and the component gets the batch's sequence number.
//  2. With that number it holds back what would reveal the row: a message with SendAfter, its own next move with
//     AwaitSync or WhenDurable.
//  3. Control.Finish hands the batch to the driver, which syncs it while the shard goes on stepping.
//  4. Control.MarkDurable drops the row from the overlay, and those that waited are resumed.
//
// # Invariants
//
//  1. A record, its leaf row, its hash tree and its partition's counters change together, in one batch (D1, D5).
//     Records.Stage keeps all four. Only a record that is unreadable or in no tree leaves the counters to the caller.
//  2. A read sees every staged row, and says which batch makes it durable.
//  3. An Origin is answered or declined once. That returns its share of every budget (Turns, KeyQueues).
//  4. Only the holder of the Control changes the time, the ring and the store's standing. Components get the Kernel,
//     from which the Control cannot be reached.
//  5. Whatever has an effect is done in a fixed order, never in that of a map, so that a seed replays.
//
// # The design that lost
//
// One struct whose fields all components could write was shorter. But the rules that tie those fields together, such
// as the first invariant, then had to be kept by each caller, and nothing showed who relied on what.
package kernel
