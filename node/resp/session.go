package resp

import (
	"bytes"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// maxName limits a connection's name, in bytes.
const maxName = 256

// HELLO [2 | 3 [AUTH user secret] [SETNAME name]]
func hello(c *call, args [][]byte) *failure {
	options, f := c.parseHello(args)
	if f != nil {
		return f
	}
	if options.secret != nil {
		f = c.login(string(options.secret))
	} else {
		f = c.admit()
	}
	if f != nil {
		return f
	}
	c.out.version = options.version
	c.name = options.name
	c.greet()
	return nil
}

// helloOptions are the options of HELLO. Those that are not given are as the connection has them.
type helloOptions struct {
	version int
	name    string
	secret  []byte // nil without AUTH
}

func (c *conn) parseHello(args [][]byte) (helloOptions, *failure) {
	o := helloOptions{version: c.out.version, name: c.name}
	if len(args) == 0 {
		return o, nil
	}
	version, _ := integer(args[0])
	if version != 2 && version != 3 {
		return o, &failure{"NOPROTO", "unsupported protocol version", protocol.NotSupported}
	}
	o.version = int(version)

	for args = args[1:]; len(args) > 0; {
		word := keyword(args[0])
		switch {
		case word == "auth" && len(args) > 2:
			o.secret = args[2]
			args = args[3:]
		case word == "setname" && len(args) > 1:
			if f := checkName(args[1]); f != nil {
				return o, f
			}
			o.name = string(args[1])
			args = args[2:]
		default:
			return o, badSyntax
		}
	}
	return o, nil
}

// greet prints the seven fields of Redis' reply to HELLO, in its order. Some clients need them all.
func (c *conn) greet() {
	out := &c.out
	out.pairs(7)
	for _, s := range []string{"server", "quorate", "version", redisVersion, "proto"} {
		out.text(s)
	}
	out.integer(int64(out.version))
	out.text("id")
	out.integer(int64(c.client.ID()))
	for _, s := range []string{"mode", "standalone", "role", "master", "modules"} {
		out.text(s)
	}
	out.array(0)
}

// AUTH [user] secret. The secret alone identifies a token.
func auth(c *call, args [][]byte) *failure {
	if len(args) > 2 {
		return badSyntax
	}
	f := c.login(string(args[len(args)-1]))
	if f != nil {
		return f
	}
	c.out.ok()
	return nil
}

// QUIT
func quit(c *call, _ [][]byte) *failure {
	c.quit = true
	c.out.ok()
	return nil
}

// SELECT number
func selectDB(c *call, args [][]byte) *failure {
	db, ok := integer(args[0])
	switch {
	case !ok:
		return notInteger
	case db < 0 || db >= int64(len(c.s.Databases)):
		return invalid("DB index is out of range: --redis-databases lists the bucket of each database")
	}
	// Some clients carry on after an error, in the wrong database. So a node that is starting accepts the
	// number; every command checks the bucket again.
	if _, f := c.database(int(db)); f != nil && f.word != wordUnavailable {
		return f
	}
	c.db = int(db)
	c.out.ok()
	return nil
}

// PING [message]. Load balancers and connection pools take the reply for health, so it fails where the selected
// database can serve no key.
func ping(c *call, args [][]byte) *failure {
	if len(args) > 1 {
		return badArity("ping")
	}
	if why := c.cannotServe(); why != "" {
		return notApplied(render.Refuse(protocol.QuorumUnavailable, why))
	}
	if len(args) == 1 {
		return echo(c, args)
	}
	c.out.status("PONG")
	return nil
}

// cannotServe returns why the selected database is unusable at this node, or "". An eventual bucket may work
// without a majority. A missing bucket is missing at every node, so it is no reason to avoid this one.
func (c *call) cannotServe() string {
	ring := c.s.Gate.Ring()
	if ring != nil && ring.HasRing() {
		bucket, exists := ring.Bucket(c.s.Databases[c.db])
		if !exists || bucket.Mode != hashring.Strong {
			return ""
		}
	}
	return c.s.Backend.NoQuorum()
}

// ECHO message
func echo(c *call, args [][]byte) *failure {
	c.out.bulk(args[0])
	return nil
}

// CLIENT ID | GETNAME | SETNAME name. Everything else must be an error: after an OK to CLIENT TRACKING, a client
// would serve old values from its cache.
func client(c *call, args [][]byte) *failure {
	switch word := keyword(args[0]); {
	case word == "id" && len(args) == 1:
		c.out.integer(int64(c.client.ID()))
	case word == "getname" && len(args) == 1:
		c.out.value(&value{found: c.name != "", data: []byte(c.name)})
	case word == "setname" && len(args) == 2:
		if f := checkName(args[1]); f != nil {
			return f
		}
		c.name = string(args[1])
		c.out.ok()
	default:
		return badSubcommand(word, "CLIENT ID, GETNAME and SETNAME")
	}
	return nil
}

func checkName(name []byte) *failure {
	if len(name) > maxName || bytes.ContainsFunc(name, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return invalid("a client's name is at most 256 printable ASCII characters, without spaces")
	}
	return nil
}

func badSubcommand(word, served string) *failure {
	return unsupported("unknown subcommand or wrong number of arguments for '" + word + "'; only " + served + " can be used")
}
