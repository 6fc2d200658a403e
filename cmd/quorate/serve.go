package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"runtime/debug"
	"slices"
	"strings"
	"sync"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/spf13/cobra"

	"github.com/quoratedb/quorate/cmd/quorate/internal/conf"
	"github.com/quoratedb/quorate/internal/memory"
	"github.com/quoratedb/quorate/node"
	"github.com/quoratedb/quorate/node/membership"
)

func newServe(a *app) *cobra.Command {
	var file string
	var withStdin bool
	c := &cobra.Command{
		Use:   "serve",
		Short: "Run a node",
		Args:  cobra.NoArgs,
		Long: `Run a node. Without flags, run a single node on loopback with its data in ./quorate-data.

For three nodes, give each its own --name, addresses and --data, and give all of them
  --join host1:7401,host2:7401,host3:7401 --bootstrap-expect 3
Beyond loopback a new node also needs --trust DIR (see "quorate trust create") or --insecure.

SIGTERM and SIGINT stop the node after the requests in flight finish. A second signal stops
it immediately. SIGHUP reloads the log level and the files in --trust.`,
		RunE: func(c *cobra.Command, _ []string) error {
			s := conf.Sources{File: file, Env: a.environ, Flags: c.Flags()}
			l, err := conf.Load(s)
			if err != nil {
				return err
			}
			return a.serve(c.Context(), s, l, withStdin)
		},
	}
	c.Flags().StringVarP(&file, "config", "c", "", "YAML file")
	conf.AddFlags(c.Flags())
	c.Flags().BoolVar(&withStdin, "stop-with-stdin", false, "stop when standard input is closed")
	_ = c.Flags().MarkHidden("stop-with-stdin") // added above
	return c
}

// serve runs a node until it is stopped, restarting it after recoverable store failures.
func (a *app) serve(ctx context.Context, s conf.Sources, l *conf.Loaded, withStdin bool) error {
	cfg := l.Config
	level := new(slog.LevelVar)
	log := a.logger(&cfg, level)
	for _, name := range l.UnknownEnv {
		log.Warn("ignoring unknown environment variable", "variable", name)
	}
	if err := cfg.CheckExposure(); err != nil {
		return &usageError{err}
	}
	if err := preflight(ctx, &cfg); err != nil {
		return err
	}
	budget := memory.Split(cfg.Memory)
	a.limitMemory(budget, log)
	defer useHugePages(ctx, budget)()
	stop := a.signals(s, l, level, log, withStdin)
	defer stop.close()
	cfg.Reload = stop.reload
	for recoveries := 0; ; {
		err := a.runNode(stop, &cfg, log)
		if errors.Is(err, membership.ErrRemoved) { // removal is intentional: exit with 0 so that no supervisor restarts the node
			log.Info("the node has stopped", "reason", err)
			return nil
		}
		if err == nil || recoveries == maxRecoveries || !recoverable(err) || stop.ctx.Err() != nil {
			return err
		}
		if !errors.Is(err, membership.ErrRefounded) { // re-creating the Raft group sets no store aside
			recoveries++
		}
		log.Error("the node stopped because of its store; restarting to recover", "error", err)
	}
}

// limitMemory makes Go's collector keep the process within the budget, unless the operator has set its limit.
func (a *app) limitMemory(b memory.Budget, log *slog.Logger) {
	if slices.ContainsFunc(a.environ, func(v string) bool { return strings.HasPrefix(v, "GOMEMLIMIT=") }) {
		log.Warn("GOMEMLIMIT is set, so the process may exceed --memory", "memory", memory.Size(b.Total))
		return
	}
	debug.SetMemoryLimit(b.Runtime)
}

// useHugePages follows the growth of the heap until stop is called.
func useHugePages(ctx context.Context, b memory.Budget) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var adviser sync.WaitGroup
	adviser.Go(func() { memory.UseHugePages(ctx, b) })
	return func() {
		cancel()
		adviser.Wait()
	}
}

// startError wraps a startup failure. A restart would not help, because startup already tries to recover
// the store.
type startError struct{ error }

func (u startError) Unwrap() error { return u.error }

func recoverable(err error) bool {
	var failed startError
	return !errors.As(err, &failed) && node.Recoverable(err)
}

// maxRecoveries limits how often one process replaces its own store. Otherwise a failing disk would fill
// up with stores that were set aside.
const maxRecoveries = 2

// runNode starts a node and waits until it stops.
func (a *app) runNode(stop *stopper, cfg *node.Config, log *slog.Logger) error {
	// The first signal cancels a startup in progress. The second exits the process.
	n, err := node.Start(stop.ctx, *cfg, log)
	if err != nil {
		if stop.ctx.Err() != nil && errors.Is(err, context.Canceled) {
			return nil
		}
		return startError{explainStart(err, cfg)}
	}
	scheme := "http"
	if cfg.Trust != "" {
		scheme = "https"
	}
	fmt.Fprintf(a.stderr, "ready api=%s://%s node=%s\n", scheme, n.APIAddr(), cfg.Name)
	lastStatus := a.tellSystemdReady(n, log)
	select {
	case err := <-n.Done():
		lastStatus("STATUS=stopping after an error") // not STOPPING: this process may start the node again
		return errors.Join(err, stopNode(n, cfg))
	case <-stop.ctx.Done():
		lastStatus(daemon.SdNotifyStopping + "\nSTATUS=stopping")
		log.Info("stopping", "reason", stop.reason())
		return stopNode(n, cfg)
	}
}

// stopMargin multiplies the shutdown timeout, to allow for leaving gossip and closing the store after the
// requests in flight finish.
const stopMargin = 2

func stopNode(n *node.Node, cfg *node.Config) error {
	ctx, cancel := context.WithTimeout(context.Background(), stopMargin*cfg.ShutdownTimeout)
	defer cancel()
	return n.Stop(ctx)
}

// stopper cancels ctx on a stop signal or when standard input is closed.
type stopper struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	quit   chan struct{}
	reload chan struct{} // receives a value after each SIGHUP
}

func (s *stopper) reason() string { return context.Cause(s.ctx).Error() }
func (s *stopper) close()         { close(s.quit); s.cancel(errors.New("stopped")) }

// hardExit exits without a graceful shutdown. Acknowledged writes are already on disk.
var hardExit = func() { os.Exit(exitOther) }

func (a *app) signals(src conf.Sources, l *conf.Loaded, level *slog.LevelVar, log *slog.Logger, withStdin bool) *stopper {
	ctx, cancel := context.WithCancelCause(context.Background())
	s := &stopper{ctx: ctx, cancel: cancel, quit: make(chan struct{}), reload: make(chan struct{}, 1)}
	end, hup := make(chan os.Signal, 2), make(chan os.Signal, 1)
	signal.Notify(end, stopSignals...)
	if len(reloadSignals) > 0 {
		signal.Notify(hup, reloadSignals...)
	}
	if withStdin {
		go func() { // may run until the process exits: reading standard input cannot be interrupted
			waitEOF(a.stdin)
			cancel(errors.New("standard input closed"))
		}()
	}
	go func() {
		defer signal.Stop(end)
		defer signal.Stop(hup)
		for {
			select {
			case sig := <-end:
				if ctx.Err() != nil {
					log.Warn("second signal: stopping immediately", "signal", sig.String())
					hardExit()
					return
				}
				cancel(fmt.Errorf("signal %v", sig))
			case <-hup:
				reload(src, l, level, log)
				select {
				case s.reload <- struct{}{}:
				default:
				}
			case <-s.quit:
				return
			}
		}
	}()
	return s
}

// reload applies the settings that can change without a restart.
func reload(src conf.Sources, running *conf.Loaded, level *slog.LevelVar, log *slog.Logger) {
	next, err := conf.Load(src)
	if err != nil {
		log.Error("the configuration is invalid; nothing changed", "error", err)
		return
	}
	level.Set(logLevel(next.Config.LogLevel))
	running.Config.LogLevel = next.Config.LogLevel
	waiting := conf.Changed(&running.Config, &next.Config)
	log.Info("configuration reloaded", "log-level", next.Config.LogLevel, "waiting_for_restart", waiting)
}
