package health

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// This file has the rules for warnings about volumes that hosts cannot use as they should.

// volumeWarnings applies the rules of this file.
func volumeWarnings(f Facts) []warning.Warning {
	return f.applyRules(volumesWaiting, hostsWithoutPath, serversMissing, sourcesWaiting, targetsMissing,
		hostRulesIgnored, outdatedSecrets)
}

func volumesWaiting(f Facts) (out []warning.Warning) {
	for _, v := range f.Volumes {
		var w warning.Wait
		switch f.IOPause(v) {
		case Works:
			continue
		case NotServed:
			w = warning.Wait{Cause: warning.NotServed, Reason: v.Reason}
		case Paused:
			w = warning.Wait{Cause: warning.HoldsIO, Reason: v.PauseReason}
		case WillWait:
			w = warning.Wait{Cause: warning.WillWait, Reason: f.OutOfReach(v)}
		}
		out = append(out, warning.VolumeWaits.About(warning.Volume(v.Name), w))
	}
	return out
}

func (s HostsWithoutPath) args(virtual string) warning.HostsWithoutPath {
	return warning.HostsWithoutPath{Hosts: s.Hosts, Server: s.Server.Name, Portal: s.Server.Portal, Leads: s.Leads,
		Virtual: virtual, MountedAt: s.MountedAt, Refused: s.IsRefused}
}

func hostsWithoutPath(f Facts) (out []warning.Warning) {
	for _, s := range f.WithoutPath {
		out = append(out, warning.HostPath.About(warning.Volume(s.Volume), s.args(f.Virtual)))
	}
	return out
}

// WithOnePath returns the hosts that reach a volume at one address only: the virtual address, or the node to which
// they are redirected. The parameter virtual tells whether the cluster has a virtual address; without it, hosts use all
// nodes by default. Hosts that are relayed reach the volume at every node, and are not returned. An empty name in the
// result stands for the hosts of the volume's export.
func WithOnePath(st *catalog.State, v ids.Volume, virtual bool) (out []warning.SinglePathHost) {
	usesOne := func(paths string) bool { return paths != catalog.PathsNodes && (paths != "" || virtual) }
	for _, rule := range st.TargetRules(v) {
		if usesOne(rule.Paths) && (rule.Paths != "" || !st.IsRelayed(v)) {
			out = append(out, warning.SinglePathHost(rule.Host))
		}
	}
	if len(out) > 0 && st.Exports[v].Paths != "" { // The export's setting holds for its hosts, too.
		out = []warning.SinglePathHost{""}
	}
	for _, m := range st.Maps[v] {
		if usesOne(st.Hosts[m.Host].Paths) {
			out = append(out, warning.SinglePathHost(m.Host))
		}
	}
	return out
}

// LastingObstacle returns the reason why the serving node that an admin has chosen for a volume cannot serve it. It
// returns only reasons that persist until an admin changes the configuration.
func LastingObstacle(st *catalog.State, v catalog.Volume, virtual bool) (o warning.Obstacle, found bool) {
	if v.Server.IsZero() {
		return o, false
	}
	n, there := st.Nodes[v.Server]
	if !there {
		return warning.Obstacle{Cause: warning.ServerRemoved, Chosen: v.Server.String()}, true
	}
	if hosts := WithOnePath(st, v.ID, virtual); len(hosts) > 0 {
		return warning.Obstacle{Cause: warning.ServerOnePath, Chosen: n.Name, Host: hosts[0]}, true
	}
	return warning.Obstacle{Cause: warning.ServerNoReplica, Chosen: n.Name}, !catalog.HasNode(v.Replicas, v.Server)
}

// serversMissing warns of volumes that the leader serves because of a LastingObstacle, although an admin has chosen
// another serving node. Temporary obstacles, such as an offline node or a stale replica, have warnings of their own.
func serversMissing(f Facts) (out []warning.Warning) {
	for v := range f.State.VisibleVolumes() {
		// If the chosen node is the leader, it serves the volume despite any obstacle.
		if o, found := LastingObstacle(f.State, v, f.Virtual != ""); found && v.Server != f.State.Leader {
			out = append(out, warning.VolumeServer.About(warning.Volume(v.Name), o))
		}
	}
	return out
}

// sourcesWaiting warns if the leader cannot open a deleted volume whose snapshot is the source of clones. The clones
// keep working on their existing replicas, but get no new replicas. While there is no leader it returns nothing,
// because then no volume is open, and other warnings report the missing leader.
func sourcesWaiting(f Facts) (out []warning.Warning) {
	if f.Leader.IsZero() {
		return nil
	}
	clones := map[ids.Volume][]string{}
	for _, list := range f.State.Clones() {
		for _, c := range list {
			clones[c.Source.Volume] = append(clones[c.Source.Volume], c.Name)
		}
	}
	for v := range f.State.EachVolume() {
		if v.Hidden == nil || len(clones[v.ID]) == 0 {
			continue
		}
		away, unreadable := f.unreadable(v)
		s := warning.Source{ID: v.ID.String(), Clones: slices.Sorted(slices.Values(clones[v.ID])), Offline: away,
			Reason: WhyWaits(v.ID, f.Controller.Volumes)}
		if unreadable || s.Reason != "" {
			out = append(out, warning.CloneSource.About(warning.Volume(v.Name), s))
		}
	}
	return out
}

// WhyWaits says what a volume waits for. It returns "" if the volume is served, or soon will be.
func WhyWaits(v ids.Volume, all []controller.VolumeStatus) string {
	i := slices.IndexFunc(all, func(s controller.VolumeStatus) bool { return s.Volume == v })
	if i < 0 || all[i].State != controller.Waits && all[i].State != controller.NeedsForce {
		return ""
	}
	return all[i].Reason
}

// unreadable tells whether all in-sync replicas of a volume are unreadable. If so, the result away names those of the
// replicas' nodes that are dead. The check is needed for deleted volumes: they get no I/O from hosts, so the leader
// does not otherwise notice that their last disk has failed.
func (f Facts) unreadable(v catalog.Volume) (away []string, so bool) {
	for _, r := range v.InSync {
		switch p, n := f.On(r); {
		case n.State == Dead:
			away = append(away, n.Name)
		case p.Works():
			return nil, false
		}
	}
	return away, true
}

// TargetNameClash is an exported volume that has no target, because the target of another volume has the same name.
type TargetNameClash struct{ Volume, Other string }

func targetsMissing(f Facts) (out []warning.Warning) {
	for _, t := range f.TargetNameClashes {
		out = append(out, warning.TargetName.About(warning.Volume(t.Volume), warning.TargetNameClash{Other: t.Other}))
	}
	return out
}
