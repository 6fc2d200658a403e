// Package render turns a shard's reply into what a client sees of it, by one set of rules for all ports: which
// values are live and intact, their ETags, the names of stores, and the Fault that tells the fate of a write. A port
// only encodes the result.
package render
