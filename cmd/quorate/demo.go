package main

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/cmd/quorate/internal/conf"
	"github.com/quoratedb/quorate/cmd/quorate/internal/demo"
)

const demoHelp = `Start real nodes as child processes on loopback, write some keys, run a light load, and
print example requests. Node i serves its API on port --api-port+10(i-1) and uses the next
two ports for gossip and peer traffic. Unless --dir is set, data goes to a temporary
directory that is removed on exit. The load has a hot key, which "quorate hotkeys" shows.

The demo's console, on port --api-port+9, shows the cluster and has buttons for faults.

On a terminal, press keys to kill, pause, resume, start, isolate, add and drain nodes. The
status line shows replica moves. --script performs the same actions at set times:

  quorate demo --duration 20s --script "5s kill n2; 8s start n2; 10s pause n3; 12s resume n3"
  quorate demo --duration 20s --script "5s isolate n2; 12s heal n2"
  quorate demo --nodes 3 --duration 60s --script "5s add n4; 25s drain n2"

To make isolation possible, traffic between nodes passes through this process and the nodes
run with QUORATE_TESTING=1, as /v1/cluster shows. --isolation=false turns this off.

The nodes exit when this process exits, even if it is killed.`

func newDemo(a *app) *cobra.Command {
	o := demo.Options{}
	var script string
	c := &cobra.Command{
		Use:   "demo",
		Short: "Run five real nodes on this machine",
		Long:  demoHelp,
		Args:  cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			var err error
			o.Script, err = demo.ParseScript(script)
			if err != nil {
				return usagef("--script: %w", err)
			}
			o.Proxied = o.Isolation && c.Flags().Changed("isolation")
			if err := o.Check(); err != nil {
				return &usageError{err}
			}
			return a.demo(c.Context(), o)
		},
	}
	f := c.Flags()
	f.IntVar(&o.Nodes, "nodes", 5, "number of nodes")
	f.StringVar(&o.Dir, "dir", "", "directory in which to keep data and logs (default: a temporary directory)")
	f.IntVar(&o.APIPort, "api-port", 7400, "API port of the first node")
	f.DurationVar(&o.Duration, "duration", 0, "stop after this time; 0 runs until you quit")
	f.BoolVar(&o.Isolation, "isolation", true,
		"proxy the traffic between nodes so that you can isolate them; without a terminal, only if given")
	f.BoolVar(&o.Secure, "secure", false, "use TLS everywhere and require a token, as a cluster on a network does")
	f.StringVar(&script, "script", "", `steps such as "5s kill n2; 8s start n2; 10s pause n3; 12s resume n3"`)
	return c
}

func (a *app) demo(ctx context.Context, o demo.Options) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	o.Command, o.Env = []string{self}, withoutConfig(a.environ)
	o.Term = demo.Terminal{Out: a.stdout, Live: a.errTTY, Colours: a.colours(a.errTTY)}
	if in, ok := a.stdin.(*os.File); ok && a.inTTY {
		o.Term.In = in
		o.Term.Raw = func() (func(), error) { return demo.SingleKeys(in) }
	}
	// Closing the terminal (SIGHUP) also stops the demo.
	ctx, cancel := signal.NotifyContext(ctx, append([]os.Signal{os.Interrupt, syscall.SIGTERM}, reloadSignals...)...)
	defer cancel()
	err = demo.Run(ctx, o, a.stderr)
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		return nil // the user quit during startup
	}
	return err
}

// withoutConfig removes the user's QUORATE_ variables from the environment of child nodes, where they
// would unexpectedly change any setting that is not passed as a flag.
func withoutConfig(environ []string) []string {
	var out []string
	for _, kv := range environ {
		if !strings.HasPrefix(kv, conf.EnvPrefix) {
			out = append(out, kv)
		}
	}
	return out
}
