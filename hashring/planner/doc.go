// Package planner decides which places should move to which stores. It only reads a ring state and proposes changes;
// [hashring.State.Apply] checks each of them. Like hashring, it is pure and deterministic.
//
// [Balance] takes these steps:
//
//  1. Decide which silent stores are to be replaced. If many are silent, the network is the likelier cause, and none is.
//  2. Load the current lists, with moves in progress as if they had finished, and vacate the places of departing stores.
//  3. Find a store for every empty place, and spread each list evenly over the zones.
//  4. Even out the loads: first by single moves, then by cancelling negative cycles, which proves the result optimal.
//  5. Compare this target with the current lists, and return the most urgent change of each partition that can start now.
//
// [Predict] repeats them to show an operator where a change would end.
//
// # Invariants
//
//   - The target depends only on the stores and the current lists. No plan is stored.
//   - After any part of a plan has been carried out, the next plan is the rest of it. So plans converge and never oscillate.
//   - No more places move than the zones and the balance require.
//
// # The design that lost
//
// The first planner handled one event at a time: one join or one departure. With two joins, a cancelled drain or a
// restart of the leader it had no plan, or moved places back and forth. A goal that ignores history has no such cases.
package planner
