package catalog

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// UseMode says whether several hosts use a volume at the same time.
type UseMode string

// These are the values of UseMode. Only an exclusive volume is read from a lease (invariant 11).
const (
	UseUnknown   UseMode = ""          // it was never set
	UseShared    UseMode = "shared"    // several hosts may use it at the same time
	UseExclusive UseMode = "exclusive" // each of its users has one connection, and no two use it at the same time
)

// SetUse records whether several hosts use a volume at the same time.
type SetUse struct {
	Volume ids.Volume `json:"Volume"`
	Use    UseMode    `json:"Use"`
}

// SetPreferredServers records for some volumes the node that is co-located with their hosts. An entry is skipped if its
// volume cannot follow its hosts (State.CanFollow), or if its node does not hold its own home address.
type SetPreferredServers struct {
	Servers []PreferredServer `json:"Wishes"`
}

// PreferredServer says that Node is to serve a volume. If Node is zero, the leader is to serve it.
type PreferredServer struct {
	Volume ids.Volume `json:"Volume"`
	Node   ids.Node   `json:"Node,omitzero"`
}

func (b SetUse) apply(s *State, _ Command) (Result, error) {
	v, ok := s.Volumes[b.Volume]
	switch {
	case !ok:
		return Result{}, ErrNoVolume
	case b.Use != UseShared && b.Use != UseExclusive:
		return Result{}, invalid("a volume is shared or exclusive, and not %q", b.Use)
	case v.Share:
		return Result{}, invalid("%s is a share, which has many clients", v.Name)
	}
	v.Use = b.Use
	s.setVolume(v)
	return Result{}, nil
}

func (b SetPreferredServers) apply(s *State, _ Command) (Result, error) {
	var changed []Volume
	for _, w := range b.Servers {
		v := s.Volumes[w.Volume]
		if h, has := s.HomeOf(w.Node); s.CanFollow(v) && (w.Node.IsZero() || has && !h.AtLeader) {
			v.Follows = w.Node
			changed = append(changed, v)
		}
	}
	s.setVolumes(changed)
	return Result{}, nil
}

// endFollowing clears Volume.Follows when the export of a volume ends, so the volume is no longer delegated to the node
// of its former hosts.
func (s *State) endFollowing(id ids.Volume) {
	if v := s.Volumes[id]; !v.Follows.IsZero() {
		v.Follows = ids.Node{}
		s.setVolume(v)
	}
}

// SupportsRelays tells whether the cluster uses relays, leases and home addresses, which need the finished upgrade to
// FollowingSince. A node with an older release would neither wait out a lease nor send the ping that makes a relay
// safe.
func (s *State) SupportsRelays() bool { return s.Upgraded >= FollowingSince }

// IsRelayed tells whether a host that connects to a floating address reaches a volume at whichever node serves it.
// Connections are relayed for volumes that have an iSCSI target of their own (Export), once the cluster supports
// relays.
func (s *State) IsRelayed(v ids.Volume) bool {
	_, isExported := s.Exports[v]
	return isExported && s.SupportsRelays()
}

// CanFollow tells whether a volume may follow its hosts, which means being served by the node that is co-located with
// them. The volume must be relayed (IsRelayed), and no admin may have pinned its serving node. An export that redirects
// its logins stays with the leader.
func (s *State) CanFollow(v Volume) bool {
	redirects := func(rule LoginRule) bool { return rule.Paths == PathsRedirect }

	return s.IsRelayed(v.ID) && v.Server.IsZero() && !v.WithLeader &&
		!slices.ContainsFunc(s.TargetRules(v.ID), redirects)
}

// PreferredServer returns the node that is to serve the volume: the admin's choice, or else the node that is co-located
// with its hosts. It is zero if the leader is to serve the volume.
func (v Volume) PreferredServer() ids.Node {
	if v.IsSuspended() { // the leader itself reads and writes it
		return ids.Node{}
	}
	return cmp.Or(v.Server, v.Follows)
}
