// Package validate holds the rules for what a client may ask. Every port applies these and no others.
//
// A request for one key is validated in place, in three steps: [Request] needs nothing else, [ForBucket] needs the
// bucket, and [Value] the body of a put. Each turns what the client said into the parsed forms that a shard reads.
// The other functions check single parameters, for requests with several keys.
//
// A parameter that does not apply is refused, never ignored, so that a mistake cannot weaken a read or a write.
package validate
