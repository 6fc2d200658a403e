package gossip

import (
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/quoratedb/quorate/internal/trust"
)

// join retries the --join addresses forever. It skips an address that belongs to a live member, or that
// was joined before while other members are still alive.
func (g *Gossip) join() {
	if len(g.seeds) == 0 {
		close(g.tried)
		return
	}
	wait := g.intervals.joinFirst
	for round := 0; ; round++ {
		tried, failed := g.joinRound()
		if g.ctx.Err() != nil {
			return
		}
		if round == 0 {
			g.rebuild()
			close(g.tried)
		}
		if len(failed) > 0 && g.View().Others() == 0 && wait == g.intervals.joinMax {
			g.log.Warn("cannot reach any other node, still retrying: check --join", "failed", failed, "of", len(g.seeds))
		}
		if !g.wait(jitter(wait)) {
			return
		}
		wait = min(2*wait, g.intervals.joinMax)
		if tried == 0 {
			wait = g.intervals.joinMax
		}
	}
}

// joinRound tries all addresses at once, so that one black hole delays no other.
func (g *Gossip) joinRound() (tried int, failed []string) {
	var wg sync.WaitGroup
	var mu sync.Mutex
	v := g.View()
	for _, s := range g.seeds {
		reached := s.reached && v.Others() > 0
		if reached && (g.table.hasCluster() || len(g.members(v, s)) > 0) {
			continue
		}
		wg.Go(func() {
			done, err := g.joinSeed(s)
			mu.Lock()
			defer mu.Unlock()
			s.reached = done
			if !done {
				tried++
			}
			if err != nil {
				failed = append(failed, s.addr+": "+err.Error())
				g.logJoinError(s.addr, err)
			}
		})
	}
	wg.Wait()
	return tried, failed
}

// logJoinError logs a failed join. Most only mean that the other node has not started yet, but a
// disagreement about trust does not pass by itself. memberlist keeps only the text of an error.
func (g *Gossip) logJoinError(addr string, err error) {
	for _, sign := range []string{trust.ErrPlain.Error(), trust.ErrNoTLS.Error(), "tls: ", "x509: "} {
		if strings.Contains(err.Error(), sign) {
			g.table.log.Warn("trust "+addr, "cannot join the cluster", "address", addr, "error", err)
			return
		}
	}
	g.log.Debug("gossip: join address unreachable, will retry", "address", addr, "error", err)
}

// joinSeed is joinOne for a --join address. It also records what it finds there.
func (g *Gossip) joinSeed(s *seed) (bool, error) {
	addrs, err := resolve(g.ctx, s.addr)
	if err != nil {
		return false, err
	}
	s.mu.Lock()
	s.at = addrs
	s.mu.Unlock()
	done, err := g.joinAt(s.addr, addrs)
	if done {
		g.identify(s)
	}
	return done, err
}

// joinOne tries to join addr. It returns true if a member answered, or if the address belongs to this node
// or a live member.
func (g *Gossip) joinOne(addr string) (bool, error) {
	addrs, err := resolve(g.ctx, addr)
	if err != nil {
		return false, err
	}
	return g.joinAt(addr, addrs)
}

func (g *Gossip) joinAt(addr string, addrs []netip.AddrPort) (bool, error) {
	for _, a := range addrs {
		if _, alive := g.View().aliveAt(a.String()); alive || g.isOwn(a) {
			return true, nil
		}
	}
	err := errors.New("the name resolves to no address")
	for _, a := range addrs {
		if _, err = g.list.Join([]string{a.String()}); err == nil {
			g.log.Debug("gossip: joined", "address", addr)
			return true, nil
		}
	}
	return false, oneLine(err)
}

// oneLine flattens memberlist's multi-line errors for the log.
func oneLine(err error) error { return errors.New(strings.Join(strings.Fields(err.Error()), " ")) }

// rejoin periodically joins one ring member that is not seen alive. memberlist forgets dead members, so
// without this a long network partition would never heal.
func (g *Gossip) rejoin() {
	if g.cfg.Ring == nil {
		return
	}
	// Start soon: a node restarted without --join has no other way to find the cluster.
	for wait := g.intervals.joinFirst; g.wait(jitter(wait)); wait = min(2*wait, g.intervals.rejoinEvery) {
		g.table.notify() // expire members that have been gone for long
		var absent []string
		for _, addr := range g.cfg.Ring() {
			if ap, err := netip.ParseAddrPort(addr); err == nil && g.isOwn(ap) {
				continue
			} else if _, alive := g.View().aliveAt(addr); alive {
				continue
			}
			if _, _, err := net.SplitHostPort(addr); err == nil {
				absent = append(absent, addr)
			}
		}
		if len(absent) == 0 {
			continue
		}
		addr := absent[rand.IntN(len(absent))]
		if _, err := g.joinOne(addr); err != nil {
			g.log.Debug("gossip: ring member unreachable", "address", addr, "error", err)
		}
	}
}

// jitter varies d by up to 20%, so that nodes started together do not stay in lockstep.
func jitter(d time.Duration) time.Duration {
	return d - d/5 + rand.N(2*d/5)
}
