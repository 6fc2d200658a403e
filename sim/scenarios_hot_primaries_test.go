package sim

import (
	"fmt"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
)

// hotPrimaries cover the placement of hot partitions.
var hotPrimaries = []scenario{
	{name: "two hot partitions of one primary", about: "one moves to another member under writes, and then both stay",
		draw: func(d *Draw) { strongly(d); d.Partitions, d.HotRate = 10, 1 }, steps: func(s *script) {
			keys, parts := s.keysOfOnePrimary()
			placed := func() (primaries [2]hashring.SID, epochs uint64) {
				for i, p := range parts {
					part := &s.w.auth.state.Partitions[p]
					primaries[i], epochs = part.Primary, epochs+part.Strong.Epoch
				}
				return primaries, epochs
			}
			writes := 0
			load := func(d time.Duration) {
				for end := s.w.now + d; s.w.now < end; s.run(400 * time.Millisecond) {
					for _, key := range keys {
						writes++
						s.made(s.a, fmt.Sprint("v", writes), onKey(key), keyed(s.key()))
						s.ask(s.b, protocol.OpGet, strongBucket, "", onKey(key))
					}
				}
			}
			s.run(20 * time.Second) // most of the quiet period
			load(20 * time.Second)
			primaries, epochs := placed()
			if primaries[0] == primaries[1] {
				s.fail("one node still leads both")
			}
			load(35 * time.Second)
			if _, now := placed(); now != epochs {
				s.fail("they keep moving")
			}
		}},
}

// keysOfOnePrimary returns keys in two partitions that have the same primary.
func (s *script) keysOfOnePrimary() (keys [2]string, parts [2]uint32) {
	ring, first := s.w.auth.ringAt(s.w.auth.state.Version), map[hashring.SID]string{}
	partition := func(key string) uint32 { return ring.PartitionOf(protocol.Hash(strongBucket, []byte(key))) }
	for i := 0; ; i++ {
		key := fmt.Sprint("k", i)
		primary := ring.StrongPrimary(partition(key))
		if other, ok := first[primary]; ok && partition(other) != partition(key) {
			return [2]string{other, key}, [2]uint32{partition(other), partition(key)}
		}
		first[primary] = key
	}
}
