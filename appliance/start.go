package appliance

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/pmsapp/pmsapp/appliance/access/admintoken"
	"github.com/pmsapp/pmsapp/appliance/access/webcert"
	"github.com/pmsapp/pmsapp/appliance/admin/lunverify"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/catalogcache"
	"github.com/pmsapp/pmsapp/appliance/base/clustertime"
	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/base/views"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/appliance/hosts/exports"
	"github.com/pmsapp/pmsapp/appliance/hosts/ownaddress"
	"github.com/pmsapp/pmsapp/appliance/hosts/ports"
	"github.com/pmsapp/pmsapp/appliance/hosts/serving"
	"github.com/pmsapp/pmsapp/appliance/hosts/shares"
	"github.com/pmsapp/pmsapp/appliance/hosts/singlepath"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/appliance/hosts/vip"
	"github.com/pmsapp/pmsapp/appliance/hosts/virtualaddress"
	"github.com/pmsapp/pmsapp/appliance/monitor/metrics"
	"github.com/pmsapp/pmsapp/appliance/network/rpcforward"
	"github.com/pmsapp/pmsapp/appliance/nodes/memlimit"
	"github.com/pmsapp/pmsapp/appliance/nodes/timeouts"
	"github.com/pmsapp/pmsapp/appliance/storage/luks"
	"github.com/pmsapp/pmsapp/appliance/storage/pools"
	"github.com/pmsapp/pmsapp/appliance/web"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/ioloop"
	"github.com/pmsapp/pmsapp/internal/version"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/delegation"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/replication/remote"
	"github.com/pmsapp/pmsapp/replication/replica"
	"github.com/pmsapp/pmsapp/replication/throttle"
	"github.com/pmsapp/pmsapp/target"
	"github.com/pmsapp/pmsapp/target/scsi"
)

// This file has the phases of a node's start, in their order: see node.run.

// openPower is the first phase of the start, so that the session with the NUT server of the UPS is closed last. That
// server delays cutting the power while the session is open.
func (n *node) openPower(context.Context) error {
	n.shutdown.onClose("the server of the UPS", n.power.Close)
	return nil
}

// identity is what the state directory says about this machine.
type identity struct {
	cluster ids.Cluster
	witness bool
}

// witnessGCPercent makes Go's garbage collector run more often than usual on a witness, which has little memory, and
// little else to do.
const witnessGCPercent = 50

// identify finds out which node of which cluster this machine is.
func (n *node) identify(context.Context) (err error) {
	if n.id.cluster, n.id.witness, err = cluster.PeekIdentity(n.cfg.State); err != nil {
		return err
	}
	if n.id.witness {
		debug.SetGCPercent(witnessGCPercent)
	}
	n.catalogCache = catalogcache.Open(n.cfg.State, n.id.cluster, n.log)
	at, withCables := listenState{address: cachedAddresses(n.catalogCache.Get(), n.cfg)}, n.cfg
	n.listenState.set(at)
	withCables.Address.Links = at.address.Links
	n.addrs, err = ownaddress.Advertise(withCables)
	return err
}

// startGuardian starts the guardian of the virtual address, a process that outlives this one: see vip.Guardian.
func (n *node) startGuardian(context.Context) (err error) {
	v, set := n.cfg.Virtual, n.catalogCache.Get().Virtual
	isSetByAdmin := set.IsSet() && !set.Portal.Addr().IsLoopback() && !n.id.witness
	if !isSetByAdmin && (v.Portal == "" || v.Interface == "") {
		return nil
	}
	if n.guardian, err = vip.NewGuardian(v.Lifetime, n.log); err != nil {
		n.log.Warn("the guardian of the virtual address did not start; if this process dies, clients of shares find "+
			"the next "+
			"leader some seconds later", "err", err)
	}
	n.shutdown.onClose("the virtual address's guardian", n.guardian.Close) // after the address was released
	return nil
}

// openReplicas opens the node's pools, and the replicas in them. No leader can fence the replicas until the later phase
// openCluster has run. At shutdown they are closed after the cluster.
func (n *node) openReplicas(context.Context) (err error) {
	if n.ioLoops, err = ioloop.Start(ioloop.Config{}); err != nil {
		n.log.Warn("small requests need more processor time, because the kernel refuses asynchronous I/O; "+
			"raise fs.aio-max-nr and restart the node", "err", err)
	}
	n.shutdown.onClose("the loops for small requests", n.ioLoops.Close)
	n.replicas, err = replica.OpenStore(replica.Config{Dir: n.cfg.State, Cluster: n.id.cluster, Log: n.log,
		Loops:       n.ioLoops,
		Cache:       memlimit.Percent(n.cfg.ReadCache),
		Pace:        func(ctx context.Context, bytes int64) error { return n.throttle.Wait(ctx, bytes) },
		VerifyRate:  func() int64 { return n.Tunables().Scrub.Rate << 20 },
		MayWrite:    func(version int) bool { return n.pools.MayWrite(version) },
		NewPoolSize: n.cfg.NewPoolSize,
		Writes:      func() catalog.WriteCount { return n.cluster.WriteCount() }})
	if err != nil {
		return err
	}
	n.shutdown.onClose("the replicas' disks", n.replicas.Close)
	n.pools = pools.New(n.cfg.State, n.replicas, n.log)
	if n.encryption.Encrypted {
		n.pools.UseMapper(luks.Devices{Root: n.encryption.Root, Ring: &n.encryption.Ring, Cluster: n.id.cluster})
	}
	n.shutdown.onClose("the disks of pools that are being opened", n.pools.Close)
	if n.id.witness {
		if len(n.cfg.Pools) > 0 {
			return errors.New("pools: a witness has none: take them out of the configuration, or join again without " +
				"--witness")
		}
		return nil
	}
	if err := n.pools.OpenAll(n.cfg.Pools); err != nil {
		return err
	}
	if hasLargePoolMaps(n.pools.Open()) {
		debug.SetGCPercent(largePoolsGCPercent)
	}
	if len(n.pools.Open())+len(n.pools.Missing()) == 0 {
		n.log.Warn("this node has no pool, so it can hold no volume: name one in the configuration (pools), " +
			"or make one with pmsapp pool add")
	}
	return nil
}

// largePoolsGCPercent makes Go's garbage collector run more often on a node with large pools. Their maps may be most of
// the heap, and as much again would be garbage. The maps have few pointers, so a collection costs little more for them.
const largePoolsGCPercent = 40

// hasLargePoolMaps reports whether the pools on block devices have 4 TiB or more. A pool in a directory has no maps.
func hasLargePoolMaps(open []replica.PoolInfo) bool {
	var size int64
	for _, p := range open {
		if p.IsDevice {
			size += p.Size
		}
	}
	return size >= 4<<40
}

// openCluster makes the node take part in its cluster. From then on other nodes can call this one, and it can change
// the catalog. So the cluster is closed only after everything that uses it.
func (n *node) openCluster(ctx context.Context) (err error) {
	n.evacuation = serving.NewEvacuation()
	n.links, n.lead = n.newLinkWatch(), newLeadership(n)
	t, router := n.cfg.Timeouts.Cluster, n.links.Router
	n.sockets.routedSessions = router.Replicas()
	n.shutdown.onClose("the connections to other nodes", router.Close)
	n.cluster, err = cluster.Open(ctx, cluster.Config{Dir: n.cfg.State, Listen: n.cfg.Address.Cluster,
		Advertise: n.addrs.Cluster, DescribeNode: n.describeNode, Evidence: n.replicas.CatalogWriteCounts(),
		HeartbeatTimeout: t.Heartbeat,
		ElectionTimeout:  t.Election, LeaseTimeout: t.Lease, Observer: n.lead, Log: n.log,
		DiskWrote: n.replicas.StateDiskWrote, ConfiguredPools: n.pools.Listed,
		Dial: router.DialCluster, Accept: router.Listen, Divert: router.Divert,
		Packet: n.links.Watcher.Deliver, Backup: n.serveBackupStream,
		Replicas: n.reportReplicas, Encrypted: n.encryption.Encrypted,
		HasOddCatalog: warning.HasOddCatalog, LateHandler: n.subjectHandler, IsQuery: isQuery}, n.rpcHandlers())
	if err != nil {
		return err
	}
	n.links.Cluster = n.cluster
	n.timeouts = &timeouts.Applier{File: n.Tunables, State: n.cluster.State, Mirrors: n.localMirrors, Log: n.log}
	router.UseKeys(n.cluster.ProbeKeys)
	n.shutdown.onClose("the catalog's disk, and calls of other nodes", func() { n.closeErr = n.cluster.Close() })
	n.shutdown.onClose("", func() { close(n.lead.stopped) })
	n.pools.SetCatalog(n.cluster.State)
	n.recorder = events.NewRecorder(n.cluster)
	n.events = events.New(n.recordEvents, n.cluster.State, n.log)
	n.replicas.ReportUnverified(n.reportUnverified)
	n.shutdown.onClose("", func() { n.replicas.ReportUnverified(nil) })
	n.outages = n.newOutageWatch()
	n.certificate, err = webcert.NewOwn(n.issueCertificate)
	n.web = webcert.NewServer(n.certificate, n.cfg.API, n.uploadedCertificate, n.log)
	return err
}

// issueCertificate returns a certificate for the names and addresses that this node has now.
func (n *node) issueCertificate() (tls.Certificate, error) {
	cfg := n.cfg
	if !n.id.witness {
		cfg.Virtual = virtualaddress.Overridden(cfg.Virtual, n.cluster.State().Overrides.Virtual, cfg.Name)
	}

	return n.cluster.WebCertificate(webcert.Names(cfg, n.addrs.API))
}

// openTargets creates the NFS server and the iSCSI target. The target serves hosts, and also other nodes that use this
// node's replicas.
func (n *node) openTargets(ctx context.Context) error {
	group, err := n.portalGroup(ctx)
	if err != nil {
		return err
	}
	portals := func() []target.Portal {
		st := n.cluster.State()
		return exports.DiscoveryPortals(st, st.VirtualPortal(n.cfg.Virtual.Portal))
	}
	hold := func() time.Duration { return n.timeouts.Current().Hold }
	n.reservations = serving.NewReservationManager(n.cluster, n.cfg.Virtual.Portal != "")
	n.shutdown.onClose("answers about reservations", n.reservations.Close) // after the target, before the cluster
	n.singlePath = singlepath.New(singlepath.Config{Self: n.cluster.Self(), State: n.cluster.State,
		Leads:  n.cluster.IsLeader,
		Survey: n.surveyPaths,
		Recall: func(v ids.Volume) { n.controller.Recall(v) }})
	n.targets = targets.New(targets.Config{Group: group, Portals: portals, Certain: n.targetsAreCertain, Hold: hold,
		Current: n.targetsAreCurrent, Peers: scsi.Peers{Forward: targets.RetryDescribes(n.reservations.Forward, hold),
			Groups: n.reservations.Groups, Postpones: n.singlePath.Postpones},
		Cluster: n.id.cluster, Verifier: lunverify.Verifier(n.cluster), Log: n.log,
		Floating:       n.floatingAddresses(),
		Stale:          n.recordRefusedLogin,
		Record:         n.recordOpener,
		SessionStarted: func(b targets.SessionStart) { n.io.Of(b.Volume).Began(b.HasWaited, b.Lost) }})
	n.reservations.Targets = n.targets
	n.offers = serving.NewOffers(n.targets)
	var stopClock func()
	n.clusterTime, stopClock = clustertime.Start(n.cluster, n.log)
	n.shutdown.onClose("the comparison of clocks", stopClock)
	n.shares, err = shares.NewServer(shares.ServerConfig{Sockets: n.sockets.nfs, Cluster: n.cluster, Events: n.events,
		Now:  n.clusterTime.Date,
		Hold: hold, OpenSnapshot: n.openSnapshot, Stale: n.noteStaleHandle, Current: n.isCatalogCurrent, Log: n.log,
		Writable:      n.writableBytes,
		GuestRequests: func() int64 { return n.throttle.GuestRequests() }})
	if err != nil {
		return fmt.Errorf("the NFS server: %w", err)
	}
	// The NFS server is closed after the controller, so that all mirrors have answered its requests by then.
	n.shutdown.onClose("clients' calls to shares", n.shares.Close)
	replicas := remote.NewServer(remote.ServerConfig{Cluster: n.id.cluster, Node: n.replicas, Log: n.log})
	n.shutdown.onClose("other nodes' commands on disks of this one", replicas.Wait) // after the target
	offers := loginProvider{hosts: n.targets, state: n.cluster.State}
	if !n.id.witness {
		offers.peers = func() *targets.NodeTarget {
			return targets.NewNodeTarget(n.cluster.Self(), n.cluster.SessionKeys()[0], replicas)
		}
	}
	n.target, err = target.New(target.Config{Provider: offers, Log: n.log, Group: group,
		GroupOf:            n.portalGroupFunc(group),
		LocalInitiatorAddr: ports.StableSource, Refused: n.recordRefusedLogin,
		IsAuthFailureFinal: n.targets.IsAuthFailureFinal,
		IsPeerTarget:       targets.IsNodeTarget,
		Tunables:           timeouts.ForTarget(n.cfg.Timeouts.Hosts),
		TLS:                n.cluster.ReplicaServerTLS, Route: n.targets.Route, Loops: n.ioLoops})
	if err != nil {
		return fmt.Errorf("the target: %w", err)
	}
	return nil
}

// targetsAreCertain updates the iSCSI targets from the catalog, and reports whether they certainly include every
// committed export. That requires a quorum to confirm that this node leads.
func (n *node) targetsAreCertain() bool {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	return n.cluster.VerifyLeader(ctx) && n.lead.applyExports() == nil
}

// targetsAreCurrent reports whether the iSCSI targets reflect every catalog command that was committed before the call.
// It waits a few seconds for them to catch up. If they do not, the node hands its volumes back.
func (n *node) targetsAreCurrent() (isCurrent, hasLeader bool) {
	isCurrent, hasLeader = n.views.ConfirmCurrent(context.Background())
	if hasLeader && !isCurrent {
		n.evacuation.NoteLag()
	}

	return isCurrent, hasLeader
}

func (n *node) isCatalogCurrent(ctx context.Context) bool { return n.views.IsCurrent(ctx) }

// openLeader creates the parts that serve volumes. The controller and the holder of the virtual address work while this
// node leads. delegation.Server serves the volumes that another leader delegates to this node.
func (n *node) openLeader(context.Context) (err error) {
	self, catalog := n.cluster.Self(), &catalogProposer{c: n.cluster}
	n.throttle = throttle.New(n.timeouts.ResyncLimits)
	dialer := keyedDialer{
		self: self, local: n.replicas,
		recoveryTimeout: func() time.Duration { return n.timeouts.Current().Peers.Recovery },
		onDiskStall:     n.cluster.ProbeDisk,
		remote: remote.DialerConfig{Cluster: n.id.cluster, Self: self, Portal: n.links.PeerPortal, Log: n.log,
			Dial: n.links.DialReplicas, Loops: n.ioLoops,
			CompressesGuests: func() bool { return n.cluster.State().ReplicaTLS.CompressesGuests },
			Timeouts:         func() initiator.Timeouts { return timeouts.ForInitiator(n.timeouts.Current().Peers) }},
		keys: n.cluster.SessionKeys, tls: n.cluster.ReplicaClientTLS, state: n.cluster.State}
	n.forwarder = rpcforward.NewCaller(n.cluster)
	n.opener = delegation.NewOpener(delegation.OpenerConfig{Call: n.callServer, Log: n.log})
	n.delegated = serving.NewDelegated(n.reservations, n.offers, n.timeouts.ApplyHold,
		func(v ids.Volume) { n.io.Of(v).Closed() })
	n.server = delegation.NewServer(delegation.ServerConfig{Self: self, Dialer: dialer, Call: n.callOpener,
		Observer: n.delegated, Open: n.openAsServer, Election: n.timeouts.LongestElection, Budget: n.throttle,
		Log: n.log})
	n.delegated.Server = n.server
	n.controller, err = controller.New(timeouts.ControllerConfig(n.cfg), controller.Deps{Self: self, Catalog: catalog,
		Dialer:   dialer,
		Cluster:  controllerCluster{catalog, n.leadershipReport, n.spaceForResyncs},
		Observer: n.lead, Files: n.shares, Log: n.log, Physical: exports.PhysicalBlock, Budget: n.throttle,
		OpenMirror: n.openAsLeader, OpenAt: n.openRemoteMirror, SuspectServer: n.opener.Suspect,
		Tunables:     timeouts.ForMirror(n.cfg.Timeouts),
		ReclaimTrash: n.reclaimTrash, MeasureSnapshots: n.measureSnapshots,
		CopySizes: n.copySizes, HostsWithoutSession: n.hostsWithoutSession})
	if err != nil {
		return fmt.Errorf("the controller: %w", err)
	}
	n.timeouts.Target, n.timeouts.Controller = n.target, n.controller
	n.virtual = n.newVirtualAddresses()
	n.homes = n.newHomeAddresses()
	return nil
}

// openAdmin makes the subjects, the API, and the metrics.
func (n *node) openAdmin(context.Context) (err error) {
	n.runner = &base.Runner{Log: n.log, OnPanic: n.reportPanic, RecheckEvery: 2 * time.Second}
	n.views = views.New(views.Config{Cluster: n.cluster, Log: n.log,
		Local: []func(context.Context) error{n.controller.AwaitObserver, n.targets.AwaitSizes}})

	n.connectSubjects()

	n.api = api.NewServer(api.ServerConfig{Node: n.admin, Accounts: n.accounts, Bindings: n.registry.Bindings(),
		Guards: n.registry.Guards(), AdminToken: n.adminDigest,
		Waits: n.refuseBelowFloor, Log: n.log})
	n.api.ConfirmRefusals(n.cluster.VerifyLeader)
	n.api.AuditTo(n.auditLog)
	n.api.RecordCalls(n.requests)
	n.api.KeepTasks(n.tasks)
	n.api.Own(admintoken.NewNodeToken(n.cluster, n.cfg.State, n.log))
	n.api.Metrics(metrics.Handler(n.cfg.Name, n.admin, &n.io, version.Short(), n.log))
	page, err := web.New(n.api)
	n.web.Handler = n.virtual.WatchAPI(page)
	return err
}

// uploadedCertificate returns the certificate that an admin has uploaded, also while there is no leader.
func (n *node) uploadedCertificate() catalog.WebCertificate {
	return n.catalogCache.WebCertificate(n.cluster.State())
}

// adminDigest returns the digest of the valid admin token. It is all zeros if the node does not know it yet.
func (n *node) adminDigest() (d [sha256.Size]byte) {
	admin := n.cluster.State().Admin
	if len(admin) == 0 { // no leader has sent this node the catalog yet
		admin = n.catalogCache.Get().Admin
	}
	copy(d[:], admin)
	return d
}
