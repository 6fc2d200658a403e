package resp

import (
	"bytes"
	"crypto/tls"
	"log/slog"
	"strings"
	"testing"
	_ "testing/synctest" // sleeps are virtual
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/access"
	"github.com/quoratedb/quorate/internal/testing/resptest"
	"github.com/quoratedb/quorate/internal/testing/trusttest"
	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/step"
)

// guarded is a rig with tokens whose secrets are their names.
type guarded struct {
	*rig
	ca    trusttest.CA
	audit bytes.Buffer
}

func inGuardedRig(t *testing.T, f func(*guarded)) {
	token := func(name string, verbs access.Verb, prefix string, limits access.Limits) access.Token {
		return access.Token{
			Name:   name,
			Hash:   access.HashOf(name),
			Rules:  access.Rules{{Verbs: verbs, Bucket: "s", Prefix: prefix}},
			Limits: limits,
		}
	}
	g := &guarded{}
	inRig(t, func(r *rig, _ *Config, cfg *gate.Config) {
		g.rig, g.ca = r, trusttest.New(r.t)
		r.setRing(&hashring.State{Tokens: []access.Token{
			token("app", read|write|access.List, "app:", access.Limits{}),
			token("reader", read, "", access.Limits{}),
			token("writer", write, "", access.Limits{}),
			token("few", read, "", access.Limits{Requests: 2, Connections: 1}),
			token("thin", read|write, "", access.Limits{Bytes: 1000}),
		}})
		cfg.Trust = g.ca.Node("n1")
		cfg.Required = func() bool { return true }
		cfg.Log = slog.New(slog.NewTextHandler(&g.audit, nil))
	}, func(*rig) { f(g) })
}

func (g *guarded) secure() *resptest.Client {
	return resptest.New(tls.Client(g.pipe(), &tls.Config{InsecureSkipVerify: true}))
}

// Every command in the table needs credentials, and the verbs that its effect calls for.
func TestEveryCommandIsGuarded(t *testing.T) {
	const reads, writes, both = "get mget exists strlen type ttl pttl", "set setex psetex mset del unlink setnx expire " +
		"pexpire expireat pexpireat persist",
		"append getset getdel delex incr incrby decr decrby getex scan dbsize"
	in := func(list, name string) bool { return strings.Contains(" "+list+" ", " "+name+" ") }
	inGuardedRig(t, func(g *guarded) {
		stranger := g.secure()
		reader := g.secure()
		writer := g.secure()
		g.play(reader, "AUTH reader => +OK")
		g.play(writer, "AUTH default writer => +OK")
		for _, cmd := range commands {
			line := cmd.name + strings.Repeat(" 0", max(cmd.arity, -cmd.arity)-1)
			if !in("auth quit", cmd.name) {
				g.play(stranger, line+" => -NOAUTH ...")
			}
			if cmd.op == opOther {
				continue
			}
			if !in(reads+" "+writes+" "+both, cmd.name) {
				t.Errorf("%s is not listed in this test", cmd.name)
			}
			for c, allowed := range map[*resptest.Client]string{reader: reads, writer: writes} {
				g.tell(nil)
				if got := c.Ask(line); strings.HasPrefix(got, "-NOPERM ") == in(allowed, cmd.name) ||
					!in(allowed, cmd.name) && g.requests() != 0 {
					t.Errorf("%s, where %s are allowed: %s, after %d requests", line, allowed, got, g.requests())
				}
			}
		}
		g.play(writer, "SET k v GET => -NOPERM ...\nSET k v IFEQ guess => -NOPERM ...\nEXPIRE k 100 GT => -NOPERM ...")
	})
}

// Such a command reads the key, but shows nothing of its value.
func TestWritesThatReadFirstNeedNoRightToRead(t *testing.T) {
	inGuardedRig(t, func(g *guarded) {
		g.play(g.secure(), "AUTH writer => +OK\nPERSIST k => :0")
	})
}

func TestTokens(t *testing.T) {
	inGuardedRig(t, func(g *guarded) {
		c := g.secure()
		g.play(g.dial(), "AUTH app => -WRONGPASS unauthenticated: a token was sent without TLS...")
		g.play(c, `
			HELLO 3 AUTH default wrong => -WRONGPASS ...
			ECHO `+strings.Repeat("v", maxLogin)+` => -ERR value_too_large...
			HELLO 3 AUTH default app => {"server"...
			MSET app:1 v hidden v => -NOPERM ...
			SCAN 0 => -NOPERM ...
			SELECT 1 => -NOPERM ...`)
		if g.requests() != 0 {
			t.Errorf("%d requests have reached a shard, want none", g.requests())
		}
		g.play(c, "SET app:1 v => +OK\nSCAN 0 MATCH app:* => [\"0\" []]")
		g.play(g.secure(), "AUTH few => +OK\nMGET a b c d => [...\nGET a => -UNAVAILABLE rate_limited...")
		g.play(g.secure(), "AUTH few => -UNAVAILABLE rate_limited: the token has reached its limit of connections...")
		g.play(g.secure(), "AUTH thin => +OK\nSET a "+strings.Repeat("v", 3000)+" => -UNAVAILABLE rate_limited...")
		g.play(resptest.New(tls.Client(g.pipe(), g.ca.Strangers("root")["an admin's certificate"])), "SELECT 1 => +OK")

		g.setRing(&hashring.State{})
		g.play(c, "GET app:1 => -NOAUTH unauthenticated: the token is unknown or has been revoked")
		g.open(6, "before the strangers' time is up")
		if log := g.audit.String(); !strings.Contains(log, `what="redis mset" bucket=s result=permission_denied`) ||
			strings.Contains(log, "hidden") || strings.Contains(log, "wrong") {
			t.Errorf("the audit log:\n%s", log)
		}
		time.Sleep(2 * loginTimeout)
		g.open(3, "afterwards")
	})
}

func TestOldConnectionsEndBetweenCommands(t *testing.T) {
	inGuardedRig(t, func(g *guarded) {
		g.tell(func(*step.Request) *step.Reply { time.Sleep(2 * time.Second); return holds("v") })
		c := g.secure()
		g.play(c, "AUTH writer => +OK")
		time.Sleep(gate.SpentAfter - time.Second)
		g.play(c, "SET k v => +OK\nSET k v => closed")
		if g.requests() != 1 {
			t.Errorf("%d requests have reached a shard, want only the first", g.requests())
		}
	})
}

func TestStrangersDisplaceOnlyEachOther(t *testing.T) {
	inGuardedRig(t, func(g *guarded) {
		c := g.secure()
		g.play(c, "AUTH reader => +OK")
		time.Sleep(time.Minute)
		for i := range 20 {
			g.pipe()
			g.open(min(i+2, g.MaxConns), "as strangers come")
		}
		g.play(c, "PING => +PONG")
		g.play(g.secure(), "AUTH reader => +OK")
	})
}
