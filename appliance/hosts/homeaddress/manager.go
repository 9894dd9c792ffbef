package homeaddress

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/hosts/locality"
	"github.com/pmsapp/pmsapp/appliance/hosts/vip"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/await/tick"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
)

const (
	// pollInterval is how often a node checks its connections and sessions.
	pollInterval = 250 * time.Millisecond
	// idleInterval replaces it in a cluster without home addresses.
	idleInterval = 2 * time.Second
	// faultAfter is how long a node may fail to bind a home address before it reports a fault. The delay gives the
	// former holder time to release the address.
	faultAfter = 2 * time.Second
	// leaveTimeout is how long a node that is about to exit waits for the leader to take its address.
	leaveTimeout = time.Second
	// overlapLimit applies when an address fails back. The leader keeps the address until the home node reports that it
	// has bound it, but at most for this time.
	overlapLimit = time.Second
)

// Cluster is the part of *cluster.Cluster that this package uses.
type Cluster interface {
	calls.Cluster
	Leader() ids.Node
}

// Targets is the part of *targets.Registry that this package uses.
type Targets interface {
	SessionAddresses() map[ids.Volume]netip.Addr
	IsDeadEnd(a netip.Addr, isBehind bool) bool
	HasUnservedLogin(netip.Addr) bool
	LastHost(netip.Addr) netip.Addr
	Leave(netip.Addr)
	RecentLogins(age time.Duration) map[ids.Volume]bool
}

// Config is what a Manager needs of its node.
type Config struct {
	Cluster Cluster
	// Call makes an RPC to another node. If the last direct call to that node has failed, it also tries by way of a
	// third node.
	Call      cluster.CallerFunc
	Spread    func() // makes the other nodes learn at once what is committed
	Targets   Targets
	Events    interface{ Add(event.Event) }
	IsLeaving func() bool // reports whether the node is about to exit
	StepsDown func() bool // reports whether its port in the network has a fault
	// StoresCatalog reports whether the writes to this node's catalog succeed in time.
	StoresCatalog func() bool
	// IsPartitioned reports whether this node reaches another one only by a direct cable or the bypass, which hosts
	// cannot use.
	IsPartitioned func(ids.Node) bool
	// MayBePartitioned is also true while the probes of the links are still finding that out.
	MayBePartitioned func(ids.Node) bool
	// DiagnoseStall is called when a node has missed a heartbeat. It reports whether the node runs, and only large
	// packets are lost on the way. It does not block.
	DiagnoseStall func(ids.Node) (losesLargePackets bool)
	// Virtual returns the virtual address and then the former one, with the iSCSI port. The home addresses use the same
	// port. Without a virtual address this node holds no home address.
	Virtual  func() []netip.AddrPort
	Network  func() vip.Config // how addresses are added; its Guardian is for the node's own home address
	Services func(portal netip.AddrPort) []vip.Service
	Log      *slog.Logger
}

// Manager holds home addresses on its node and, while that node leads, decides where all of them are. Its methods are
// safe for concurrent use.
type Manager struct {
	cfg     Config
	wake    chan struct{} // wakes Run; capacity 1
	leaving chan struct{} // closed by Leave
	leave   sync.Once
	clients connectionExchange
	hasOwn  atomic.Bool // the node has its own address, or tries to take it
	failed  atomic.Bool // set by Abandon

	// These belong to Run.
	held    map[netip.Addr]*holding
	tracker locality.Tracker

	mu sync.Mutex // guards the fields below
	// neededIndex is the Raft index that this node's copy of the catalog must have before the node takes its own home
	// address. The index comes from a heartbeat of the leader. It is 0 from the node's start until the first heartbeat,
	// and is reset to 0 when the node yields a contested address. giveUpIfStale raises it.
	neededIndex uint64
	wishes      []catalog.PreferredServer // the servers that this node's sessions suggest for their volumes
	states      map[netip.Addr]Holding    // the state of each address that is assigned to this node
	// The field heard is when the last heartbeat arrived. The field resumed is when heartbeats last resumed after a
	// gap.
	heard, resumed time.Time
	lag            catalogLag
	isBehind       bool           // at the last heartbeat this node's copy of the catalog was not advancing
	monitor        *leaderMonitor // nil: this node does not lead
}

// holding is an address that this node has, or tries to take.
type holding struct {
	*vip.Holder
	isOwn bool      // it is this node's own home address, wherever the catalog has it
	had   time.Time // when the node last had it, or began to take it
	sent  time.Time // when the leader found that it returns to its node; zero: it does not
	lost  time.Time // when this node found that its own address has failed over; zero: it has not
}

// New returns the Manager of a node. Run has to be called as well.
func New(cfg Config) *Manager {
	return &Manager{cfg: cfg, wake: make(chan struct{}, 1), leaving: make(chan struct{}),
		held: map[netip.Addr]*holding{}}
}

// virtual returns the virtual address, which is invalid if there is none.
func (k *Manager) virtual() netip.AddrPort {
	if all := k.cfg.Virtual(); len(all) > 0 {
		return all[0]
	}

	return netip.AddrPort{}
}

// Wake makes Run check at once which addresses this node is to hold. It is called when the catalog or the leadership
// has changed.
func (k *Manager) Wake() {
	select {
	case k.wake <- struct{}{}:
	default:
	}
}

// Leave is called when the node is about to exit, after Config.IsLeaving has become true. It waits up to leaveTimeout
// for the node's home address to fail over to the leader.
func (k *Manager) Leave(ctx context.Context) {
	k.leave.Do(func() { close(k.leaving) })
	await.Within(ctx, leaveTimeout, func() bool {
		h, has := k.cfg.Cluster.State().HomeOf(k.cfg.Cluster.Self())
		return !has || h.AtLeader && (!k.hasOwn.Load() || k.cfg.Cluster.IsLeader()) || k.cfg.Cluster.Leader().IsZero()
	})
}

// Abandon is called instead of Leave if the node exits because of a failure. It releases the node's addresses without
// the leader. Otherwise a local guest would log in here again, and wait for a catalog that does not advance any more.
func (k *Manager) Abandon(ctx context.Context) {
	k.failed.Store(true)
	k.Wake()
	await.Within(ctx, leaveTimeout, func() bool { return !k.hasOwn.Load() })
}

// Run holds the addresses that this node is to have, until ctx ends.
func (k *Manager) Run(ctx context.Context) {
	ticker, idle := tick.New(pollInterval), tick.New(idleInterval)

	for ticks := ticker.Next(); ; {
		select {
		case <-ctx.Done():
			k.setLeading(ctx, false)
			k.hold(nil)
			return
		case <-k.wake:
		case <-ticks:
			k.collectState()

			if len(k.cfg.Cluster.State().Homes) == 0 && len(k.held) == 0 {
				ticks = idle.Next()
				continue
			}
		}

		ticks = ticker.Next()
		st := k.cfg.Cluster.State()
		wanted := k.wantedAddresses(st)
		k.addReturning(st, wanted)
		k.keepDuringPartition(st, wanted)
		k.hold(wanted)
		k.setLeading(ctx, base.Leads(k.cfg.Cluster) && len(st.Homes) > 0)
	}
}

// wantedAddresses returns the home addresses that this node is to hold. The value in the map is true for the node's own
// home address, and false for one that it holds as the leader for another node.
func (k *Manager) wantedAddresses(st *catalog.State) map[netip.Addr]bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	all := map[netip.Addr]bool{}
	if k.failed.Load() {
		return all
	}
	for _, h := range st.Homes {
		isOwn, old := h.Node == k.cfg.Cluster.Self(), k.held[h.Address]
		if isOwn && old != nil && old.IsContested() && (k.isBehind || k.cfg.Cluster.Leader().IsZero()) {
			k.neededIndex = 0 // the leader has taken the address, but this node's catalog is too old to show it
		}
		isCurrent := k.neededIndex != 0 && st.Index >= k.neededIndex
		if k.virtual().IsValid() && (h.AtLeader && base.Leads(k.cfg.Cluster) || !h.AtLeader && isOwn && isCurrent) {
			all[h.Address] = isOwn
		}
	}
	return all
}

// addReturning adds to the map `wanted` the addresses that are failing back from the leader to their home nodes, so
// that the leader keeps them for up to overlapLimit. The leader learns of a failback before the home node does. If it
// released the address at once, hosts would connect while no node has it, and retry only after a second.
func (k *Manager) addReturning(st *catalog.State, wanted map[netip.Addr]bool) {
	for a, h := range k.held {
		home, exists := st.HomeAt(a)
		if !exists || home.AtLeader || h.isOwn || !base.Leads(k.cfg.Cluster) {
			h.sent = time.Time{}
			continue
		}
		if h.sent.IsZero() {
			h.sent = time.Now()
		}
		if time.Since(h.sent) < overlapLimit && !k.healthOf(home.Node).report.Holdings[a].IsBound {
			wanted[a] = false
		}
	}
}

// hold first releases the home addresses that are not in the map `wanted`, and then begins to hold the new ones in it.
func (k *Manager) hold(wanted map[netip.Addr]bool) {
	for a, h := range k.held {
		if isOwn, is := wanted[a]; !is || isOwn != h.isOwn || h.Interface() != k.cfg.Network().Interface {
			h.Release()
			k.cfg.Targets.Leave(a)
			delete(k.held, a)
		}
	}
	for a, isOwn := range wanted {
		if k.held[a] == nil {
			h := &holding{Holder: k.newHolder(a, isOwn), isOwn: isOwn, had: time.Now()}
			k.held[a] = h
			h.Hold()
		}
	}
	k.hasOwn.Store(slices.Contains(slices.Collect(maps.Values(wanted)), true))
}

// newHolder returns a Holder for a home address. The Holder does not treat an ARP answer for the address as a conflict
// at first, but assumes that it comes from the former holder. The reason is that the address was free when an admin
// added it, and some node has held it ever since.
func (k *Manager) newHolder(a netip.Addr, isOwn bool) *vip.Holder {
	c := k.cfg.Network()
	c.Addr, c.Services = a, k.cfg.Services(netip.AddrPortFrom(a, k.virtual().Port()))
	c.Kind, c.Log = "home address", k.cfg.Log.With("home", true)
	c.FormerConnections = func() []vip.Connection { return k.clients.ofFormerHolder(a) }
	c.WasHeldRecently = func() bool { return true }
	c.Policy = func() vip.ConflictPolicy {
		switch home, _ := k.cfg.Cluster.State().HomeAt(a); {
		case !isOwn && !home.AtLeader:
			return vip.PolicyLeave
		case !isOwn:
			return vip.PolicyInsist
		case k.mayHaveLost(), home.AtLeader && !k.cfg.Cluster.IsLeader():
			return vip.PolicyYield
		}
		return vip.PolicyDefend
	}
	if !isOwn {
		c.Guardian = nil
	}
	return vip.New(c)
}

// collectState gathers the state that is reported to the leader and the other nodes.
func (k *Manager) collectState() {
	st, now := k.cfg.Cluster.State(), time.Now()
	var entrances map[ids.Volume]netip.Addr
	if len(st.Homes) > 0 {
		entrances = k.cfg.Targets.SessionAddresses()
	}
	wishes := k.tracker.Observe(now, st, entrances)
	states, connections := map[netip.Addr]Holding{}, Connections{}
	for a, h := range k.held {
		x := Holding{IsBound: h.Bound()}
		if x.IsBound {
			h.had = now
			connections[a], _ = h.Connections() // after an error, hosts only notice a failover later
		}
		if x.IsBound || now.Sub(h.had) >= faultAfter {
			x.Fault = h.Fault()
		}
		states[a] = x
	}
	k.clients.setOwn(connections)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.wishes, k.states = wishes, states
}
