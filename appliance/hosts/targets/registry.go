package targets

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/target"
	"github.com/pmsapp/pmsapp/target/scsi"
)

// Config is what a Registry needs from the rest of the node.
type Config struct {
	Group   uint16                 // the target portal group of this node
	Portals func() []target.Portal // returns the portals of all storage nodes, and the virtual address; must not block
	// The function Certain brings the Registry up to date by calling Apply, and reports whether the list of exports is
	// known to be complete: this node leads, and a quorum has confirmed its leadership after Certain was called
	// (invariant 11, no stale answers). Only then is a host told that a target does not exist, because the host may
	// give up its disk for good. Certain is called without a lock.
	Certain func() bool
	// The function Current waits, with a timeout, until Apply has seen everything that was committed to the catalog
	// before the call. After the timeout isCurrent is false, and hasLeader tells whether a leader has answered. Unlike
	// Certain it can succeed on any node. It is called without a lock, and may be nil.
	Current func() (isCurrent, hasLeader bool)
	Hold    func() time.Duration // returns hold_timeout
	Peers   scsi.Peers           // forwards commands to the nodes that serve their units
	Cluster ids.Cluster          // is a part of the name of the target that hosts with mapped LUNs share
	// Verifier has the credentials of nodes that log in to check the LUNs at a portal. If it has no secret, no node
	// can.
	Verifier       iscsi.Auth
	Floating       FloatingAddresses  // nil: no login is relayed
	Now            func() time.Time   // time.Now if nil
	SessionStarted func(SessionStart) // must not block; may be nil
	// The function Record commits to the catalog that an initiator port has opened a disk that it had to open, and then
	// calls the function done. The argument fence is the disk's Fence.Index. The function Stale is called for a host
	// that is denied such a disk after its login. Both must not block.
	Record func(disk ids.Volume, fence uint64, o Opener, done func(error))
	Stale  func(l target.Login, why error)
	Log    *slog.Logger
}

// Registry has the targets that hosts use. It is told two things, in any order: which volumes hosts may use, according
// to the catalog (Apply), and which volumes this node serves (Serve, Wait, Standby). From the catalog's list it makes
// the views (a target as certain initiators see it), and one unit for each volume in them. Whether this node serves a
// volume decides if the unit executes I/O, holds it, or stands by. Its methods are safe for concurrent use.
type Registry struct {
	cfg Config

	mu    sync.Mutex // guards the fields below
	views map[viewKey]*view
	// closing has the exports and hosts whose views are about to end or change. Their logins are refused meanwhile.
	closing         map[viewOwner]struct{}
	restrictions    []*restriction              // logins from addresses that are about to lose a view are refused, too
	loginBackoff    loginBackoff                // delays logins after failures
	attempts        map[loginAttempt]time.Time  // the last login of each initiator from each address
	routes          map[*route]struct{}         // the logins that this node relays
	dials           failureStreaks              // failed connections of relays to other nodes
	lastHosts       map[netip.Addr]netip.Addr   // by floating address: where its last login came from
	unserved        failureStreaks              // logins that found no server, here or at the end of a relay
	droppedSessions map[portAtTarget]ids.Volume // the exported disks of the sessions that this node has ended
	barredLogins    map[barredLogin]lastRefusal // for BarredInitiators
	redirects       []Redirect                  // the logins that this node has sent elsewhere, oldest first

	started   time.Time
	usedPaths map[usedPath]time.Time // when each was last known to have a session

	index       uint64 // the newest Unit.Index
	units       map[ids.Volume]*unit
	devices     map[ids.Volume]servedDevice // the devices of the volumes that this node serves
	holdDevices map[ids.Volume]*holdDevice  // the devices that hold I/O; a volume is never in devices, too
}

// New returns a Registry without targets.
func New(cfg Config) *Registry {
	return &Registry{cfg: cfg, views: map[viewKey]*view{}, closing: map[viewOwner]struct{}{},
		routes: map[*route]struct{}{}, dials: failureStreaks{}, unserved: failureStreaks{},
		lastHosts: map[netip.Addr]netip.Addr{}, droppedSessions: map[portAtTarget]ids.Volume{},
		units: map[ids.Volume]*unit{}, devices: map[ids.Volume]servedDevice{},
		holdDevices: map[ids.Volume]*holdDevice{}, barredLogins: map[barredLogin]lastRefusal{},
		started: time.Now(), usedPaths: map[usedPath]time.Time{}}
}

// Apply updates the targets, and who may see what in them, to the catalog. The argument mapped lists each volume that
// is mapped to hosts, once; none of these is also in exports. If LUNs are added to or removed from a host, its sessions
// get UNIT ATTENTION 3Fh/0Eh. Sessions are dropped if their view has ended, or if their login would be refused now.
// Apply does not wait until they have ended.
func (r *Registry) Apply(exports []Export, hosts []Host, mapped []Unit) error {
	want := make(map[viewKey]viewConfig, len(exports)+len(hosts))
	units := append(make([]Unit, 0, len(mapped)+len(exports)), mapped...)
	for _, e := range exports {
		for _, t := range e.viewConfigs() {
			want[t.key] = t
		}
		units = append(units, e.Unit)
	}
	for _, h := range hosts {
		t := h.viewConfig(CommonName(r.cfg.Cluster))
		want[t.key] = t
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	ended := r.endViews(want)
	used := make(map[ids.Volume]struct{}, len(units))
	for _, u := range units {
		used[u.Volume] = struct{}{}
		r.setUnit(u)
	}
	var errs []error
	for key, t := range want {
		w := r.views[key]
		if w == nil {
			w = &view{target: scsi.NewTarget(key.target, r.cfg.Group), sessions: map[*session]struct{}{}}
			w.target.HasFixedMap = t.isExport()
			if r.cfg.Current != nil {
				w.target.Current = r.catchUp
			}
			if old := ended[t.owner]; old != nil {
				w.sessions = old.sessions // closeViews also has to wait for these sessions
			}
			r.views[key] = w
		}
		if err := r.setViewConfig(w, t); err != nil {
			errs = append(errs, err)
		}
	}
	for v, u := range r.units {
		if _, ok := used[v]; !ok {
			r.removeUnit(u)
		}
	}
	r.reroute()
	return errors.Join(errs...)
}

// endViews removes the views that are not in the map want, and those whose new configuration needs new sessions
// (canBecome). It drops their sessions, and returns the removed views, keyed by owner. The caller holds mu.
func (r *Registry) endViews(want map[viewKey]viewConfig) map[viewOwner]*view {
	losesUnit := map[ids.Volume]bool{}
	for key, w := range r.views {
		if t, ok := want[key]; w.isOwnRule() && (!ok || !w.canBecome(&t)) {
			losesUnit[w.owner.volume] = true
		}
	}

	ended := map[viewOwner]*view{}
	for key, w := range r.views {
		t, ok := want[key]
		if ok && !w.sameLogin(&t) {
			// The credentials have changed, so reset the backoff: the failed logins may have used the secret that is
			// valid now.
			r.loginBackoff.clearFailures(func(a loginAttempt) bool {
				isDiscovery := a.target == ""
				return (a.target == key.target || isDiscovery) && t.listsInitiator(a.initiator)
			})
		}
		if ok && w.canBecome(&t) && !losesUnit[w.owner.volume] {
			continue
		}
		delete(r.views, key)
		ended[w.owner] = w
		if w.isOwnRule() {
			// Remove the unit at once, so that commands in flight cannot reach the volume through another view.
			r.removeUnit(r.units[w.owner.volume])
		}
		w.drop(ErrUnexported, every)
	}
	return ended
}

// setViewConfig gives a view the configuration t. The caller holds mu, and has created the units that t names.
func (r *Registry) setViewConfig(w *view, t viewConfig) error {
	old := w.viewConfig
	w.viewConfig = t
	if !old.sameLogin(&t) || !old.from.Equal(t.from) {
		w.drop(ErrUnexported, func(l target.Login) bool { return t.checkLogin(l) != nil || l.User != t.chap.Name })
	}
	w.drop(ErrNotServed, r.belongsElsewhere(w))
	for s := range w.sessions { // before a new LUN appears
		if s.view == w {
			r.updateChecks(s)
		}
	}
	if slices.Equal(old.luns, t.luns) { // the same LUNs have the same units: a unit exists as long as it is in a view
		return nil
	}
	r.watchLUNs(w, old)
	luns, readOnly := map[uint16]*scsi.LU{}, map[uint16]bool{}
	for _, l := range t.luns {
		if u := r.units[l.Volume]; u != nil {
			luns[l.LUN] = u.lu
			if l.ReadOnly {
				readOnly[l.LUN] = true
			}
		}
	}
	if err := w.target.SetMap(luns, readOnly); err != nil {
		return fmt.Errorf("the LUNs of %s: %w", cmp.Or(t.owner.host, t.key.target), err)
	}
	return nil
}
