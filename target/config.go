package target

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"

	"github.com/pmsapp/pmsapp/internal/ioloop"
	"github.com/pmsapp/pmsapp/internal/iscsi"
)

// Config is what New needs to make a Server.
type Config struct {
	Provider Provider
	Log      *slog.Logger // nil: nothing is logged
	// Group is the target portal group tag of this server's portals; 0 means 1. A session cannot span two groups, so
	// each node must have a group of its own.
	Group uint16
	// GroupOf, if not nil, returns the target portal group tag of the address to which an initiator connected. A
	// floating address has a portal group of its own. So initiators see the same target port before and after the
	// address moves to another node.
	GroupOf func(portal netip.AddrPort) uint16
	// LocalInitiatorAddr, if not nil, returns the address to use as Login.Remote when the initiator runs on this
	// machine. Such a connection is recognised by its source address, which equals the portal's address.
	LocalInitiatorAddr func(portal netip.Addr) netip.Addr
	// Refused, if not nil, is called for each failed login whose initiator had sent its name, before the initiator gets
	// the response. It is also called for a connection that was refused because Limits.Connections was reached; then
	// only Login.Remote is set. It must not block.
	Refused func(l Login, err error)
	// IsAuthFailureFinal, if not nil, is called after Refused for a login that has failed to authenticate against the
	// credentials in tried. If it returns false, the connection is closed without a response, so that the initiator
	// tries again. It may block for a few seconds.
	IsAuthFailureFinal func(l Login, tried iscsi.Auth) bool
	// TLS, if not nil, returns the configuration for a connection that begins with a TLS handshake. The configuration
	// must require and verify a client certificate. The Provider decides which logins may or must use TLS
	// (Login.Certified).
	TLS func() (*tls.Config, error)
	// Route, if not nil, is asked about each login before the Provider. If it returns a route, the connection is
	// relayed to another node. Route is not called for a connection that another node has already relayed to this one.
	// It must not block.
	Route func(l Login) *Route
	// IsPeerTarget, if not nil, reports whether only other nodes can authenticate at a target. Its sessions do not
	// count towards Limits.Sessions, so that hosts cannot keep the leader from this node's replicas. It must not block.
	IsPeerTarget func(name string) bool
	// Loops are the I/O loops of the fast path. They serve a session while its SCSI commands are small, provided that
	// its connection is an ioloop.Source. Loops may be nil.
	Loops *ioloop.Group
	Limits
	Tunables
}

// Limits bound the resources that initiators can consume on a Server. Fields that are 0 get the value of DefaultLimits.
type Limits struct {
	Connections int   // open connections, whether logged in or not
	Sessions    int   // normal and discovery sessions, without those of other nodes
	Queue       int   // commands of one session that may be in flight; MaxCmdSN tells the initiator
	FirstBurst  int   // bytes of unsolicited data of one command
	MaxBurst    int   // bytes of one R2T, or of one sequence of Data-In PDUs
	MaxRecv     int   // bytes of data in one PDU that the target receives
	MaxR2T      int   // R2Ts of one command that may be outstanding
	MaxData     int64 // bytes of data of one command, in or out
	Memory      int64 // bytes for the data of all commands, and as much again for waiting ones (DESIGN.md, "Memory")
}

// maxDiscoveries bounds the number of discovery sessions. They need no authentication, so without a bound anybody could
// use up all sessions. The limit is min(maxDiscoveries, Limits.Sessions/4) + 1.
const maxDiscoveries = 767

// DefaultLimits returns limits for a small site with ESXi's defaults. Each exported volume is a target of its own, so
// 32 hosts with 400 disks each have 12,800 sessions with the node that serves them. An idle session takes about 30
// KiB.
func DefaultLimits() Limits {
	return Limits{Connections: 18432, Sessions: 16384, Queue: 128, FirstBurst: 256 << 10, MaxBurst: 1 << 20,
		MaxRecv: 256 << 10, MaxR2T: 8, MaxData: 16 << 20, Memory: 256 << 20}
}

// ErrConfig is returned for a Config or for Tunables with values outside their ranges.
var ErrConfig = errors.New("target: invalid configuration")

// withDefaults returns l with the defaults in place of zeros.
func (l Limits) withDefaults() Limits {
	d := DefaultLimits()
	for _, f := range []struct{ have, def *int }{{&l.Connections, &d.Connections}, {&l.Sessions, &d.Sessions},
		{&l.Queue, &d.Queue}, {&l.FirstBurst, &d.FirstBurst}, {&l.MaxBurst, &d.MaxBurst}, {&l.MaxRecv, &d.MaxRecv},
		{&l.MaxR2T, &d.MaxR2T}} {
		if *f.have == 0 {
			*f.have = *f.def
		}
	}
	if l.MaxData == 0 {
		l.MaxData = d.MaxData
	}
	if l.Memory == 0 {
		l.Memory = d.Memory
	}
	return l
}

// Validate checks that all limits are within the ranges that the protocol and this package support.
func (l Limits) Validate() error {
	const top = 1<<24 - 1
	switch {
	case l.Connections < 1 || l.Sessions < 1 || l.Sessions > 60000:
		return fmt.Errorf("%w: Connections or Sessions is out of its range", ErrConfig)
	case l.Queue < minQueue || l.Queue > 4096:
		return fmt.Errorf("%w: Queue is out of its range", ErrConfig)
	case l.FirstBurst < 512 || l.FirstBurst > l.MaxBurst || l.MaxBurst > top:
		return fmt.Errorf("%w: FirstBurst or MaxBurst is out of its range", ErrConfig)
	case l.MaxRecv < 512 || l.MaxRecv > top:
		return fmt.Errorf("%w: MaxRecv is out of its range", ErrConfig)
	case l.MaxR2T < 1 || l.MaxR2T > 65535:
		return fmt.Errorf("%w: MaxR2T is out of its range", ErrConfig)
	case l.MaxData < 1<<16 || l.MaxData > 1<<31 || l.Memory < 2*l.MaxData:
		return fmt.Errorf("%w: MaxData or Memory is out of its range", ErrConfig)
	}
	return nil
}
