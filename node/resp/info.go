package resp

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quoratedb/quorate/internal/buildinfo"
)

// redisVersion is the release of Redis whose replies the commands follow. Clients choose commands by it.
const redisVersion = "7.0.0"

// INFO [section ...]. Every node accepts writes, so it is a master, and none claims cluster mode: no table of
// hash slots can express the ring.
func info(c *call, args [][]byte) *failure {
	s := c.s
	wanted := func(name string) bool {
		return len(args) == 0 || slices.ContainsFunc(args, func(arg []byte) bool {
			return slices.Contains([]string{strings.ToLower(name), "all", "default", "everything"}, keyword(arg))
		})
	}
	var sections []string
	for _, section := range [][2]string{
		{"Server", fmt.Sprintf("redis_version:%s\nredis_mode:standalone\nserver_name:quorate\nquorate_version:%s\nquorate_node:%s\nuptime_in_seconds:%d\n",
			redisVersion, buildinfo.Version, s.Node, time.Since(s.began)/time.Second)},
		{"Clients", fmt.Sprintf("connected_clients:%d\nmaxclients:%d\n", s.port.Stats().Conns, s.MaxConns)},
		{"Persistence", "loading:0\n"},
		{"Replication", "role:master\nconnected_slaves:0\n"},
		{"Cluster", "cluster_enabled:0\n"},
	} {
		if wanted(section[0]) {
			sections = append(sections, "# "+section[0]+"\n"+section[1])
		}
	}
	c.out.text(strings.ReplaceAll(strings.Join(sections, "\n"), "\n", "\r\n"))
	return nil
}

// CONFIG GET pattern [pattern ...] shows the settings of Redis that have an equivalent here.
func config(c *call, args [][]byte) *failure {
	if word := keyword(args[0]); word != "get" || len(args) < 2 {
		return badSubcommand(word, "CONFIG GET")
	}
	settings := slices.DeleteFunc([][2]string{
		{"appendfsync", "always"}, {"appendonly", "yes"}, {"cluster-enabled", "no"}, {"databases", strconv.Itoa(len(c.s.Databases))},
		{"maxclients", strconv.Itoa(c.s.MaxConns)}, {"maxmemory", "0"}, {"maxmemory-policy", "noeviction"},
		{"proto-max-bulk-len", strconv.Itoa(c.s.Gate.MaxValue())}, {"save", ""}, {"timeout", "0"},
	}, func(s [2]string) bool {
		return !slices.ContainsFunc(args[1:], func(pattern []byte) bool { return match([]byte(keyword(pattern)), []byte(s[0])) })
	})
	c.out.pairs(len(settings))
	for _, s := range settings {
		c.out.text(s[0])
		c.out.text(s[1])
	}
	return nil
}

// COMMAND [COUNT | LIST | INFO name ...]
func describe(c *call, args [][]byte) *failure {
	word := "info"
	if len(args) > 0 {
		word, args = keyword(args[0]), args[1:]
	}
	switch {
	case word == "count" && len(args) == 0:
		c.out.integer(int64(len(commands)))
	case word == "list" && len(args) == 0:
		c.out.array(len(commands))
		for i := range commands {
			c.out.text(commands[i].name)
		}
	case word == "info" && len(args) == 0:
		c.out.array(len(commands))
		for i := range commands {
			c.out.command(&commands[i])
		}
	case word == "info":
		c.out.array(len(args))
		for _, name := range args {
			c.out.command(byName[keyword(name)])
		}
	default:
		return badSubcommand(word, "COMMAND COUNT, LIST and INFO")
	}
	return nil
}

// command prints the ten fields that describe a command, or null.
func (p *printer) command(cmd *command) {
	if cmd == nil {
		p.null()
		return
	}
	p.array(10)
	p.text(cmd.name)
	p.integer(int64(cmd.arity))
	p.array(1)
	switch {
	case cmd.op == opOther:
		p.status("fast")
	case cmd.verbs&write != 0:
		p.status("write")
	default:
		p.status("readonly")
	}
	for _, n := range []int{cmd.keys.first, cmd.keys.last, cmd.keys.step} {
		p.integer(int64(n))
	}
	for range 4 { // ACL categories, tips, key specifications and subcommands
		p.array(0)
	}
}
