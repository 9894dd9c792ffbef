package health

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// ServesHosts tells whether this node is the leader, and at least one exported or mapped volume accepts I/O. If no
// volume is exported or mapped, any volume that accepts I/O is enough. A leader without any volumes returns true. The
// heartbeat is sent only while the result is true (docs/adr/heartbeat.md).
func (f Facts) ServesHosts() bool {
	if f.Superseded != nil || !f.Leading || f.Leader != f.Self {
		return false
	}
	volumes := slices.DeleteFunc(slices.Clone(f.Volumes), func(v Volume) bool { return !f.isGivenToHosts(v) })
	if len(volumes) == 0 {
		volumes = f.Volumes
	}
	return len(volumes) == 0 || slices.ContainsFunc(volumes, func(v Volume) bool {
		return v.Served() && f.IOPause(v) == Works && f.hasFrontEnd(v)
	})
}

func (f Facts) isGivenToHosts(v Volume) bool {
	_, isExported := f.State.Exports[v.ID]
	return (isExported || len(f.State.Maps[v.ID]) > 0 || len(f.State.Shares[v.ID].Rules) > 0) &&
		!f.State.IsSuspended(v.ID)
}

// hasFrontEnd tells whether the hosts of a volume can connect to the cluster. That needs an NFS listener on this node
// if the volume is a share. It also needs a bound floating address if the hosts depend on one.
func (f Facts) hasFrontEnd(v Volume) bool {
	if self, _ := f.Node(f.Self); f.State.Volumes[v.ID].Share && self.NFS == "" {
		return false
	}
	if f.Virtual == "" || f.Bound || f.HomeBound {
		return true
	}
	// No node holds the virtual address or a home address, so only hosts that use the nodes' own addresses can still do
	// I/O.
	usesNodes := func(paths string) bool { return paths == catalog.PathsNodes || paths == catalog.PathsRedirect }
	ruleUsesNodes := func(rule catalog.LoginRule) bool { return usesNodes(rule.Paths) }
	return slices.ContainsFunc(f.State.TargetRules(v.ID), ruleUsesNodes) || slices.ContainsFunc(f.State.Maps[v.ID],
		func(m catalog.Mapping) bool { return usesNodes(f.State.Hosts[m.Host].Paths) })
}
