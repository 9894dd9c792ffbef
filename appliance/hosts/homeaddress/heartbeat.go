package homeaddress

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// HeartbeatMethod is the name of the call between nodes that Manager.HandleHeartbeat handles.
const HeartbeatMethod cluster.Method[Heartbeat, Report] = "home"

// heartbeatInterval is how long a node delays its response to a heartbeat (long polling). So a call is nearly always in
// progress, and the leader notices at once if the node's process exits.
const heartbeatInterval = 200 * time.Millisecond

// Heartbeat is the request that the leader sends to each storage node continuously. It may arrive twice, or late.
type Heartbeat struct {
	Index   uint64           `json:"Index"`          // of the leader's catalog
	Delay   bool             `json:"Keep,omitempty"` // the answer is due after heartbeatInterval, and not at once
	Clients ConnectionUpdate `json:"Clients"`
}

// Report is the answer to a Heartbeat.
type Report struct {
	Index    uint64                    `json:"Index"`              // of the node's copy of the catalog
	IsUnfit  bool                      `json:"IsUnfit,omitempty"`  // the node cannot have its address at present
	Holdings map[netip.Addr]Holding    `json:"Holdings,omitempty"` // the addresses that are assigned to the node
	Wishes   []catalog.PreferredServer `json:"Wishes,omitempty"`   // for the volumes that it serves
	Hardware []string                  `json:"Hardware,omitempty"` // the address of its network card for hosts
	Clients  ConnectionUpdate          `json:"Clients"`

	HasRecentLogins bool `json:"HasNewcomers,omitempty"` // a host has logged in within reconnectPause
}

// Holding reports whether a node has bound an address that is assigned to it.
type Holding struct {
	IsBound bool   `json:"IsBound,omitempty"`
	Fault   string `json:"Fault,omitempty"` // for admins: why the address is not bound, or which other machine has it
}

// HandleHeartbeat answers a Heartbeat of the leader.
func (k *Manager) HandleHeartbeat(ctx context.Context, leader ids.Node, b Heartbeat) Report {
	k.clients.applyUpdate(leader, b.Clients)
	k.mu.Lock()
	if time.Since(k.heard) > heartbeatTimeout {
		k.resumed = time.Now()
	}
	k.heard = time.Now()
	isFirst := k.neededIndex == 0
	if isFirst {
		k.neededIndex = b.Index
	}
	k.mu.Unlock()
	if isFirst {
		k.Wake()
	}
	if b.Delay {
		select {
		case <-time.After(heartbeatInterval):
		case <-k.leaving:
		case <-ctx.Done():
		}
	}
	st := k.cfg.Cluster.State()
	own, _ := st.HomeOf(k.cfg.Cluster.Self())
	k.mu.Lock()
	isBehind := k.lag.note(time.Now(), st.Index, b.Index)
	k.isBehind = isBehind
	k.mu.Unlock()
	hasGivenUp := st.Index < b.Index && k.giveUpIfStale(own.Address, leader, b.Index)
	r := Report{Index: st.Index, Clients: k.clients.updateFor(leader),
		IsUnfit: hasGivenUp || k.isUnfit(own.Address, isBehind)}
	if card, err := net.InterfaceByName(k.cfg.Network().Interface); err == nil && len(card.HardwareAddr) > 0 {
		r.Hardware = []string{card.HardwareAddr.String()}
	}
	newcomers := k.cfg.Targets.RecentLogins(reconnectPause)
	k.mu.Lock()
	defer k.mu.Unlock()
	r.Holdings, r.HasRecentLogins = k.states, len(newcomers) > 0
	r.Wishes = slices.DeleteFunc(slices.Clone(k.wishes),
		func(w catalog.PreferredServer) bool { return newcomers[w.Volume] })
	return r
}

// giveUpIfStale is called while this node's catalog lacks the leader's index. If the node's own disk is the reason,
// and a login waits at its home address, it releases the address until the catalog has that index, and returns true.
// Waiting would not help the login, and the node could not learn from its catalog that the address has failed over.
// During a partition it keeps the address, because its hosts may not reach the leader.
func (k *Manager) giveUpIfStale(own netip.Addr, leader ids.Node, index uint64) bool {
	if k.cfg.StoresCatalog() || !k.cfg.Targets.HasUnservedLogin(own) || k.cfg.MayBePartitioned(leader) {
		return false
	}

	k.mu.Lock()
	k.neededIndex = max(k.neededIndex, index)
	k.mu.Unlock()
	k.Wake()

	return true
}

// isUnfit reports whether this node cannot have its home address at present. A fault of its network port is ignored if
// the host that uses the address runs on this machine. Such a host reaches this node without the port, but would need
// the faulty port to reach the leader.
func (k *Manager) isUnfit(own netip.Addr, isBehind bool) bool {
	return k.cfg.IsLeaving() || !k.virtual().IsValid() || k.cfg.Targets.IsDeadEnd(own, isBehind) ||
		k.cfg.StepsDown() && !isLocal(k.cfg.Targets.LastHost(own), own)
}

// isLocal reports whether the host with the source address a runs on this machine. The address a is then one of the
// machine's addresses, or equals the parameter home, which is this node's home address.
func isLocal(a, home netip.Addr) bool {
	all, _ := net.InterfaceAddrs() // after an error the host counts as remote
	return a.IsValid() && a == home || slices.ContainsFunc(all, func(o net.Addr) bool {
		p, err := netip.ParsePrefix(o.String())
		return err == nil && p.Addr() == a
	})
}

// lagLimit is how long a node's copy of the catalog may take to reach an index that the leader has sent. After this
// time the copy counts as not advancing.
const lagLimit = time.Second

// catalogLag finds out from the heartbeats whether this node's copy of the catalog has stopped advancing.
type catalogLag struct {
	awaited uint64    // the leader's index in the oldest heartbeat that the copy has not caught up with
	since   time.Time // when that heartbeat was answered
}

// note compares the index of this node's catalog (own) with the leader's index in a heartbeat (leaders), and reports
// whether this node has been behind for lagLimit.
func (l *catalogLag) note(now time.Time, own, leaders uint64) bool {
	if own >= l.awaited {
		*l = catalogLag{leaders, now}
	}
	return own < l.awaited && now.Sub(l.since) >= lagLimit
}

// mayHaveLost reports whether the leader may have taken over this node's home address without this node knowing. It
// returns true if heartbeats were missing recently, or if this node's catalog has stopped advancing. The node must then
// not defend the address by gratuitous ARP, because that would draw the hosts away from the leader for a moment.
func (k *Manager) mayHaveLost() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.isBehind || time.Since(k.heard) > heartbeatTimeout || time.Since(k.resumed) < learnLimit
}
