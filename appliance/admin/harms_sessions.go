package admin

import (
	"cmp"
	"context"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/admin/luns"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/nodes"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

// harmsOfEndedSessions names the hosts that keep their access, but could not log in again after a change has ended
// their sessions.
func (b *Backend) harmsOfEndedSessions(ctx context.Context, before, after *catalog.State) []api.Harm {
	steps := disconnects(before, after, b.Config.Virtual.Portal)
	if len(steps) == 0 {
		return nil
	}

	return nodes.HarmsOf(b.FreshFacts(ctx).DisconnectObstacles(steps...))
}

// disconnects returns a step for each session that a change ends. Only a host's secret can change while its sessions
// go on, so hosts without one need no step, and no node is asked about them.
func disconnects(before, after *catalog.State, virtualInFile string) (steps []whatif.Step) {
	for id := range before.Volumes {
		for _, use := range hostUses(before, after, id) {
			if before.Hosts[use.host].CHAPUser == "" {
				continue
			}

			was := before.Volumes[id]
			server := before.NodeName(before.ServerOf(was))

			switch {
			case use.isLockedOut && use.isMapped:
				steps = append(steps, whatif.Disconnect(server, use.host, mappedTo(after, use.host)...))
			case use.isLockedOut:
				steps = append(steps, whatif.Disconnect(server, use.host, was.Name))
			case movesToPreferred(before, after, was, virtualInFile):
				steps = append(steps, whatif.Switchover(server, use.host, was.Name))
			}
		}
	}

	return steps
}

// hostUse says how a host has a volume.
type hostUse struct {
	host        string
	isMapped    bool // its session also has its other mapped LUNs
	isLockedOut bool // the change drains its I/O by ending that session (invariant 17)
}

// hostUses lists the hosts to which a volume is mapped before a change, and those that its export names before and
// after it.
func hostUses(before, after *catalog.State, v ids.Volume) (all []hostUse) {
	for _, was := range before.Maps[v] {
		keepsAccess := func(is catalog.Mapping) bool { return is.Host == was.Host && (was.ReadOnly || !is.ReadOnly) }
		all = append(all, hostUse{host: was.Host, isMapped: true,
			isLockedOut: !slices.ContainsFunc(after.Maps[v], keepsAccess)})
	}

	was, is := before.Exports[v], after.Exports[v]
	for _, host := range was.HostNames() {
		if slices.Contains(is.HostNames(), host) {
			all = append(all, hostUse{host: host, isLockedOut: luns.EndsSessions(was, is)})
		}
	}

	return all
}

// mappedTo returns the names of the volumes that are mapped to a host.
func mappedTo(st *catalog.State, host string) (names []string) {
	for id, mappings := range st.Maps {
		if slices.ContainsFunc(mappings, func(m catalog.Mapping) bool { return m.Host == host }) {
			names = append(names, st.Volumes[id].Name)
		}
	}

	slices.Sort(names)

	return names
}

// movesToPreferred tells whether a change sends a volume to another server. A fallback to the leader is a recall.
func movesToPreferred(before, after *catalog.State, was catalog.Volume, virtualInFile string) bool {
	is, stays := after.Volumes[was.ID]
	if !stays || is.PreferredServer() == was.PreferredServer() || fallsBack(after, is, virtualInFile) {
		return false
	}

	return cmp.Or(is.PreferredServer(), after.Leader) != before.ServerOf(was)
}
