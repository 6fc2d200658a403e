package membership

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/membership/leader"
)

// New returns the Lifecycle for one start of a store. It starts no goroutines.
func New(cfg Config) *Lifecycle {
	l := &Lifecycle{cfg: new(cfg.withDefaults()), wakeups: newWakeups()}
	l.log = newStatusLog(l.cfg.Log, l.cfg.Times.Log)
	l.self = newStart(l.cfg, l.log)
	l.wireRing()
	l.wireStart()
	l.wireLeader()
	l.handlers = map[string]handler{
		methodCluster:  l.admission.onCluster,
		methodPromise:  l.founder.onPromise,
		methodPropose:  l.proposer.onPropose,
		methodRing:     l.fetcher.onRing,
		methodRingPush: l.fetcher.onRingPush,
		methodReports:  l.reporter.onReports,
		methodMove:     l.reporter.onMove,
		methodSurvey:   l.refounder.onSurvey,
		methodFound:    l.refounder.onFound,
	}
	return l
}

// wireRing builds the parts that hold, spread and change the ring.
func (l *Lifecycle) wireRing() {
	l.rings = &ringCopy{cfg: l.cfg, log: l.log, self: l.self, adopted: l.onAdopted}
	l.links = &links{cfg: l.cfg, self: l.self, rings: l.rings}
	l.group = &votingGroup{cfg: l.cfg, self: l.self, rings: l.rings, links: l.links}
	l.fetcher = &fetcher{
		cfg:      l.cfg,
		log:      l.log,
		self:     l.self,
		rings:    l.rings,
		links:    l.links,
		group:    l.group,
		wakeups:  l.wakeups,
		barriers: newBarriers(),
		wanted:   map[hashring.SID]uint64{},
	}
	l.pusher = newPusher(l.cfg, l.log, l.rings, l.links)
	l.proposer = &proposer{
		cfg:     l.cfg,
		log:     l.log,
		self:    l.self,
		rings:   l.rings,
		links:   l.links,
		group:   l.group,
		fetcher: l.fetcher,
		pusher:  l.pusher,
	}
	l.refounder = &refounder{
		cfg:        l.cfg,
		log:        l.log,
		self:       l.self,
		rings:      l.rings,
		links:      l.links,
		group:      l.group,
		callSelf:   l.Control,
		background: &l.background,
	}
}

// wireStart builds the parts that bring a start into the cluster, or keep it out.
func (l *Lifecycle) wireStart() {
	l.copies = &copyCheck{cfg: l.cfg, log: l.log, self: l.self, rings: l.rings, links: l.links, onSole: l.reconnect}
	// At its first start a store cannot have a copy: this process formatted it. For an unfit store,
	// retirement.runsElsewhere does the check.
	l.copies.sole.Store(l.self.boot <= 1 || l.self.unfit() != nil)
	l.founder = &founder{
		cfg:     l.cfg,
		log:     l.log,
		self:    l.self,
		rings:   l.rings,
		links:   l.links,
		group:   l.group,
		wakeups: l.wakeups,
	}
	l.registrar = &registrar{
		cfg:      l.cfg,
		log:      l.log,
		self:     l.self,
		rings:    l.rings,
		links:    l.links,
		fetcher:  l.fetcher,
		proposer: l.proposer,
	}
	l.confirmer = &confirmer{
		cfg:      l.cfg,
		log:      l.log,
		self:     l.self,
		rings:    l.rings,
		links:    l.links,
		group:    l.group,
		fetcher:  l.fetcher,
		copies:   l.copies,
		wakeups:  l.wakeups,
		verdicts: map[hashring.SID]string{},
	}
	l.admission = &admission{
		cfg:    l.cfg,
		self:   l.self,
		rings:  l.rings,
		group:  l.group,
		copies: l.copies,
		seen:   map[hashring.SID]seenProcess{},
	}
	l.retirement = &retirement{
		cfg:      l.cfg,
		log:      l.log,
		self:     l.self,
		rings:    l.rings,
		links:    l.links,
		group:    l.group,
		fetcher:  l.fetcher,
		proposer: l.proposer,
	}
}

// wireLeader builds the Raft leader's part, and the way of reports to it.
func (l *Lifecycle) wireLeader() {
	times := l.cfg.Times
	l.leader = leader.New(leader.Config{
		Self:         l.self.sid,
		Unfit:        l.self.unfit() != nil,
		Cluster:      l.self.cluster,
		Partitions:   l.cfg.Partitions,
		Replicas:     l.cfg.Replicas,
		RequireTrust: l.cfg.RequireTrust,
		Manual:       l.cfg.Manual,
		ReplaceAfter: l.cfg.ReplaceAfter,
		Times: leader.Times{
			Poll:          times.Poll,
			Quiet:         times.Quiet,
			QuietMax:      times.QuietMax,
			VoterPatience: times.VoterPatience,
			Reconcile:     times.Reconcile,
			FailoverRetry: times.Report,
			Disk:          times.Disk,
			Silence:       times.Silence,
		},
		View:            l.links.view,
		PeerAddr:        l.links.peerAddr,
		Reaches:         l.cfg.Reaches,
		Room:            l.cfg.Room,
		ClusterMS:       l.cfg.ClusterMS,
		Ensure:          l.proposer.ensure,
		CommitAsLeader:  l.proposer.commitAsLeader,
		NewController:   l.cfg.newController,
		OnStrongChanges: l.cfg.OnStrongChanges,
		Log:             l.cfg.Log,
		Status:          l.log.status,
	})
	l.reporter = &reporter{
		cfg:        l.cfg,
		log:        l.log,
		self:       l.self,
		rings:      l.rings,
		links:      l.links,
		group:      l.group,
		controller: l.leader,
		queue:      newReportQueue(),
	}
}
