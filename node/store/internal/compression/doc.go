// Package compression compresses values one by one, with zstd and dictionaries that it learns from the values.
//
// # Steps
//
//  1. Promising looks at 128 bytes of a value, so that random data costs almost nothing.
//  2. Compress uses the newest dictionary, and keeps the result if it saves an eighth. Now and then it takes samples.
//  3. Train builds a dictionary from the samples, and returns it if it is clearly better than the newest one.
//  4. The caller makes the dictionary durable, and then calls Add.
//
// # Invariants
//
//  1. A stored value depends on its dictionary and on no other value. So damage to it costs nothing else.
//  2. Dictionaries are numbered from 1, and never change or go away.
//  3. A dictionary holds only strings that the values of several keys have in common. It outlives those values,
//     so it must not keep what is particular to one of them.
//
// # The designs that lost
//
// Without a dictionary, JSON documents of 1 KiB keep 0.56 to 0.68 of their size. Compressing blocks of neighbouring
// values needs no dictionary, but each read would expand a whole block, and one flipped bit would cost all its values.
package compression
