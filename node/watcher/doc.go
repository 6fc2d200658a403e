// Package watcher serves one client's watch: it pulls changes from the watch's shard as fast as the client reads them,
// and turns them into events and cursors. It knows no syntax; a port supplies the Stream.
//
// A Watcher:
//
//  1. pulls until every partition has answered, so that a watch which cannot begin is an ordinary error (Begin)
//  2. waits for as long as the caller's token demands, and checks that the token is still valid
//  3. sends the changes that it has pulled, partition by partition, and a cursor if one is due
//  4. pulls again, and goes back to 2
//
// Invariants:
//
//  1. A cursor never passes a change that was not sent. A partition's events and its position move together.
//  2. A client that has an event has a cursor too.
//  3. Nothing is shown to a token after it has been revoked, not even what was pulled before.
//  4. A stream is never silent for longer than progressEvery.
//
// A shard that pushed changes would need a queue for each watch, and a rule for when that is full. With pulls, a slow
// client only falls behind. docs/design/2026-12-26-watch.md has the details.
package watcher
