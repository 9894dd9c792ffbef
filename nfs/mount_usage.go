package nfs

import (
	"maps"
	"net/netip"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// NFS version 3 has no sessions, and a client does not mount again after a failover. So the calls that arrive are the
// only evidence of who has mounted a share, and at which address.

const (
	// maxMountUses bounds the table. While it is full, further mounts are not recorded.
	maxMountUses = 4096
	// idleDisconnect tells two kinds of closed connections apart. Kernels close that of an idle mount after five
	// minutes. A connection that closes sooner after its last call belonged to a program that has ended without UMNT.
	idleDisconnect = 2 * time.Minute
	// idleMountLifetime is how long an idle mount without a connection is remembered. It covers nightly jobs.
	idleMountLifetime = 25 * time.Hour
)

// MountUse says that a client uses a share at one address of this server. Nodes send it to each other as JSON.
type MountUse struct {
	Share     ids.Volume    `json:"share"`
	Client    netip.Addr    `json:"client"`
	Server    netip.Addr    `json:"server"`    // the address that the client calls
	Idle      time.Duration `json:"idle"`      // the time since its last call
	Connected bool          `json:"connected"` // the connection of that call is still open
	// ExpiresIn is how much longer the mount of a program that has ended is remembered. It is 0 for all others.
	ExpiresIn time.Duration `json:"expires_in,omitempty"`
}

type mountKey struct {
	share          ids.Volume
	source, server netip.Addr
}

type mountActivity struct {
	conn      uint64    // the connection of the last call
	called    time.Time // the time of that call
	connected time.Time // when that connection was last seen open
}

func (a mountActivity) hasExpired(now time.Time) bool {
	if a.connected.Sub(a.called) < idleDisconnect {
		return now.Sub(a.connected) > idleDisconnect
	}

	return now.Sub(a.connected) > idleMountLifetime
}

// mountUsage records which clients use which shares. Its zero value is empty.
type mountUsage struct {
	mu   sync.Mutex // guards uses
	uses map[mountKey]mountActivity
}

func (m *mountUsage) record(key mountKey, conn uint64, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.uses == nil {
		m.uses = map[mountKey]mountActivity{}
	}

	if len(m.uses) < maxMountUses || !m.uses[key].called.IsZero() {
		m.uses[key] = mountActivity{conn: conn, called: now, connected: now}
	}
}

func (m *mountUsage) forget(isGone func(mountKey) bool) {
	m.mu.Lock()
	defer m.mu.Unlock()

	maps.DeleteFunc(m.uses, func(key mountKey, _ mountActivity) bool { return isGone(key) })
}

// list returns the mounts in use, and forgets those that have expired. The parameter open has the open connections.
func (m *mountUsage) list(open map[uint64]bool, now time.Time) (all []MountUse) {
	m.mu.Lock()
	defer m.mu.Unlock()

	for key, activity := range m.uses {
		if open[activity.conn] {
			activity.connected = now
			m.uses[key] = activity
		}

		if activity.hasExpired(now) {
			delete(m.uses, key)
			continue
		}

		use := MountUse{Share: key.share, Client: key.source, Server: key.server,
			Idle: now.Sub(activity.called), Connected: open[activity.conn]}
		if !use.Connected && activity.connected.Sub(activity.called) < idleDisconnect {
			use.ExpiresIn = idleDisconnect - now.Sub(activity.connected)
		}

		all = append(all, use)
	}

	return all
}

// recordUse notes that the caller uses a share, also if this node does not serve it.
func (c *call) recordUse(share ids.Volume) {
	c.srv.usage.record(mountKey{share, c.from.source, c.rpc.Server.Addr()}, c.rpc.Conn, time.Now())
}

// forgetUse notes that a client has unmounted a path at one address of this server.
func (s *Server) forgetUse(source, server netip.Addr, path string) {
	if e, _, err := findExport(s.cfg.Exports.All(), path); err == nil {
		s.usage.forget(func(key mountKey) bool { return key == mountKey{e.ID, source, server} })
	}
}

// MountsInUse returns the mounts of the clients that the exports admit, in no order. It also samples which connections
// are open, so it should be called at least once a minute.
func (s *Server) MountsInUse() (all []MountUse) {
	exports := map[ids.Volume]*Export{}
	for _, e := range s.cfg.Exports.All() {
		exports[e.ID] = e
	}

	for _, use := range s.usage.list(s.rpc.OpenConns(), time.Now()) {
		e, from := exports[use.Share], s.origin(use.Client, use.Server)
		if e == nil {
			continue
		}

		if _, isAdmitted := e.rule(from); isAdmitted {
			use.Client = from.stable
			all = append(all, use)
		}
	}

	return all
}
