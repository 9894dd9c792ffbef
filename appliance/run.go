package appliance

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/access/webcert"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/catalogcache"
	"github.com/pmsapp/pmsapp/appliance/base/clustertime"
	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/base/views"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/hosts/homeaddress"
	"github.com/pmsapp/pmsapp/appliance/hosts/ownaddress"
	"github.com/pmsapp/pmsapp/appliance/hosts/serving"
	"github.com/pmsapp/pmsapp/appliance/hosts/shares"
	"github.com/pmsapp/pmsapp/appliance/hosts/singlepath"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/appliance/hosts/vip"
	"github.com/pmsapp/pmsapp/appliance/hosts/vip/vipclients"
	"github.com/pmsapp/pmsapp/appliance/hosts/virtualaddress"
	"github.com/pmsapp/pmsapp/appliance/monitor/metrics"
	"github.com/pmsapp/pmsapp/appliance/monitor/outages"
	"github.com/pmsapp/pmsapp/appliance/monitor/support"
	"github.com/pmsapp/pmsapp/appliance/network/linkwatch"
	"github.com/pmsapp/pmsapp/appliance/network/rpcforward"
	"github.com/pmsapp/pmsapp/appliance/nodes/power"
	"github.com/pmsapp/pmsapp/appliance/nodes/systemd"
	"github.com/pmsapp/pmsapp/appliance/nodes/timeouts"
	"github.com/pmsapp/pmsapp/appliance/storage/diskencryption"
	"github.com/pmsapp/pmsapp/appliance/storage/offline/poolmeta"
	"github.com/pmsapp/pmsapp/appliance/storage/pools"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/container"
	"github.com/pmsapp/pmsapp/internal/httplimit"
	"github.com/pmsapp/pmsapp/internal/ioloop"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/delegation"
	"github.com/pmsapp/pmsapp/replication/replica"
	"github.com/pmsapp/pmsapp/replication/throttle"
	"github.com/pmsapp/pmsapp/target"
)

// node is a running node. The fields before mu are set by the phases of the start (start.go), and do not change after
// that.
type node struct {
	cfg       config.Config
	log       *slog.Logger
	recentLog *support.Log // the last part of what was logged, for pmsapp support
	addrs     ownaddress.Addresses

	// What this machine is, and what it has:
	id           identity
	encryption   *diskencryption.Local // the encryption of its disks
	guardian     *vip.Guardian         // helps clients of shares to fail over if this process dies; may be nil
	catalogCache *catalogcache.Cache
	ioLoops      *ioloop.Group
	replicas     *replica.Store
	pools        *pools.Pools
	poolCopies   poolmeta.Flusher // updates their copies of names and file trees
	sockets      sockets

	// The cluster that it belongs to, and what it serves to hosts and to other nodes:
	cluster      *cluster.Cluster
	links        *linkwatch.Watch
	events       *events.Log
	recorder     *events.Recorder
	outages      *outages.Watch
	reservations *serving.ReservationManager
	targets      *targets.Registry
	offers       *serving.Offers       // which mirrors the targets use
	singlePath   *singlepath.Postponer // holds the I/O of hosts that have no path to their volume's server
	target       *target.Server
	shares       *shares.Server
	clusterTime  *clustertime.Time

	// The volumes that the leader has delegated to it:
	server     *delegation.Server // runs the mirrors of these volumes
	delegated  *serving.Delegated
	evacuation *serving.Evacuation // hands them back while this node cannot admit their hosts

	// What it does as the leader:
	lead       *leadership
	throttle   *throttle.Throttle // limits resyncs and scrubs
	controller *controller.Controller
	forwarder  *rpcforward.Caller      // carries the calls between a leader and the nodes that serve its volumes
	opener     *delegation.Opener      // opens mirrors on other nodes, which serve their volumes
	virtual    *virtualaddress.Manager // takes and releases the virtual address
	homes      *homeaddress.Manager    // holds home addresses, and moves volumes along with them
	vipClients vipclients.Tracker      // tracks connections to the virtual address on another node

	// What admins and monitoring use:
	subjects
	io     metrics.Volumes
	power  power.Monitor
	views  *views.Views // waits until this node reflects the catalog
	runner *base.Runner // runs the background loops
	api    *api.Server
	web    *httplimit.Server

	certificate *webcert.Own

	// What it does beyond the core:
	extend     func(Core) Extensions
	extensions Extensions
	hooks      Hooks

	timeouts     *timeouts.Applier
	refusals     refusalLimiter
	listenState  guardedListenState
	machineCheck machineCheck
	failed       chan error    // receives the error that stops the node; buffers one
	stop         chan struct{} // closed when the cluster is shut down
	stopOnce     sync.Once
	shutdown     *shutdown
	closeErr     error // the error from closing the cluster

	mu       sync.Mutex // guards the fields below
	tunables config.Reloadable
	leaving  bool // the node is stopping: it must not be elected, and gets no volume to serve
}

// processState is the state that survives when Serve restarts the node within the same process.
type processState struct {
	log        *slog.Logger
	recentLog  *support.Log
	check      Check
	extend     func(Core) Extensions
	reloads    <-chan config.Reloadable
	encryption *diskencryption.Local
}

// run runs a node until ctx ends. It returns when all parts of the node have stopped, or systemd.StopLimit after they
// were asked to.
//
// After a shutdown of the whole cluster it returns nil even if there was an error, so that the service manager does not
// restart the node. The exception is a shutdown for a power failure, under a service manager: run then waits for mains
// power and returns an error, so that the node is restarted.
func run(ctx context.Context, cfg config.Config, p processState) error {
	log := p.log
	release, err := p.encryption.Open(ctx, log)
	defer release()
	if ctx.Err() != nil {
		return nil
	} else if err != nil {
		return err
	}
	if cfg, err = ownaddress.ResolveNames(ctx, cfg, log); err != nil {
		return err
	}
	n := &node{cfg: cfg, log: log, recentLog: p.recentLog, failed: make(chan error, 1), stop: make(chan struct{}),
		tunables: cfg.Reloadable, machineCheck: machineCheck{check: p.check}, encryption: p.encryption,
		shutdown: newShutdown(log), power: power.Monitor{File: cfg.UPS, Log: log}, extend: p.extend}
	done := make(chan error, 1)
	began := time.Now()
	go func() { done <- n.run(ctx, p.reloads) }() // ends with the process at the latest
	err = n.shutdown.awaitExit(ctx, done)
	select {
	case <-n.stop:
		if err != nil {
			log.Error("the cluster was shut down, but this node did not end cleanly", "err", err)
		}
		if n.power.CausedShutdown(time.Now()) && (systemd.RestartsOnFailure() || container.Inside()) {
			return n.power.AwaitMains(ctx)
		}
		if container.Inside() { // A container that starts with its machine is also restarted after each exit.
			log.Warn("this node is shut down; restart its container to start it again")
			<-ctx.Done()
		}
		systemd.PreventRestart(log)
		return nil
	default:
	}
	if err != nil && systemd.IsManaged() && !errors.Is(err, errRestart) {
		systemd.AwaitMinLifetime(ctx, began)
	}
	return err
}

// run starts the node, waits, and stops it. Each phase of the start depends on the earlier phases, and registers a
// cleanup function with n.shutdown. The cleanup functions run in reverse order, also if a later phase fails.
func (n *node) run(ctx context.Context, reloads <-chan config.Reloadable) (err error) {
	defer func() { n.shutdown.closeAll(); err = errors.Join(err, n.closeErr) }()
	for _, phase := range []func(context.Context) error{
		n.openPower, // first, and so closed last: the UPS keeps the power on until then
		// This phase may replace the node's identity, so it comes before identify reads it.
		n.completeRejoin,
		n.identify,        // before anything is changed: it must be clear which node of which cluster this machine is
		n.forceNewCluster, // may replace the catalog, so it comes before the catalog is opened
		n.checkStartFaults,
		// This comes early, while this process is still small, because the guardian keeps a copy of its memory.
		n.startGuardian,
		// This comes before openCluster: the replica store records how many times this node's catalog was written, and
		// package cluster uses that record to detect a catalog that was reverted to an older copy (invariant 9, Votes).
		n.openReplicas,
		n.openSockets, // before anything runs: if a port is in use, the admin has to be told at once
		n.openCluster, // from here on other nodes call this one; most calls wait for the end of the start
		n.openTargets, // the iSCSI targets for hosts and other nodes, and the NFS server
		n.closeIfSuperseded,
		n.openLeader, // what this node does when it leads
		n.openAdmin,  // the subjects and the extensions, which use everything above
		n.checkExtensions,
	} {
		if err := phase(ctx); errors.Is(err, errStopped) {
			return nil
		} else if err != nil {
			return err
		}
	}
	n.timeouts.Apply()  // applies the timeouts that admins have set for the cluster
	close(n.lead.ready) // from now on the node acts on what the cluster reports
	n.lead.hasReachedFloor()

	var work sync.WaitGroup
	loops, cancel := context.WithCancel(context.Background())
	n.startServers(loops, &work)
	n.log.Info("node runs", "name", n.cfg.Name, "node", n.cluster.Self().String(), "cluster", n.id.cluster.String(),
		"api", n.sockets.api.Addr().String())

	cause := n.awaitStop(ctx, reloads)

	n.log.Info("stopping")
	n.setLeaving()
	n.hooks.notifyChanged() // Extensions cancel their jobs, because an API request may be waiting for one.
	stop, stopped := context.WithTimeout(context.Background(), 10*time.Second)
	defer stopped()
	if cause == nil {
		n.poolCopies.Flush(stop) // while there still is a leader
	}
	// 1. Other nodes take over before this one stops serving. So hosts wait for milliseconds, and not until the others
	//    have noticed the end.
	if cause == nil && !n.isClusterShutdown() {
		n.homes.Leave(stop) // first, because QEMU pauses if its address moves right after its volume
	}
	n.evacuateVolumes(stop, cause)
	n.handOver(stop, cause)
	// 2. Hosts can no longer connect to this node. Otherwise they would reconnect to it during the remaining steps.
	if cause != nil {
		n.homes.Abandon(stop)
	}
	n.lead.close()
	n.sockets.closeHostSockets()
	n.shares.CloseSockets()
	// 3. No new API request is accepted, and those under way finish. They need everything that is closed below. A
	//    superseded node does not wait for them, because each further write would diverge from the newer cluster.
	n.shutdown.waitingFor("an admin's requests")
	if errors.Is(cause, cluster.ErrSuperseded) || n.web.Shutdown(stop) != nil { // abort the remaining requests
		n.web.Close()
	}
	// 4. The mirrors end. I/O that they still hold fails with block.ErrEnded, and the hosts repeat it elsewhere.
	//    After this nothing changes the catalog any more.
	n.shutdown.waitingFor("the mirrors' commands on disks")
	if !n.isClusterShutdown() {
		// delegated volumes are still served by their nodes, until the next leader fences those nodes
		n.opener.StopLeading()
	}
	n.controller.Close(errNodeStops)
	n.server.Close(errNodeStops)
	// 5. The sessions of hosts and of other leaders end. Commands on replicas finish.
	n.shutdown.waitingFor("the hosts' commands")
	n.closeHostSessions(stop)
	// 6. The loops end. They release the virtual address, if the node still has it. After this function returns,
	//    everything that the phases have opened is closed, the last first: the cluster, and after it the replicas.
	n.shutdown.waitingFor("the virtual address, or another of the node's loops")
	cancel()
	work.Wait()
	n.sockets.virtualAPI.Wait()
	return cause
}

// startServers starts everything that runs in the background. The loops end with ctx, and the network servers when
// their sockets are closed. The code that holds the floating addresses or serves hosts is started here, because a panic
// in it must stop the node, so that another node takes over. All other background work belongs in loops.go.
func (n *node) startServers(ctx context.Context, work *sync.WaitGroup) {
	work.Go(func() { n.lead.run(ctx) })
	work.Go(func() { n.failOnServeError("the API", n.web.ServeTLS(n.sockets.api, "", "")) })
	work.Go(func() {
		if n.awaitFloor(ctx) {
			n.startServing(ctx, work)
		}
	})
}

// startServing starts the part of the background work that needs a catalog at the floor.
func (n *node) startServing(ctx context.Context, work *sync.WaitGroup) {
	work.Go(func() { n.homes.Run(ctx) })
	work.Go(func() {
		n.runner.Run(ctx, n.loops()...)
		n.fileRestore.Close()
	})
	for _, l := range n.sockets.portals {
		work.Go(func() { n.failOnServeError("the portal "+l.Addr().String(), n.target.Serve(l)) })
	}
	work.Go(func() { n.failOnServeError("the sessions of other nodes", n.target.Serve(n.sockets.routedSessions)) })
	work.Go(func() { n.shares.Run(ctx, n.fail) })
}

// setLeaving notes that this node is stopping.
func (n *node) setLeaving() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.leaving = true
}

func (n *node) isLeaving() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.leaving
}

// awaitStop returns when the node has to stop. The error is nil unless a failure is the reason.
func (n *node) awaitStop(ctx context.Context, reloads <-chan config.Reloadable) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-n.stop:
			return nil
		case err := <-n.failed:
			n.log.Error("the node ends", "err", err)
			return err
		case r := <-reloads:
			n.reload(r)
		}
	}
}

// errNodeStops is the cause with which the mirrors of a node that stops are closed.
var errNodeStops = errors.New("the node stops")

// closeHostSessions ends the iSCSI sessions of hosts and of other nodes, and the connections of the clients of shares.
func (n *node) closeHostSessions(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if err := n.target.Shutdown(ctx); err != nil {
		n.log.Debug("sessions were dropped", "err", err)
	}
	if err := n.shares.Shutdown(ctx); err != nil {
		n.log.Debug("clients of shares were dropped", "err", err)
	}
}

// fail stops the node with an error.
func (n *node) fail(err error) {
	select {
	case n.failed <- err:
	default: // the node is stopping already
	}
}

// failOnServeError stops the node if the accept loop of a listener (iSCSI or HTTPS) has ended with an error. Errors
// that the node's own shutdown causes are ignored.
func (n *node) failOnServeError(what string, err error) {
	if err != nil && !errors.Is(err, target.ErrClosed) && !errors.Is(err, http.ErrServerClosed) &&
		!errors.Is(err, net.ErrClosed) {
		n.fail(fmt.Errorf("%s: %w", what, err))
	}
}

// reload applies the settings that can change while the node runs.
func (n *node) reload(r config.Reloadable) {
	n.mu.Lock()
	n.tunables = r
	n.mu.Unlock()
	n.timeouts.Apply()
	n.log.Info("the configuration was read again; names, addresses and timeouts.cluster need a restart")
}
