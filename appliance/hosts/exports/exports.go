// Package exports converts what the catalog exports to hosts into the types of package targets. It has no side effects.
package exports

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/iscsi"
)

// PhysicalBlock is the physical block size that all LUs report, in bytes. Writes that overlap are ordered in these
// units.
const PhysicalBlock = 4096

// Geometry returns the geometry (size, block sizes and write cache setting) that a volume's mirror will have. Hosts get
// this geometry while no mirror is open. It has to be right even then, because hosts read the write cache setting only
// once for each path.
func Geometry(v catalog.Volume) block.Geometry {
	return block.Geometry{Size: v.Size, Logical: v.Logical, Physical: PhysicalBlock, MaxLen: 8 << 20,
		Volatile: v.Memory || len(v.Volatile) > 0, Losses: v.Losses, Padding: v.Padding}
}

// ActiveGroup returns the ALUA target port group to which hosts are to send the I/O of a volume, according to the
// catalog. That is the group of the serving node or, during a take-over, of the former serving node (see isPresumed).
// It returns 0 if there is no such node.
func ActiveGroup(s *catalog.State, v catalog.Volume) uint16 {
	if isPresumed(s, v) {
		return s.Nodes[v.ServedBy].Group
	}
	return s.Nodes[s.ServerOf(v)].Group
}

// isPresumed reports whether the node that served a volume under the former leader is presumed to go on serving it.
// The presumption lasts until the new leader has chosen the serving node. The leader usually chooses the same node
// again, so hosts are not told to switch paths meanwhile. A node whose replica is not in sync is never presumed to
// serve, because the leader will not choose it.
func isPresumed(s *catalog.State, v catalog.Volume) bool {
	return s.ServerOf(v).IsZero() && !v.ServedBy.IsZero() && v.ServedBy == v.PreferredServer() && !v.Foreign &&
		catalog.HasNode(v.InSync, v.ServedBy)
}

// isGuarded reports whether only one Windows host may write to a volume without reservations.
func isGuarded(v catalog.Volume) bool {
	return v.Use == catalog.UseExclusive || v.Use == catalog.UseUnknown && v.GuardsMounts
}

// unit returns a volume as hosts see it.
func unit(s *catalog.State, v catalog.Volume) targets.Unit {
	return targets.Unit{Volume: v.ID, Name: v.Name, Geometry: Geometry(v), Access: ActiveGroup(s, v),
		Presumed: isPresumed(s, v), Exclusive: v.Use == catalog.UseExclusive, Guarded: isGuarded(v),
		SolidState: isSolidState(s, v),
		Reserved:   s.Reservations[v.ID], Index: s.Index, Fence: targets.Fence{Index: v.HostFence.Index,
			Initiators: v.HostFence.Initiators, Openers: openers(v.HostFence.Openers)}}
}

// MappedHosts returns the hosts in the catalog, and the volumes that are mapped to them.
func MappedHosts(s *catalog.State) (hosts []targets.Host, volumes []targets.Unit) {
	luns := map[string][]targets.HostLUN{}
	for id, all := range s.Maps {
		v, ok := s.Volumes[id]
		if !ok || v.IsSuspended() {
			continue
		}
		volumes = append(volumes, unit(s, v))
		for _, m := range all {
			luns[m.Host] = append(luns[m.Host], targets.HostLUN{Volume: id, LUN: m.LUN, ReadOnly: m.ReadOnly})
		}
	}
	for _, h := range s.Hosts {
		hosts = append(hosts, hostOf(s, h.Rule(), luns[h.Name]...))
	}
	return hosts, volumes
}

func hostOf(s *catalog.State, rule catalog.LoginRule, luns ...targets.HostLUN) targets.Host {
	return targets.Host{Name: rule.Host, IQNs: rule.Initiators, From: s.Allowed(rule.From), LUNs: luns,
		Paths: targets.Paths(rule.Paths), CHAP: iscsi.Credentials{Name: rule.CHAP.User, Secret: rule.CHAP.Secret},
		Own: iscsi.Credentials{Name: rule.Mutual.User, Secret: rule.Mutual.Secret}}
}

// withRules completes an export with who may log in. There must be a rule, or the export admits everybody.
func withRules(s *catalog.State, e targets.Export, rules []catalog.LoginRule) targets.Export {
	for _, rule := range rules {
		h := hostOf(s, rule, targets.HostLUN{Volume: e.Volume, LUN: e.LUN, ReadOnly: rule.ReadOnly})
		if rule.Host != "" {
			e.Hosts = append(e.Hosts, h)
		} else {
			e.Initiators, e.From, e.CHAP, e.Own, e.Paths = h.IQNs, h.From, h.CHAP, h.Own, h.Paths
		}
	}

	return e
}

// VolumeTargets returns the volumes that are exported with a target of their own.
func VolumeTargets(s *catalog.State) (out []targets.Export) {
	out = slices.Grow(out, len(s.Exports))
	for id, e := range s.Exports {
		v, ok := s.Volumes[id]
		rules := s.ExportRules(e)
		if !ok || v.IsSuspended() || len(rules) == 0 {
			continue
		}
		use := s.VolumeTarget(v)
		out = append(out, withRules(s, targets.Export{Unit: unit(s, v), LUN: e.LUN, ReadOnly: e.ReadOnly,
			Reused: use.Reused, Openers: openers(use.Openers)}, rules))
	}
	return out
}

func openers(ports []catalog.Opener) (all []targets.Opener) {
	for _, o := range ports {
		all = append(all, targets.Opener(o))
	}
	return all
}

// Ports returns the relative target port identifiers, which are the same for every LU, in ascending order. Each storage
// node has one. So has the virtual address, if the catalog has one or the parameter virtual is true.
func Ports(s *catalog.State, virtual bool) (ports []uint16) {
	for _, n := range s.Nodes {
		if !n.Witness {
			ports = append(ports, n.Group)
		}
	}
	if virtual || s.Overrides.Virtual.IsSet() {
		ports = append(ports, targets.VirtualGroup)
	}
	slices.Sort(ports)
	return ports
}
