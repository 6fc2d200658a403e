package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/cmd/quorate/internal/connect"
	"github.com/quoratedb/quorate/internal/buildinfo"
)

// app holds the process state that commands use. Results go to stdout, messages to stderr.
type app struct {
	stdin                 io.Reader
	stdout, stderr        io.Writer
	environ               []string
	inTTY, outTTY, errTTY bool

	addrs            []string
	trust, tokenFile string
	output           string
	timeout          time.Duration
	running          bool     // the arguments were valid and the command has started
	cleanups         []func() // run when the command has ended
}

// run executes one command line and returns the exit code.
func (a *app) run(ctx context.Context, args []string) int {
	defer a.cleanUp()
	root := a.root()
	root.SetArgs(args)
	root.SetIn(a.stdin)
	root.SetOut(a.stdout)
	root.SetErr(a.stderr)
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return exitOK
	}
	if !a.running {
		err = &usageError{err}
	}
	var quiet *reported
	if !errors.As(err, &quiet) {
		fmt.Fprintf(a.stderr, "quorate: %v\n", err)
	}
	var usage *usageError
	if errors.As(err, &usage) {
		fmt.Fprintf(a.stderr, "Run '%s --help' for usage.\n", cmd.CommandPath())
	}
	return exitCode(err)
}

func (a *app) cleanUp() {
	for _, f := range a.cleanups {
		f()
	}
	a.cleanups = nil
}

func (a *app) root() *cobra.Command {
	root := &cobra.Command{
		Use:   "quorate",
		Short: "A distributed key-value store that reports the outcome of every request",
		Long: `quorate is a distributed key-value store: equal nodes, one binary, plain HTTP.

  quorate demo     run five nodes on this machine, with sample data
  quorate serve    run one node

` + exitHelp,
		Version:           buildinfo.Version,
		SilenceErrors:     true,
		SilenceUsage:      true,
		PersistentPreRun:  func(*cobra.Command, []string) { a.running = true },
		CompletionOptions: cobra.CompletionOptions{HiddenDefaultCmd: false},
	}
	root.PersistentFlags().StringVar(&a.trust, "trust", a.env("QUORATE_TRUST"),
		"directory with the cluster's ca.crt and, optionally, a client certificate (env QUORATE_TRUST)")
	root.PersistentFlags().StringVar(&a.tokenFile, "token-file", a.env("QUORATE_TOKEN_FILE"),
		"file with a token's secret (env QUORATE_TOKEN_FILE, or the secret in QUORATE_TOKEN)")
	root.AddCommand(newServe(a), newDemo(a), newConfig(a), newVersion(a))
	root.AddCommand(newGet(a), newPut(a), newDelete(a), newExpire(a), newList(a), newWatch(a), newInspect(a), newCounter(a))
	root.AddCommand(newExport(a), newImport(a), newBackup(a), newRestore(a))
	root.AddCommand(newBucket(a), newToken(a), newTrust(a), newCluster(a), newNodes(a), newRing(a), newRepair(a))
	root.AddCommand(newHotKeys(a), newDebug(a), newBench(a), newCapacityPlan(a), newCheck(a), newSim(a))
	return root
}

// group returns a command that only has subcommands.
func group(use, short string, subs ...*cobra.Command) *cobra.Command {
	c := &cobra.Command{Use: use, Short: short, Args: cobra.ArbitraryArgs, RunE: func(c *cobra.Command, args []string) error {
		if len(args) > 0 {
			return usagef("unknown command %q for %q", args[0], c.CommandPath())
		}
		return usagef("%q needs a subcommand", c.CommandPath())
	}}
	c.AddCommand(subs...)
	return c
}

// interruptible returns a context that is cancelled by the first SIGINT or SIGTERM.
func interruptible(ctx context.Context) (context.Context, context.CancelFunc) {
	return signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
}

const defaultAddr = "127.0.0.1:7400"

const (
	defaultTimeout = 5 * time.Second
	// defaultLongTimeout allows for several calls between distant nodes: for the newest ring, for the commit, and
	// to spread the result. It also allows for the round trips that TCP needs to carry a large value that far.
	defaultLongTimeout = 2 * defaultTimeout
)

// clientFlags adds the flags shared by all commands that contact nodes.
func (a *app) clientFlags(c *cobra.Command, formats string) {
	c.Flags().StringSliceVar(&a.addrs, "addrs", a.defaultAddrs(),
		"API addresses of nodes, tried in this order, failed ones last (env QUORATE_ADDRS)")
	c.Flags().DurationVar(&a.timeout, "timeout", defaultTimeout,
		"request timeout; twice the default for changes of the ring and large values")
	c.PreRunE = func(c *cobra.Command, _ []string) error { return refuseEmpty(c) }
	a.outputFlag(c, formats)
}

// refuseEmpty rejects flags that are set to an empty string, as the API rejects empty headers. An unset
// shell variable must not turn a compare-and-set into an unconditional write.
func refuseEmpty(c *cobra.Command) error {
	names := []string{
		"if-match", "if-none-match", "idempotency-key", "context", "read-after", "consistency", "sloppy",
		"expires", "like", "token-file", "trust",
	}
	for _, name := range names {
		if f := c.Flags().Lookup(name); f != nil && f.Changed && f.Value.String() == "" {
			return usagef("--%s must not be empty", name)
		}
	}
	return nil
}

// env returns the value of an environment variable, or "" if it is not set.
func (a *app) env(name string) string {
	for _, kv := range a.environ {
		if v, ok := strings.CutPrefix(kv, name+"="); ok && v != "" {
			return v
		}
	}
	return ""
}

// colours reports whether output to a stream may have colours (https://no-color.org).
func (a *app) colours(terminal bool) bool {
	return terminal && a.env("NO_COLOR") == "" && a.env("TERM") != "dumb"
}

func (a *app) defaultAddrs() []string {
	return strings.Split(cmp.Or(a.env("QUORATE_ADDRS"), defaultAddr), ",")
}

// reach returns the nodes at addrs, with the user's credentials and without timeouts.
func (a *app) reach(addrs []string) (connect.Nodes, error) {
	creds, err := connect.NewCredentials(a.trust, a.tokenFile, a.env("QUORATE_TOKEN"))
	if err != nil {
		return connect.Nodes{}, &coded{exitAuth, err}
	}
	urls, err := connect.ParseAddrs(addrs, creds)
	if err != nil {
		return connect.Nodes{}, usagef("--addrs: %w", err)
	}
	return connect.Nodes{Addrs: urls, Creds: creds}, nil
}

// timeoutMax is the longest deadline a node accepts.
const timeoutMax = time.Minute

// nodes returns the nodes that the flags of clientFlags describe.
func (a *app) nodes() (connect.Nodes, error) {
	nodes, err := a.reach(a.addrs)
	if err != nil {
		return nodes, err
	}
	if a.timeout <= 0 || a.timeout > timeoutMax {
		return nodes, usagef("--timeout: %v is outside 1ms to %v", a.timeout, timeoutMax)
	}
	nodes.Timeout = a.timeout
	if a.timeout == defaultTimeout {
		nodes.LongTimeout = defaultLongTimeout
	}
	return nodes, nil
}

// open returns a client that is closed when the command ends.
func (a *app) open(cfg client.Config) (*client.Client, error) {
	c, err := client.New(cfg)
	if err != nil {
		return nil, err
	}
	a.cleanups = append(a.cleanups, func() { _ = c.Close() }) // it never fails
	return c, nil
}

// client returns a client for the nodes that the flags describe.
func (a *app) client() (*client.Client, error) {
	nodes, err := a.nodes()
	if err != nil {
		return nil, err
	}
	return a.open(nodes.Config())
}

// withClient calls run with a client, and with a context that the first SIGINT or SIGTERM cancels. The command can
// then still say what became of its write.
func (a *app) withClient(ctx context.Context, run func(context.Context, *client.Client) error) error {
	c, err := a.client()
	if err != nil {
		return err
	}
	ctx, cancel := interruptible(ctx)
	defer cancel()
	context.AfterFunc(ctx, cancel) // a second signal ends a write to a blocked pipe
	return run(ctx, c)
}

// adminCommand is the body of a command that makes admin calls.
type adminCommand func(ctx context.Context, admin *client.Admin, args []string) error

// withAdmin turns run into a command's RunE.
func (a *app) withAdmin(run adminCommand) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		return a.withClient(cmd.Context(), func(ctx context.Context, c *client.Client) error {
			return run(ctx, c.Admin(), args)
		})
	}
}
