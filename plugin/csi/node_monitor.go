package csi

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"time"
)

const (
	// monitorInterval is the time between two checks of the monitor.
	monitorInterval = 10 * time.Second
	// portalTimeout is how long the monitor waits for a portal's answer.
	portalTimeout = 3 * time.Second
	// registrationGrace is the minimum age of the registrar's socket before the monitor triggers a new registration
	// with kubelet. It protects a registration that is still in progress.
	registrationGrace = time.Minute
	// guessAfter is how long a node without LUNs waits for a portal's first answer. If none comes, the node reports
	// its own address, because a node that uses only shares may never reach the portal.
	guessAfter = time.Minute
)

// addressSource finds the IP address from which a Kubernetes node connects to pmsApp.
type addressSource interface {
	// observedAddress returns the node's source address as a portal sees it.
	observedAddress(ctx context.Context, portal string) (netip.Addr, error)
}

// nodeMonitor checks what can change on a node between the calls of the orchestrator: the timeouts of its sessions, and
// its address (DESIGN.md, "Only the node's address gets in").
type nodeMonitor struct {
	node         *Node
	network      addressSource
	portal       string // the portal to ask
	registration string // the socket by which the registrar makes the driver known to kubelet
	log          *slog.Logger
	began        time.Time
}

// newNodeMonitor returns the monitor of a node service that listens at a socket below kubelet's directory. The
// parameter server is an address of pmsApp's cluster. After this call, the node service reports its id only once the
// monitor has determined the node's source address.
func newNodeMonitor(n *Node, server, socket string, log *slog.Logger) *nodeMonitor {
	n.addressState.setGuess(true)
	if host, _, err := net.SplitHostPort(server); err == nil {
		server = host
	}
	return &nodeMonitor{node: n, network: Host{}, portal: net.JoinHostPort(server, "3260"), log: log, began: time.Now(),
		registration: filepath.Join(socket, "../../../plugins_registry", Name+"-reg.sock")}
}

// run calls checkOnce periodically, until ctx ends.
func (w *nodeMonitor) run(ctx context.Context) {
	for sleep(ctx, monitorInterval) {
		w.checkOnce(ctx)
		if w.node.addressState.wasReported() {
			continue
		}
		if err := registerAgain(w.registration); err != nil {
			w.log.Warn("Kubernetes may not know this node's address: delete the driver's pod here", "err", err)
		}
	}
}

// checkOnce relaxes the timeouts of the node's iSCSI sessions (see liftTimeouts), and updates the source address in the
// node's id.
func (w *nodeMonitor) checkOnce(ctx context.Context) {
	portal := w.node.addressState.lastLogin()
	sessions := w.node.ownSessions()
	for _, dir := range sessions {
		if err := w.node.liftTimeouts(dir); err != nil {
			w.log.Warn("pods will not wait long for a volume that is unavailable", "err", err)
		}
		if portal == "" {
			portal = portalOf(dir)
		}
	}
	if portal != "" {
		w.portal = portal
	}
	address, known := w.address(ctx)
	if !known {
		if len(sessions) == 0 && time.Since(w.began) >= guessAfter {
			w.node.addressState.setGuess(false)
		}
		return
	}
	if former := w.node.addressState.setAddress(address); former != address {
		w.log.Info("the cluster sees this node at another address", "address", address, "former", former)
	}
}

// address returns the node's source address as the cluster sees it. While the cluster is unreachable, the result
// `known` is false, because the route that the node has in that time may be temporary.
func (w *nodeMonitor) address(ctx context.Context) (address string, known bool) {
	ctx, cancel := context.WithTimeout(ctx, portalTimeout)
	defer cancel()
	seen, err := w.network.observedAddress(ctx, w.portal)
	return seen.String(), err == nil
}

// portalOf returns the portal at which a session has logged in, or "" if the session has just ended.
func portalOf(session string) string {
	all, _ := filepath.Glob(filepath.Join(session, "device/connection*/iscsi_connection/*")) // the pattern is correct
	for _, dir := range all {
		host, _ := readSysfs(filepath.Join(dir, "persistent_address"))
		port, _ := readSysfs(filepath.Join(dir, "persistent_port"))
		if net.ParseIP(host) != nil && port != "" {
			return net.JoinHostPort(host, port)
		}
	}
	return ""
}

// registerAgain makes kubelet ask for the node's id again. Kubelet asks whenever the registrar's socket appears, so
// registerAgain renames the socket to a name that kubelet ignores, and back. If there is no socket, kubelet will ask
// when the registrar starts.
func registerAgain(socket string) error {
	if i, err := os.Lstat(socket); err == nil && time.Since(i.ModTime()).Abs() < registrationGrace {
		return nil // a registration that is under way could fail
	}
	_ = os.Chtimes(socket, time.Time{}, time.Now()) // if this fails, the next attempt only comes sooner
	aside := filepath.Join(filepath.Dir(socket), "."+filepath.Base(socket))
	// If an earlier process has died between the two renames, the second rename here restores the socket.
	for _, step := range [][2]string{{socket, aside}, {aside, socket}} {
		if err := os.Rename(step[0], step[1]); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("registering with kubelet again: %w", err)
		}
	}
	return nil
}
