// Package quorum decides which stores an eventual request asks, which replies count, and when the request has
// succeeded or failed. Put and Get are pure state machines without network or clock.
//
// The steps of a request:
//
//  1. The caller makes a Put or Get from the key's preference list and a Policy.
//  2. It sends what the value asks for, and feeds it each reply or failure.
//  3. A failure may bring new stores to ask: a fallback for a write, the next replica for a read.
//  4. It reads the verdict, the receipt and the failures.
//
// Invariants:
//
//  1. A store counts once, however many owners it stands in for.
//  2. Only a full owner counts as an owner. A building one may lack the key, so its silence about it proves nothing.
//  3. A fallback counts for a read only if it has the key.
//
// The design that lost is a plain count of replies. It takes one fallback for two stores, and an empty replica for
// evidence that a key does not exist.
package quorum
