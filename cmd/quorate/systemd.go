package main

import (
	"log/slog"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/quoratedb/quorate/node"
)

// systemdStatusEvery is how often the status line of "systemctl status" is brought up to date.
const systemdStatusEvery = time.Second

// tellSystemdReady tells systemd that the node has started (sd_notify(3)), and then keeps its status line
// equal to /readyz. The returned function ends that and sends a last state. Without systemd, neither does
// anything.
//
// "Started" means that the ports are served, not that /readyz answers 200. The first node of a cluster waits
// for its peers, and whoever starts them one after another would wait for it forever.
func (a *app) tellSystemdReady(n *node.Node, log *slog.Logger) (last func(state string)) {
	if a.env("NOTIFY_SOCKET") == "" {
		return func(string) {}
	}
	notify := func(state string) {
		if _, err := daemon.SdNotify(false, state); err != nil {
			log.Warn("cannot notify systemd", "error", err)
		}
	}
	shown := systemdStatus(n)
	notify(daemon.SdNotifyReady + "\n" + shown)
	end, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		tick := time.NewTicker(systemdStatusEvery)
		defer tick.Stop()
		for {
			select {
			case <-end:
				return
			case <-tick.C:
			}
			if status := systemdStatus(n); status != shown {
				shown = status
				notify(status)
			}
		}
	}()
	return func(state string) {
		close(end)
		<-ended
		notify(state)
	}
}

func systemdStatus(n *node.Node) string {
	if why := n.NotReady(); why != "" {
		return "STATUS=not ready: " + strings.ReplaceAll(why, "\n", " ") // it may quote a peer, and a new line would begin another state
	}
	return "STATUS=ready"
}
