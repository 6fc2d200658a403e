// Package wire encodes everything that leaves a shard's memory: stored records and messages. It is pure,
// hand-written and canonical: re-encoding any accepted input gives the same bytes.
//
// Numbers that are usually small are uvarints in their shortest form. Ids, hashes and timestamps are
// fixed-width and big-endian. Byte strings are length-prefixed; empty and nil are equivalent. Optional
// fields are announced by a flags byte. Decoders reject unknown flags and flags set for empty fields.
//
// Decoded values alias the input, so the caller must not reuse the buffer.
//
// Every length is checked against a limit and against the remaining input before anything is allocated. A decoder
// remembers its first failure and returns zeros from then on, so callers check once, at the end.
//
// A schema compiler would spare the hand-written code. But the generated decoders would copy every value and accept many
// encodings of one message, and the limits would still have to be checked by hand.
package wire
