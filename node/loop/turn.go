package loop

const (
	// crowd is the number of waiting clients from which more events are likely to be on their way. With fewer, gathering
	// them would only delay a lone request.
	crowd = 4
	// A turn gathers events for at most gatherRounds, and no longer once it has gatherItems.
	gatherRounds = 8
	gatherItems  = 256
)

// AddWaiting counts the clients that begin or cease to wait for a task.
func (l *Loop) AddWaiting(n int) { l.waiting.Add(int32(n)) }

func (l *Loop) crowded() bool { return l.waiting.Load() >= crowd }

// turn does what is due. See the package comment.
func (l *Loop) turn() {
	l.resumeFibers()
	moreInput := l.fibers.len() > 0 // as on a replica that has no clients, but a busy peer
	items := l.runStage(Step)
	if l.crowded() || moreInput {
		l.gather(items)
	}
	l.flush()
	l.resumeFibers()
	l.runStage(Commit)
	l.flush()
}

// gather takes in what has arrived meanwhile, so that it shares the turn's writes and its sync.
func (l *Loop) gather(items int) {
	for range gatherRounds {
		l.resumeFibers()
		l.poller.Poll()
		l.resumeFibers()
		moreInput := l.fibers.len() > 0
		more := l.runStage(Step)
		items += more
		drained := more == 0 && !moreInput
		if drained || items >= gatherItems {
			return
		}
	}
}

// resumeFibers resumes or hands over the fibers that are in line now.
func (l *Loop) resumeFibers() {
	n := l.fibers.len()
	if n == 0 {
		return
	}
	end := l.now() + l.limits.part
	for range n {
		f := l.fibers.pop()
		switch {
		case f == nil: // a dismissed runner has taken it
			return
		case l.now() > end:
			raise(f.own)
		default:
			f.resume()
		}
	}
}

// runStage runs or hands over the due tasks of a stage. It returns the items that the runner has worked on.
func (l *Loop) runStage(stage Stage) (items int) {
	began := l.now()
	for _, t := range l.tasks[stage] {
		switch {
		case !t.claim(began):
		case t.prefersOwn(), l.now() > began+l.limits.part:
			raise(t.own)
		default:
			items += t.try()
		}
	}
	return items
}
