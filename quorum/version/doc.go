// Package version tracks causality. It has dots, version vectors, siblings and their join (dotted version vector sets,
// Preguiça et al. 2012), the hybrid logical clock, and the opaque context that clients carry. It is pure.
//
// The steps of a write:
//
//  1. A read gives the client the key's siblings, and a context that names their dots.
//  2. The client sends that context with its write. The coordinator drops the siblings that it covers, and gives the
//     new value a dot of its own.
//  3. Replicas join objects: a sibling stays unless the other side has seen its dot and no longer holds it.
//
// Invariants:
//
//  1. An object's vector covers the dots of all its siblings, which are sorted by dot.
//  2. The join is commutative, associative and idempotent, so replicas converge in any order.
//  3. A context covers no sibling that its client has not seen.
//
// The design that lost answers a write with the context of the merged object. That covers concurrent siblings which the
// writer has never seen, so its next write would overwrite them silently.
package version
