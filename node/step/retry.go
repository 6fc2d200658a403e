package step

import (
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/quorum/version"
)

// earlierAttempt returns the dot of an earlier attempt of r, if local or the read of a delete shows one.
func (r *Request) EarlierAttempt(local *version.Object) (d version.Dot, found bool) {
	if r.Restore != nil || plant.Is(plant.ResentMintedAgain) {
		return version.Dot{}, false
	}
	d, found = local.Attempt(r.ID)
	if !found {
		return r.Earlier.Attempt(r.ID)
	}
	return d, true
}
