package resp

import (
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
	var shown []string
	for _, section := range c.s.infoSections() {
		if isAskedFor(section.name, args) {
			shown = append(shown, "# "+section.name+"\r\n"+strings.Join(section.lines, "\r\n")+"\r\n")
		}
	}
	c.out.text(strings.Join(shown, "\r\n"))
	return nil
}

type infoSection struct {
	name  string
	lines []string
}

func (s *Server) infoSections() []infoSection {
	return []infoSection{
		{"Server", []string{
			"redis_version:" + redisVersion,
			"redis_mode:standalone",
			"server_name:quorate",
			"quorate_version:" + buildinfo.Version,
			"quorate_node:" + s.Node,
			"uptime_in_seconds:" + strconv.Itoa(int(time.Since(s.began)/time.Second)),
		}},
		{"Clients", []string{
			"connected_clients:" + strconv.Itoa(s.port.Stats().Conns),
			"maxclients:" + strconv.Itoa(s.MaxConns),
		}},
		{"Persistence", []string{"loading:0"}},
		{"Replication", []string{"role:master", "connected_slaves:0"}},
		{"Cluster", []string{"cluster_enabled:0"}},
	}
}

// isAskedFor reports whether the arguments of INFO select a section.
func isAskedFor(section string, args [][]byte) bool {
	for _, arg := range args {
		switch keyword(arg) {
		case strings.ToLower(section), "all", "default", "everything":
			return true
		}
	}
	return len(args) == 0
}

// CONFIG GET pattern [pattern ...] shows the settings of Redis that have an equivalent here.
func config(c *call, args [][]byte) *failure {
	word := keyword(args[0])
	if word != "get" || len(args) < 2 {
		return badSubcommand(word, "CONFIG GET")
	}
	var shown []setting
	for _, s := range c.s.settings() {
		matches := func(pattern []byte) bool { return match([]byte(keyword(pattern)), []byte(s.name)) }
		if slices.ContainsFunc(args[1:], matches) {
			shown = append(shown, s)
		}
	}
	c.out.pairs(len(shown))
	for _, s := range shown {
		c.out.text(s.name)
		c.out.text(s.value)
	}
	return nil
}

type setting struct{ name, value string }

func (s *Server) settings() []setting {
	return []setting{
		{"appendfsync", "always"},
		{"appendonly", "yes"},
		{"cluster-enabled", "no"},
		{"databases", strconv.Itoa(len(s.Databases))},
		{"maxclients", strconv.Itoa(s.MaxConns)},
		{"maxmemory", "0"},
		{"maxmemory-policy", "noeviction"},
		{"proto-max-bulk-len", strconv.Itoa(s.Gate.MaxValue())},
		{"save", ""},
		{"timeout", "0"},
	}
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
