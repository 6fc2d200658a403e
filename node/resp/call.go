package resp

import (
	"cmp"
	"context"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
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
	cmd      *command
	began    time.Time
	ctx      context.Context
	deadline time.Time        // of its requests
	bucket   *hashring.Bucket // of the selected database, if the command uses it
}

// execute answers one command. refused is the parser's verdict.
func (c *conn) execute(args [][]byte, refused *failure) {
	x := &call{conn: c, cmd: unknown}
	name := ""
	if refused == nil {
		name = keyword(args[0])
		x.cmd = cmp.Or(byName[name], unknown)
	}
	// Earlier replies must not wait for a shard, and a command whose reply cannot be sent should not begin.
	if x.cmd.op != OpOther && (c.out.Flush() != nil || !c.mem.work()) {
		c.quit = true
		return
	}
	x.began, x.deadline = time.Now(), c.since.Add(answerWithin-answerMargin)
	var cancel context.CancelFunc
	x.ctx, cancel = context.WithDeadline(c.s.ctx, c.since.Add(answerWithin))
	defer cancel()
	f := refused
	if f == nil {
		f = x.run(name, args)
	}
	now := time.Now()
	served := Served{Command: x.cmd.name, Op: x.cmd.op, Took: now.Sub(x.began)}
	if x.bucket != nil {
		served.Mode = x.bucket.Mode
	}
	if f != nil {
		served.Code = f.code
		c.out.failure(f)
	} else if x.bucket != nil {
		c.since = now
	}
	c.s.Observe(served)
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
	case cmd.op == OpOther:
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
	if f = c.checkKeys(keys); f != nil {
		return f
	}
	if c.bucket, f = c.database(c.db); f != nil {
		return f
	}
	if c.cmd.strong && !c.strong() {
		return c.needsStrong(c.cmd.name)
	}
	c.charge(max(0, len(keys)-1))
	slots := int64(max(1, min(len(keys), c.width())))
	defer c.s.inFlight.Add(-slots)
	if c.s.inFlight.Add(slots) > int64(c.s.MaxInFlight) {
		return overloaded("the limit of concurrent requests has been reached")
	}
	return c.cmd.run(c, args[1:])
}

func (c *call) checkKeys(keys [][]byte) (f *failure) {
	if len(keys) > maxKeys {
		return tooManyKeys
	}
	for _, key := range keys {
		f = fromFault(render.CheckKey(key), false)
		if f == nil && c.cmd.verbs&read != 0 {
			f = c.permit(step.Request{Op: protocol.OpGet, Key: key})
		}
		if f == nil && c.cmd.verbs&write != 0 {
			f = c.permit(step.Request{Op: protocol.OpPut, Key: key})
		}
		if f != nil {
			return f
		}
	}
	return nil
}

// database returns the bucket of a database, if Redis commands can express its values.
func (c *call) database(db int) (*hashring.Bucket, *failure) {
	name := c.s.Databases[db]
	if f := c.permitSome(name); f != nil {
		return nil, f
	}
	b, retry, f := render.Bucket(c.s.Backend.Ring(), name)
	patience := c.s.RoundTrip().Stretch(refreshFor, 8) // a new connection, and the Raft leader's barrier
	if retry && c.left() > patience {
		_, _, _ = c.s.refresh.Do("", func() (any, error) {
			ctx, cancel := context.WithTimeout(c.s.ctx, patience)
			defer cancel()
			c.s.Backend.RefreshRing(ctx)
			return nil, nil
		})
		b, _, f = render.Bucket(c.s.Backend.Ring(), name)
	}
	switch {
	case f != nil && f.Code == protocol.BucketNotFound:
		f.Detail += "; create it with: quorate bucket create " + name + " --mode strong"
	case f == nil && b.Mode == hashring.Eventual && b.Conflict != hashring.LWW:
		f = render.Refuse(protocol.NotSupported, "bucket "+name+" keeps concurrent values as siblings, which GET cannot return; a database must be a strong or a last-write-wins bucket")
	}
	if f != nil {
		return nil, fromFault(f, false)
	}
	return b, nil
}

func (c *call) strong() bool { return c.bucket.Mode == hashring.Strong }

// left returns the time that remains for requests.
func (c *call) left() time.Duration { return time.Until(c.deadline) }

func (c *call) needsStrong(what string) *failure {
	return fromFault(render.Refuse(protocol.ConditionalNeedsStrong, what+" needs a strong bucket, and "+c.bucket.Name+" is last-write-wins"), false)
}
