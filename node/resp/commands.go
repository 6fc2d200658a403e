package resp

import (
	"slices"

	"github.com/quoratedb/quorate/internal/access"
	"github.com/quoratedb/quorate/node/gate"
)

// command describes one command.
type command struct {
	name string
	// number is its place in the table.
	number int
	// arity counts the arguments with the name, as Redis does; -n means at least n.
	arity int
	// op labels it in metrics. All but opOther use the selected database.
	op   string
	keys keySpec
	// verbs are what a token must allow on each key.
	verbs access.Verb
	// strong commands decide by the key's current value, which a last-write-wins bucket cannot do atomically.
	strong bool
	// open commands are served before the client has logged in.
	open bool
	// run gets the arguments after the name. It either prints the reply or returns an error.
	run func(c *call, args [][]byte) *failure
}

// keySpec says which arguments are keys, as in Redis' reply to COMMAND. A last of -1 is the last argument.
type keySpec struct{ first, last, step int }

var (
	oneKey   = keySpec{1, 1, 1}
	allKeys  = keySpec{1, -1, 1}
	keyPairs = keySpec{1, -1, 2}
)

// of returns the keys among a command's arguments, which include its name.
func (k keySpec) of(args [][]byte) (keys [][]byte) {
	switch k {
	case oneKey:
		return args[1:2]
	case allKeys:
		return args[1:]
	case keyPairs:
		for pair := range slices.Chunk(args[1:], 2) {
			keys = append(keys, pair[0])
		}
	}
	return keys
}

const (
	opGet       = "get"
	opPut       = "put"
	opDelete    = "delete"
	opIncrement = "increment"
	opList      = "list"
	opOther     = "other" // commands that do not use a database

	read, write = access.Read, access.Write
)

// metricOps lists the commands for the metrics, in the order of their numbers.
func metricOps() (ops []gate.Op) {
	for _, cmd := range append(slices.Clip(commands), *unknown) {
		ops = append(ops, gate.Op{Name: cmd.op, Command: cmd.name, Data: cmd.op != opOther})
	}
	return ops
}

// commands holds what is served. init sets it because COMMAND refers to it.
var (
	commands []command
	byName   = map[string]*command{}
)

func init() {
	commands = []command{
		{name: "get", arity: 2, op: opGet, keys: oneKey, verbs: read, run: get},
		{name: "mget", arity: -2, op: opGet, keys: allKeys, verbs: read, run: mget},
		{name: "exists", arity: -2, op: opGet, keys: allKeys, verbs: read, run: exists},
		{name: "strlen", arity: 2, op: opGet, keys: oneKey, verbs: read, run: strlen},
		{name: "type", arity: 2, op: opGet, keys: oneKey, verbs: read, run: typeOf},
		{name: "ttl", arity: 2, op: opGet, keys: oneKey, verbs: read, run: ttl(seconds)},
		{name: "pttl", arity: 2, op: opGet, keys: oneKey, verbs: read, run: ttl(millis)},

		{name: "set", arity: -3, op: opPut, keys: oneKey, verbs: write, run: set},
		{name: "setex", arity: 4, op: opPut, keys: oneKey, verbs: write, run: setex(seconds)},
		{name: "psetex", arity: 4, op: opPut, keys: oneKey, verbs: write, run: setex(millis)},
		{name: "mset", arity: -3, op: opPut, keys: keyPairs, verbs: write, run: mset},
		{name: "del", arity: -2, op: opDelete, keys: allKeys, verbs: write, run: del},
		{name: "unlink", arity: -2, op: opDelete, keys: allKeys, verbs: write, run: del},

		{name: "setnx", arity: 3, op: opPut, keys: oneKey, verbs: write, strong: true, run: setnx},
		{name: "getset", arity: 3, op: opPut, keys: oneKey, verbs: read | write, strong: true, run: getset},
		{name: "append", arity: 3, op: opPut, keys: oneKey, verbs: read | write, strong: true, run: appendTo},
		{name: "getdel", arity: 2, op: opDelete, keys: oneKey, verbs: read | write, strong: true, run: getdel},
		{name: "delex", arity: 4, op: opDelete, keys: oneKey, verbs: read | write, strong: true, run: delex},
		{name: "incr", arity: 2, op: opIncrement, keys: oneKey, verbs: read | write, strong: true, run: incr(1)},
		{name: "incrby", arity: 3, op: opIncrement, keys: oneKey, verbs: read | write, strong: true, run: incr(1)},
		{name: "decr", arity: 2, op: opIncrement, keys: oneKey, verbs: read | write, strong: true, run: incr(-1)},
		{name: "decrby", arity: 3, op: opIncrement, keys: oneKey, verbs: read | write, strong: true, run: incr(-1)},
		{name: "expire", arity: -3, op: opPut, keys: oneKey, verbs: write, strong: true, run: expire(seconds)},
		{name: "pexpire", arity: -3, op: opPut, keys: oneKey, verbs: write, strong: true, run: expire(millis)},
		{name: "expireat", arity: -3, op: opPut, keys: oneKey, verbs: write, strong: true, run: expire(atSeconds)},
		{name: "pexpireat", arity: -3, op: opPut, keys: oneKey, verbs: write, strong: true, run: expire(atMillis)},
		{name: "persist", arity: 2, op: opPut, keys: oneKey, verbs: write, strong: true, run: persist},
		{name: "getex", arity: -2, op: opPut, keys: oneKey, verbs: read | write, strong: true, run: getex},

		{name: "scan", arity: -2, op: opList, run: scan},
		{name: "dbsize", arity: 1, op: opList, run: dbsize},

		{name: "hello", arity: -1, op: opOther, open: true, run: hello},
		{name: "auth", arity: -2, op: opOther, open: true, run: auth},
		{name: "quit", arity: -1, op: opOther, open: true, run: quit},
		{name: "select", arity: 2, op: opOther, run: selectDB},
		{name: "ping", arity: -1, op: opOther, run: ping},
		{name: "echo", arity: 2, op: opOther, run: echo},
		{name: "client", arity: -2, op: opOther, run: client},
		{name: "info", arity: -1, op: opOther, run: info},
		{name: "config", arity: -2, op: opOther, run: config},
		{name: "command", arity: -1, op: opOther, run: describe},
	}
	for i := range commands {
		commands[i].number = i
		byName[commands[i].name] = &commands[i]
	}
	unknown.number = len(commands)
}

// unknown stands for every command that is not in the table.
var unknown = &command{name: "other", op: opOther}

const (
	noTransactions = "transactions are not supported: keys lie in different partitions"
	noScripts      = "scripts are not supported; for a lock, use SET with NX or IFEQ, and DELEX with IFEQ"
	noChannels     = "publish and subscribe are not supported"
	noCluster      = "This instance has cluster support disabled: every node serves every key, so use a client for a single server"
)

// reasons says why some well-known commands are refused.
var reasons = map[string]string{
	"multi":      noTransactions + "; further commands are refused until EXEC or DISCARD",
	"exec":       noTransactions,
	"discard":    noTransactions,
	"watch":      noTransactions,
	"eval":       noScripts,
	"evalsha":    noScripts,
	"eval_ro":    noScripts,
	"evalsha_ro": noScripts,
	"script":     noScripts,
	"fcall":      noScripts,
	"function":   noScripts,
	"subscribe":  noChannels,
	"psubscribe": noChannels,
	"ssubscribe": noChannels,
	"publish":    noChannels,
	"cluster":    noCluster,
	"readonly":   noCluster,
	"readwrite":  noCluster,
	"asking":     noCluster,
	"keys":       "KEYS is not supported; use SCAN",
	"wait":       "WAIT is not supported: a write is answered only when its bucket's quorum has synced it",
}
