// Package step holds what enters and leaves one step of a shard: events, requests, messages and Ready. Ports, codec,
// store and simulator share these types with node/core without depending on it.
package step
