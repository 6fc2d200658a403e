package resp

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/internal/testing/resptest"
)

// What clients send when they connect, and what they need to hear. The libraries' lines were recorded from the
// programs in examples/redis.
func TestClientsGetIn(t *testing.T) {
	const (
		greeting    = `"server" "quorate" "version" "7.0.0" "proto" :%d "id" :1 "mode" "standalone" "role" "master" "modules" []`
		refused     = "-ERR unknown subcommand..."
		replication = "\"# Replication\r\nrole:master\r\nconnected_slaves:0\r\n\""
	)
	hello2, hello3 := "["+fmt.Sprintf(greeting, 2)+"]", "{"+fmt.Sprintf(greeting, 3)+"}"
	for client, steps := range map[string][][2]string{
		"redis-cli 8.8.0":       {{"COMMAND DOCS", refused}, {"COMMAND", `[["get" :2 [+readonly] :1 :1 :1 [] [] [] []] ["mget" :-2...`}},
		"redis-benchmark 8.8.0": {{"CONFIG GET save", `["save" ""]`}, {"CONFIG GET appendonly", `["appendonly" "yes"]`}},
		"redis-py 8.2.1": {{"HELLO 3", hello3}, {"CLIENT MAINT_NOTIFICATIONS ON moving-endpoint-type internal-fqdn", refused},
			{"CLIENT SETINFO LIB-NAME redis-py", refused}, {"CLIENT TRACKING ON", refused}},
		"node-redis 6.4.0": {
			{"HELLO 3", hello3},
			{"CLIENT SETINFO LIB-VER 6.4.0", refused},
			{"CLIENT MAINT_NOTIFICATIONS ON moving-endpoint-type external-ip", refused},
		},
		"ioredis 6.2.0": {
			{"hello 3", hello3},
			{"client SETINFO LIB-NAME ioredis", refused},
			{"info", "\"# Server\r\nredis_version:7.0.0\r\nredis_mode:standalone\r\n..."},
		},
		"go-redis 9.24.1": {{"hello 3", hello3}, {"client maint_notifications on moving-endpoint-type internal-ip", refused},
			{"client setinfo LIB-NAME go-redis(,go1.26.8)", refused}},
		"jedis 8.0.2":               {{"HELLO 3", hello3}, {"CLIENT SETINFO LIB-NAME jedis", refused}},
		"lettuce 7.9.0":             {{"HELLO 3", hello3}, {"CLIENT SETINFO lib-name Lettuce", refused}, {"PING", "+PONG"}},
		"valkey-glide 2.6.2":        {{"HELLO 3", hello3}, {"CLIENT SETINFO LIB-NAME GlidePy", refused}, {"INFO REPLICATION", replication}},
		"valkey-glide 2.6.2, RESP2": {{"CLIENT SETINFO LIB-NAME GlidePy", refused}, {"INFO REPLICATION", replication}},
		"any client with options": {
			{"HELLO 2", hello2},
			{"CLIENT GETNAME", "nil"},
			{"HELLO 3", hello3},
			{"CLIENT GETNAME", "_"},
			{"HELLO 3 SETNAME app", hello3},
			{"CLIENT GETNAME", `"app"`},
			{"CLIENT ID", ":1"},
			{"SELECT 1", "+OK"},
			{"CONFIG GET data*", `{"databases" "2"}`},
			{"ECHO x", `"x"`},
			{"INFO cluster", "\"# Cluster\r\ncluster_enabled:0\r\n\""},
			{"COMMAND INFO mset none", `[["mset" :-3 [+write] :1 :-1 :2 [] [] [] []] _]`},
		},
	} {
		inRig(t, nil, func(r *rig) {
			c := r.dial()
			for _, step := range steps {
				if got := c.Ask(step[0]); !resptest.Matches(got, step[1]) {
					t.Errorf("%s: %s: got %.300q, want %q", client, step[0], got, step[1])
				}
			}
		})
	}
}

func TestEveryCommandIsDocumented(t *testing.T) {
	doc, err := os.ReadFile("../../docs/REDIS.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, cmd := range commands {
		if name := "`" + strings.ToUpper(cmd.name); !strings.Contains(string(doc), name+"`") && !strings.Contains(string(doc), name+" ") {
			t.Errorf("docs/REDIS.md does not mention %s", cmd.name)
		}
	}
}
