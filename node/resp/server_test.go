package resp

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/internal/testing/resptest"
	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

func TestWhatCannotBeKeptIsRefused(t *testing.T) {
	inRig(t, nil, func(r *rig) {
		r.play(r.dial(), `
			MULTI => -ERR transactions are not supported...
			SET a 1 => -ERR the command belongs to a refused transaction...
			EXEC => -EXECABORT ...
			PING => +PONG
			EVAL return 0 => -ERR scripts are not supported...
			SUBSCRIBE news => -ERR publish and subscribe...
			CLUSTER SLOTS => -ERR This instance has cluster support disabled...
			CLIENT TRACKING ON => -ERR unknown subcommand...
			CONFIG SET save "" => -ERR unknown subcommand...
			AUTH secret => -ERR AUTH called without any password configured...
			HELLO 4 => -NOPROTO ...
			GET "" => -ERR invalid_argument: the key is empty...
			MSET a 1 `+strings.Repeat("k", 1025)+` 2 => -ERR key_too_long...
			MSET a 1 b `+strings.Repeat("v", 1<<20+1)+` => -ERR value_too_large...
			DEL`+strings.Repeat(" k", 1001)+` => -ERR too many arguments...
			SCAN 12345 => -ERR invalid cursor...
			QUIT => +OK
			PING => closed`)
		got := r.dial().Do("x\r\n+OK", "PING")
		if !slices.Equal(got, []string{"-ERR unknown command 'x  +ok'", "+PONG"}) || r.requests() != 0 {
			t.Errorf("got %q after %d requests, want one error on one line, a PONG and no request", got, r.requests())
		}
	})
}

// Whatever a shard answers, the first word tells the fate of a write, and no client repeats it.
func TestErrorWords(t *testing.T) {
	for code := protocol.KeyNotFound; code.FromShard(); code++ {
		for outcome, words := range map[protocol.Outcome][]string{
			protocol.NotApplied:  {"ERR", "UNAVAILABLE"},
			protocol.Unknown:     {"UNKNOWN"},
			protocol.OutcomeNone: {"ERR", "UNAVAILABLE"},
		} {
			f := fromFault(render.FromReply(&step.Reply{Code: code, Outcome: outcome}), outcome != protocol.OutcomeNone)
			if !slices.Contains(words, f.word) || f.word == "ERR" && f.code.Info().Retryable {
				t.Errorf("%v with outcome %q: %s", code, outcome, f.word)
			}
		}
	}
}

// A write of several keys is "not applied" only if that holds for every key.
func TestPartialWritesAreUnknown(t *testing.T) {
	replies := map[string]*step.Reply{"ok": holds(""), "no": {Code: protocol.PrimaryUnavailable, Outcome: protocol.NotApplied},
		"maybe": {Code: protocol.WriteQuorumTimeout, Outcome: protocol.Unknown}}
	inRig(t, nil, func(r *rig) {
		r.tell(func(req *step.Request) *step.Reply {
			fate, after, _ := strings.Cut(string(req.Key), "@")
			d, _ := time.ParseDuration(after)
			time.Sleep(d)
			return replies[fate]
		})
		r.play(r.dial(), `
			MSET no@1ms v no@2ms v => -UNAVAILABLE ...
			MSET no@1ms v ok@2ms v => -UNKNOWN ...
			MSET no@1ms v maybe@2ms v => -UNKNOWN ...
			MSET no@2ms v maybe@1ms v => -UNKNOWN ...
			DEL ok@1ms no@2ms => -UNKNOWN primary_unavailable:  (1 of the 2 keys are known to be done)
			MGET ok@1ms no@2ms => -UNAVAILABLE ...`)
	})
}

func TestAnUpdateIsRepeatedOnlyAfterARefusal(t *testing.T) {
	inRig(t, nil, func(r *rig) {
		writesGet := func(rep *step.Reply) {
			r.tell(func(req *step.Request) *step.Reply {
				if req.Op == protocol.OpGet {
					return holds("v")
				}
				return rep
			})
		}
		writesGet(&step.Reply{Code: protocol.PrimaryChanged, Outcome: protocol.Unknown})
		r.play(r.dial(), "APPEND k x => -UNKNOWN ...")
		if r.requests() != 2 {
			t.Errorf("got %d requests, want one read and one write", r.requests())
		}
		writesGet(&step.Reply{Code: protocol.PreconditionFailed, Outcome: protocol.NotApplied})
		began := time.Now()
		r.play(r.dial(), "GETDEL k => -UNAVAILABLE hot_key_throttled...")
		if r.requests() < 10 || time.Since(began) >= 4*time.Second {
			t.Errorf("got %d requests in %v, want many attempts within 4 s", r.requests(), time.Since(began))
		}
	})
}

// The bucket may be replaced by an eventual one after the command has looked it up.
func TestAnIncrementInAReplacedBucket(t *testing.T) {
	inRig(t, nil, func(r *rig) {
		r.tell(func(*step.Request) *step.Reply { return &step.Reply{Outcome: protocol.Applied} })
		r.play(r.dial(), "INCR k => -UNKNOWN ...")
	})
}

// Each command ends before the next begins, and a long pipeline does not run out of time.
func TestPipelinesRunInOrder(t *testing.T) {
	inRig(t, nil, func(r *rig) {
		var commands, done []string
		for i := range 100 {
			commands = append(commands, fmt.Sprintf("SET k%d v", i))
		}
		r.tell(func(req *step.Request) *step.Reply {
			time.Sleep(time.Duration(200-len(done)) * time.Millisecond)
			done = append(done, fmt.Sprintf("SET %s v", req.Key))
			return holds("")
		})
		if got := slices.Compact(r.dial().Do(commands...)); len(got) != 1 || !slices.Equal(done, commands) {
			t.Errorf("got the replies %q after the requests %q, want all OK and in order", got, done)
		}
	})
}

func TestListingsAreBoundedAndComplete(t *testing.T) {
	inRig(t, nil, func(r *rig) {
		page := &step.ListPage{
			Rows:     slices.Repeat([]step.ListRow{{Strong: holds("").Strong.Value}}, 1000),
			Next:     []byte("k"),
			Complete: true,
		}
		r.tell(func(*step.Request) *step.Reply { return &step.Reply{List: page} })
		r.play(r.dial(), "DBSIZE => -ERR DBSIZE has stopped counting after 100000 keys...")
		r.tell(func(*step.Request) *step.Reply { return &step.Reply{List: &step.ListPage{}} })
		r.play(r.dial(), "DBSIZE => -UNAVAILABLE ...\nSCAN 0 => -UNAVAILABLE ...")
	})
}

func TestSlowClientsHarmOnlyThemselves(t *testing.T) {
	inRig(t, nil, func(r *rig) {
		large := strings.Repeat("v", 1<<20)
		r.tell(func(*step.Request) *step.Reply { return holds(large) })
		idle := r.dial()
		r.play(idle, "MGET a b c d e => -UNAVAILABLE overloaded: the memory limit...")
		synctest.Wait()
		_, _ = r.pipe().Write([]byte("*2\r\n$4\r\nECHO\r\n$1000000\r\nv")) // stops sending
		_, _ = r.pipe().Write(resptest.Encode("GET a"))                    // never reads
		synctest.Wait()
		if r.Gate.Memory().Stats().Used != 1<<20 {
			t.Errorf("%+v, want only the reply charged", r.Gate.Memory().Stats())
		}
		time.Sleep(9 * time.Second)
		r.open(3, "within their time")
		time.Sleep(2 * time.Second)
		r.open(1, "after their time")

		_, _ = r.pipe().Write(resptest.Encode("MGET a b c"))
		time.Sleep(2 * time.Second)
		r.play(idle, `MGET a b c => ["vvv...`)
		r.open(1, "when another needs the memory")
		time.Sleep(time.Hour)
		r.play(idle, "PING => +PONG")
	})
}

// Otherwise a few such clients would take the slots of all ports.
func TestAClientThatDoesNotReadHoldsNoSlot(t *testing.T) {
	inRig(t, nil, func(r *rig) {
		r.tell(func(*step.Request) *step.Reply { return holds(strings.Repeat("v", 2*bufferBytes)) })
		_, _ = r.pipe().Write(resptest.Encode("MGET a b c d"))
		synctest.Wait()
		if held := r.port.Stats().InFlight; held != 0 || r.requests() != 4 {
			t.Errorf("%d slots are held after %d requests, want none after 4", held, r.requests())
		}
	})
}

func TestLimitsShedCommandsAndKeepTheConnection(t *testing.T) {
	inRig(t, func(_ *rig, cfg *Config, limits *gate.Config) {
		cfg.MaxConns = 2
		limits.MaxInFlight = 1
		limits.Memory = intake.New(100<<10, nil)
	}, func(r *rig) {
		r.tell(func(*step.Request) *step.Reply { time.Sleep(time.Second); return holds("v") })
		first, second := r.dial(), r.dial()
		_, _ = first.Write(resptest.Encode("GET a"))
		synctest.Wait()
		r.play(second, "GET a => -UNAVAILABLE overloaded: the limit of concurrent...\nSET a "+
			strings.Repeat("v", 200<<10)+" => -UNAVAILABLE overloaded: the memory...")
		if got := r.dial().Reply() + first.Reply(); got != `-ERR max number of clients reached"v"` {
			t.Errorf("got %s, want a refusal for the third client and the value for the first", got)
		}
		time.Sleep(evictAfter + time.Second)
		r.play(r.dial(), "PING => +PONG")
		r.play(second, "PING => closed") // it has been idle longest
		r.play(first, "PING => +PONG")
	})
}

func TestShutdownAnswersWhatItHasRead(t *testing.T) {
	inRig(t, nil, func(r *rig) {
		r.tell(func(*step.Request) *step.Reply { time.Sleep(time.Second); return holds("v") })
		c := r.dial()
		_, _ = c.Write(resptest.Encode("SET a 1", "SET b 2"))
		go func() { _ = r.Gate.Shutdown(r.t.Context()) }()
		if got := c.Reply() + c.Reply() + c.Reply(); got != "+OK+OKclosed" {
			t.Errorf("got %s, want both replies before the end of the connection", got)
		}
	})
}

// A web page can make a browser post commands to a port on loopback.
func TestHTTPIsNotServed(t *testing.T) {
	inRig(t, nil, func(r *rig) {
		c := r.dial()
		_, _ = c.Write([]byte("POST / HTTP/1.1\r\nHost: localhost\r\n\r\nSET a 1\r\n"))
		if got := c.Reply() + c.Reply(); got != "-ERR Protocol error: this port speaks the Redis protocolclosed" || r.requests() != 0 {
			t.Errorf("got %s after %d requests, want a protocol error and none", got, r.requests())
		}
	})
}
