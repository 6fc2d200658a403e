package live

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/sim/check"
)

// finalState is the state of the keys after the cluster has healed and settled.
type finalState struct {
	keys     []check.KeyRef
	values   map[check.KeyRef][]string            // as read from all owners
	replicas map[check.KeyRef]map[string][]string // by node: the version each owner holds
	took     time.Duration
}

func compareRef(a, b check.KeyRef) int {
	if c := strings.Compare(a.Bucket, b.Bucket); c != 0 {
		return c
	}
	return strings.Compare(a.Key, b.Key)
}

const (
	finishers   = 4                // keys at a time
	hintTimeout = 45 * time.Second // hints are sent again every few seconds
)

// finish heals all faults, waits until the nodes are ready and their hints delivered, and reads every key
// twice from all owners. It then retries keys whose owners differ, until settleTimeout.
func (r *run) finish(ctx context.Context) *finalState {
	began := time.Now()
	r.logf("healing everything")
	if r.cluster != nil {
		if err := r.cluster.heal(); err != nil {
			r.stuck = append(r.stuck, "healing: "+err.Error())
		}
		if err := r.members.wait(); err != nil {
			r.stuck = append(r.stuck, "membership: "+err.Error())
		}
		r.servers = slices.DeleteFunc(r.servers, func(s server) bool { return s.process.leaving.Load() })
	}
	if err := r.ready(ctx); err != nil {
		r.stuck = append(r.stuck, err.Error())
	}
	r.drain(ctx)
	st := &finalState{keys: r.history.keys(), values: map[check.KeyRef][]string{}, replicas: map[check.KeyRef]map[string][]string{}}
	r.logf("reading %d keys twice from all owners", len(st.keys))
	deadline := time.Now().Add(settleTimeout)
	open := st.keys
	for round := 1; len(open) > 0; round++ {
		differ := r.readAll(ctx, st, open, round)
		if round >= 2 {
			open = differ
		}
		if len(open) > 0 && (time.Now().After(deadline) || !sleep(ctx, poll)) {
			stuck := fmt.Sprintf("%d keys are unreadable or differ between owners %v after healing, such as %v, held as %v",
				len(open), settleTimeout, open[0], st.replicas[open[0]])
			r.logf("%s", stuck)
			r.stuck = append(r.stuck, stuck)
			break
		}
	}
	st.took = time.Since(began)
	return st
}

// drain waits until all hints are delivered. A timeout is not a violation, but the final reads must then
// succeed without the hints.
func (r *run) drain(ctx context.Context) {
	var pending int64
	for deadline := time.Now().Add(hintTimeout); time.Now().Before(deadline) && sleep(ctx, poll); {
		a := send(ctx, r.http, r.servers[0], &request{method: http.MethodGet, path: "/v1/cluster", timeout: 2 * time.Second})
		var d struct {
			Hints struct {
				Pending int64 `json:"pending"`
			} `json:"hints"`
		}
		if a.outcome == check.OK && json.Unmarshal(a.body, &d) == nil {
			pending = d.Hints.Pending
			if pending == 0 {
				return
			}
		}
	}
	r.logf("%d hints are still pending after %v", pending, hintTimeout)
}

// readAll reads and inspects keys concurrently and returns those that have not settled.
func (r *run) readAll(ctx context.Context, st *finalState, keys []check.KeyRef, round int) (differ []check.KeyRef) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	next := make(chan check.KeyRef)
	for i := range finishers {
		rng := rand.New(rand.NewPCG(r.o.Seed, 1000+uint64(round*finishers+i)))
		wg.Go(func() {
			for k := range next {
				values, ok := r.readFinal(ctx, k, rng)
				held, same := r.inspect(ctx, k, rng)
				mu.Lock()
				if ok {
					st.values[k] = values
				}
				if held != nil {
					st.replicas[k] = held
				}
				if !ok || !same {
					differ = append(differ, k)
				}
				mu.Unlock()
			}
		})
	}
	for _, k := range keys {
		if ctx.Err() == nil {
			next <- k
		}
	}
	close(next)
	wg.Wait()
	slices.SortFunc(differ, compareRef)
	return differ
}

// readFinal reads a key from all owners and adds the read to the history.
func (r *run) readFinal(ctx context.Context, k check.KeyRef, rng *rand.Rand) ([]string, bool) {
	s := r.servers[rng.IntN(len(r.servers))]
	op := check.Op{Kind: check.Read, Bucket: k.Bucket, Key: k.Key, Level: check.All, Node: s.name, Call: r.now()}
	q := request{
		method:  http.MethodGet,
		path:    keyPath(k),
		timeout: 4 * time.Second,
		query:   url.Values{"consistency": {"all"}, "sloppy": {"false"}},
	}
	strong := r.mode(k.Bucket) == strongMode
	if strong {
		op.Level, q.query = check.Strict, levelQuery(rng.IntN(len(strongLevels)-1), rng)
	}
	if r.is(k.Bucket, counting) {
		op.Kind, q.path = check.Total, counterPath(k)
	}
	a := send(ctx, r.http, s, &q)
	op.Return, op.Outcome = r.now(), a.outcome
	if op.Kind == check.Total {
		op.Count, op.Version = a.count, a.version()
	} else {
		op.Read = r.names(k, s, a.values)
	}
	if strong {
		op.Version = a.version()
	}
	r.history.addRead(op, a.how)
	return op.Read, a.outcome == check.OK
}

// inspect returns the version that each owner holds, and whether all owners answered and agree.
func (r *run) inspect(ctx context.Context, k check.KeyRef, rng *rand.Rand) (held map[string][]string, same bool) {
	s := r.servers[rng.IntN(len(r.servers))]
	a := send(ctx, r.http, s, &request{
		method:  http.MethodGet,
		path:    "/v1/inspect/" + k.Bucket + "/" + url.PathEscape(k.Key),
		timeout: 4 * time.Second,
	})
	var inspection protocol.Inspection
	if a.outcome != check.OK || json.Unmarshal(a.body, &inspection) != nil {
		return nil, false
	}
	return versionsHeld(inspection.Replicas, r.mode(k.Bucket))
}

// versionsHeld returns the version of each owner that has answered, and whether all have and agree.
//
// Each member of a strong partition drops a tombstone when it cuts its own log, and a snapshot has none. So a member without
// the key is left out if another has a tombstone. One that has stopped applying its log then shows only in the live keys.
func versionsHeld(replicas []protocol.InspectedReplica, m mode) (held map[string][]string, same bool) {
	owners := slices.DeleteFunc(slices.Clone(replicas), func(r protocol.InspectedReplica) bool { return r.Role != "owner" })
	deleted := slices.ContainsFunc(owners, func(r protocol.InspectedReplica) bool { return r.State == "tombstone" })
	if deleted && m == strongMode {
		owners = slices.DeleteFunc(owners, func(r protocol.InspectedReplica) bool { return r.State == "absent" })
	}
	held = map[string][]string{}
	versions := map[string]bool{}
	for _, owner := range owners {
		if owner.State == "present" || owner.State == "tombstone" || owner.State == "absent" {
			version := cmp.Or(owner.ETag, owner.State)
			held[owner.Node] = []string{version}
			versions[version] = true
		}
	}
	return held, len(held) == len(owners) && len(versions) == 1
}
