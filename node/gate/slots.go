package gate

import (
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// adminSlots is how many slots administration may use beyond the limit. An operator needs a node most when
// applications are overloading it.
const adminSlots = 64

const noSlot = "the limit of concurrent requests has been reached"

// Enter takes an in-flight slot, or refuses the request as overloaded. It does nothing if the visit has one.
func (v *Visit) Enter() *render.Fault { return v.enter(v.port.gate.cfg.MaxInFlight) }

// EnterAdmin is Enter for administration, which may exceed the limit by a few slots.
func (v *Visit) EnterAdmin() *render.Fault { return v.enter(v.port.gate.cfg.MaxInFlight + adminSlots) }

func (v *Visit) enter(limit int) *render.Fault {
	if v.slots == 0 && v.take(1, int64(limit)) == 0 {
		return v.port.Shed(noSlot)
	}
	return nil
}

// Widen takes more slots for a request that has entered and would serve up to want keys at a time. It returns how
// many keys the request may serve at a time, which is at least one.
//
// A wide request is never refused for its width; it only runs narrower. It leaves the last quarter of the slots
// alone, so that a few batches cannot shut out all other requests.
func (v *Visit) Widen(want int) int {
	limit := int64(v.port.gate.cfg.MaxInFlight)
	v.take(int64(want)-v.slots, limit-limit/4)
	return max(1, min(want, int(v.slots)))
}

// take takes as many of want slots as keep the total within limit, and returns their number.
func (v *Visit) take(want, limit int64) int64 {
	total := &v.port.gate.inFlight
	for {
		taken := total.Load()
		granted := min(want, limit-taken)
		if granted <= 0 {
			return 0
		}
		if total.CompareAndSwap(taken, taken+granted) {
			v.port.inFlight.Add(granted)
			v.slots += granted
			return granted
		}
	}
}

// Leave frees the visit's slots, if it has any. A port must call it before it waits for the client in any way. The
// visit may enter again afterwards.
func (v *Visit) Leave() {
	if v.slots == 0 {
		return
	}
	v.port.inFlight.Add(-v.slots)
	v.port.gate.inFlight.Add(-v.slots)
	v.slots = 0
}

// CheckRoom refuses a request if no slot is free now, and takes none. It spares reading a body in vain.
func (p *Port) CheckRoom() *render.Fault {
	if p.gate.inFlight.Load() >= int64(p.gate.cfg.MaxInFlight) {
		return p.Shed(noSlot)
	}
	return nil
}

// CheckQueue refuses a request whose shard has been falling behind. The shard would refuse it too, but only after
// its body has been read.
func (v *Visit) CheckQueue(req *step.Request) *render.Fault {
	if !v.port.gate.cfg.Backend.Admit(req) {
		return v.port.Shed("requests are queueing too long for this shard")
	}
	return nil
}

// Shed counts a request that is refused because the node is overloaded, and returns its fault.
func (p *Port) Shed(detail string) *render.Fault {
	p.shed.Add(1)
	return render.Refuse(protocol.Overloaded, detail)
}
