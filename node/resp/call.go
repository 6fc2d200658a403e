package resp

import (
	"cmp"
	"context"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/access"
	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

const (
	// answerWithin is the time that a command may take. After 5 s, redis-py and go-redis send it again.
	answerWithin = 3900 * time.Millisecond
	// answerMargin is how much earlier its requests end, so that a shard can still tell their fate.
	answerMargin = 300 * time.Millisecond
	// refreshFor limits the search for a bucket that this node does not know.
	refreshFor = time.Second
)

// call is one command in progress.
type call struct {
	*conn
	began    time.Time
	ctx      context.Context
	deadline time.Time        // of its requests
	bucket   *hashring.Bucket // of the selected database, if the command uses it
}

// execute answers one command. refused is the parser's verdict.
func (c *conn) execute(args [][]byte, refused *failure) {
	name := ""
	if refused == nil {
		name = keyword(args[0])
	}
	c.cmd = cmp.Or(byName[name], unknown)
	// Earlier replies must not wait for a shard, and a command whose reply cannot be sent should not begin.
	if c.cmd.op != opOther && (c.out.Flush() != nil || !c.mem.work()) {
		c.quit = true
		return
	}

	ctx, cancel := context.WithDeadline(c.s.Gate.Context(), c.since.Add(answerWithin))
	defer cancel()
	current := &call{
		conn:     c,
		began:    time.Now(),
		ctx:      ctx,
		deadline: c.since.Add(answerWithin - answerMargin),
	}
	f := refused
	if f == nil {
		f = current.run(name, args)
	}
	c.visit.Leave()
	current.finish(f)
}

// finish prints the command's error, if it has one, and counts the command.
func (c *call) finish(f *failure) {
	now := time.Now()
	served := gate.Served{Op: c.cmd.number, Took: now.Sub(c.began)}
	if c.bucket != nil {
		served.Mode = c.bucket.Mode
	}
	if f != nil {
		served.Code = f.code
		c.out.failure(f)
	} else if c.bucket != nil {
		c.since = now
	}
	c.s.port.Observe(served)
}

// run checks a command and carries it out.
func (c *call) run(name string, args [][]byte) *failure {
	cmd := c.cmd
	if f := c.refuseTransaction(name); f != nil {
		return f
	}
	if !cmd.open {
		if f := c.admit(); f != nil {
			return f
		}
	}
	switch {
	case cmd == unknown && reasons[name] != "":
		return unsupported(reasons[name])
	case cmd == unknown:
		return unsupported("unknown command '" + name + "'")
	case cmd.arity > 0 && len(args) != cmd.arity, len(args) < -cmd.arity, cmd.keys == keyPairs && len(args)%2 == 0:
		return badArity(name)
	case cmd.op == opOther:
		return cmd.run(c, args[1:])
	}
	return c.runInBucket(args)
}

// refuseTransaction refuses everything from MULTI to EXEC. Clients send a transaction without waiting for
// replies, so its commands would otherwise take effect one by one while the client reports that it failed.
func (c *conn) refuseTransaction(name string) *failure {
	switch {
	case name == "multi":
		c.inMulti = true
		return unsupported(reasons[name])
	case !c.inMulti || name == "quit":
		return nil
	case name == "exec" || name == "discard":
		c.inMulti = false
		return &failure{"EXECABORT", "Transaction discarded because " + noTransactions, protocol.NotSupported}
	}
	return unsupported("the command belongs to a refused transaction; send DISCARD to end it")
}

// runInBucket carries out a command for the selected database. All its keys are checked before any is touched.
func (c *call) runInBucket(args [][]byte) (f *failure) {
	keys := c.cmd.keys.of(args)
	if f := c.checkKeys(keys); f != nil {
		return f
	}
	c.bucket, f = c.database(c.db)
	if f != nil {
		return f
	}
	if c.cmd.strong && !c.strong() {
		return c.needsStrong(c.cmd.name)
	}
	c.visit.Charge(max(0, len(keys)-1), 0)
	if fault := c.visit.Enter(); fault != nil {
		return notApplied(fault)
	}
	return c.cmd.run(c, args[1:])
}

func (c *call) checkKeys(keys [][]byte) *failure {
	if len(keys) > maxKeys {
		return tooManyKeys
	}
	for _, key := range keys {
		if c.cmd.verbs&read != 0 {
			if f := c.check(protocol.OpGet, key); f != nil {
				return f
			}
		}
		if c.cmd.verbs&write != 0 {
			if f := c.check(protocol.OpPut, key); f != nil {
				return f
			}
		}
	}
	return nil
}

// database returns the bucket of a database, if Redis commands can express its values.
func (c *call) database(db int) (*hashring.Bucket, *failure) {
	name := c.s.Databases[db]
	if fault := c.visit.PermitBucket(read|write|access.List, name); fault != nil {
		return nil, notApplied(fault)
	}
	bucket, fault := c.findBucket(name)
	if fault != nil {
		if fault.Code == protocol.BucketNotFound {
			fault.Detail += "; create it with: quorate bucket create " + name + " --mode strong"
		}
		return nil, notApplied(fault)
	}
	if bucket.Mode != hashring.Strong && bucket.Conflict != hashring.LWW {
		detail := "bucket " + name + " keeps concurrent values as siblings, which GET cannot return; " +
			"a database must be a strong or a last-write-wins bucket"
		return nil, notApplied(render.Refuse(protocol.NotSupported, detail))
	}
	return bucket, nil
}

// findBucket lets the node catch up with the ring only for as long as the command can spare.
func (c *call) findBucket(name string) (*hashring.Bucket, *render.Fault) {
	bucket, fault := gate.FindBucket(c.s.Gate.Ring(), name)
	if fault == nil {
		return bucket, nil
	}
	patience := c.s.RoundTrip().Stretch(refreshFor, 8) // a new connection, and the Raft leader's barrier
	if c.left() <= patience {
		return nil, fault
	}
	ctx, cancel := context.WithTimeout(c.ctx, patience)
	defer cancel()
	bucket, _, fault = c.visit.Bucket(ctx, name, 0)
	return bucket, fault
}

func (c *call) strong() bool { return c.bucket.Mode == hashring.Strong }

// left returns the time that remains for requests.
func (c *call) left() time.Duration { return time.Until(c.deadline) }

func (c *call) needsStrong(what string) *failure {
	return notApplied(render.Refuse(protocol.ConditionalNeedsStrong,
		what+" needs a strong bucket, and "+c.bucket.Name+" is last-write-wins"))
}
