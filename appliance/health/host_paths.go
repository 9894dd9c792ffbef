package health

import (
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

// This file decides which hosts cannot follow a volume to its next server. See DESIGN.md, "The paths of hosts".

// PathKind says how a host reaches a volume. The API shows these values, so they never change.
type PathKind string

// These are the kinds of paths, each with the meaning of HostPath.Nodes.
const (
	PathSessions PathKind = "sessions" // the nodes at whose own portals the host is logged in
	PathRedirect PathKind = "redirect" // the nodes at which it begins its logins, and which send it to the server
	PathMount    PathKind = "mount"    // the node at whose own address it has mounted a share
	PathFloating PathKind = "floating" // the node that has the virtual or home address that it uses
)

// HostPath is the way by which one host uses one volume.
type HostPath struct {
	Host    string // the name of an added host, an iSCSI name, or the address of an NFS client
	Volume  string
	IsShare bool
	Server  ids.Node // the node that serves the volume
	Kind    PathKind
	Nodes   []ids.Node
	// Refusing has the nodes at which the volume's SCSI reservation would refuse the host, which it admits now.
	Refusing []ids.Node
	// IsReservedForOnePath says that registering a key at those nodes would not help.
	IsReservedForOnePath bool
}

// PathLoss says that a host loses a volume with a node, even if another node serves the volume then.
type PathLoss struct {
	HostPath
	Node      string   // the node on which the path depends
	Unreached []string // the possible next servers that the host would not reach
	Refused   []string // those at which the reservation would refuse it
	IsCertain bool     // false: it depends on the election, or on portals that the host has not used yet
}

// PathLosses returns the paths that depend on a single node.
func (f Facts) PathLosses() []PathLoss { return f.pathLossesAmong(f.nextLeaders()) }

// nextLeaders returns the nodes of which one would lead if the leader died now, together with the given nodes.
func (f Facts) nextLeaders(failed ...ids.Node) []Node {
	cannotLead := func(n Node) bool {
		return n.State != Alive || !n.Votes || n.Faulty() || slices.Contains(failed, n.ID)
	}

	// A node that is drained or in maintenance hands the leadership on, if it can.
	if willing := slices.DeleteFunc(f.successors(true), cannotLead); len(willing) > 0 {
		return willing
	}

	return slices.DeleteFunc(f.successors(false), cannotLead)
}

// pathLossesAmong is PathLosses for a given list of the leader's possible successors.
func (f Facts) pathLossesAmong(successors []Node) (all []PathLoss) {
	for _, p := range f.HostPaths {
		if loss, isLost := f.pathLoss(p, []ids.Node{p.dependsOn()}, successors); isLost {
			all = append(all, loss)
		}
	}

	return all
}

// pathLossesWith returns the paths that are lost if several nodes fail at once.
func (f Facts) pathLossesWith(failed []ids.Node) (all []PathLoss) {
	successors := f.nextLeaders(failed...)

	for _, p := range f.HostPaths {
		if loss, isLost := f.pathLoss(p, failed, successors); isLost {
			all = append(all, loss)
		}
	}

	return all
}

// dependsOn returns the node whose death makes the host look for another one.
func (p HostPath) dependsOn() ids.Node {
	if p.Kind == PathFloating {
		return p.Nodes[0]
	}

	return p.Server
}

// pathLoss tells whether a path is lost with the failed nodes. If the leader is among them, a successor leads.
func (f Facts) pathLoss(p HostPath, failed []ids.Node, successors []Node) (loss PathLoss, isLost bool) {
	needed := p.dependsOn()
	if !slices.Contains(failed, needed) {
		return loss, false
	}

	survives := func(id ids.Node) bool { return f.mayRun(id) && !slices.Contains(failed, id) }
	hasLostRedirector := p.Kind == PathRedirect && !slices.ContainsFunc(p.Nodes, survives)
	mayFindNoNode := slices.Contains(p.Nodes, needed) || hasLostRedirector // Otherwise another node redirects it.

	if !mayFindNoNode && p.Kind != PathRedirect {
		return loss, false // The host has no path even now (Facts.WithoutPath).
	}

	leader, _ := f.Node(f.Leader)

	next := successors
	if !slices.Contains(failed, f.Leader) { // The leader takes over the volumes and the home address of a follower.
		next = []Node{leader}
	}

	loss = PathLoss{HostPath: p, Node: f.NodeName(needed)}
	for _, n := range next {
		switch {
		case slices.Contains(p.Refusing, n.ID):
			loss.Refused = append(loss.Refused, n.Name)
		case mayFindNoNode && !p.reaches(leader, n):
			loss.Unreached = append(loss.Unreached, n.Name)
		}
	}

	lost := len(loss.Unreached) + len(loss.Refused)
	loss.IsCertain = lost == len(next) && (p.Kind != PathRedirect || len(loss.Unreached) == 0)

	return loss, lost > 0
}

func (f Facts) mayRun(id ids.Node) bool {
	n, isKnown := f.Node(id)
	return isKnown && n.State != Dead
}

// reaches tells whether the host would find its volume at the next server.
func (p HostPath) reaches(leader, next Node) bool {
	if p.Kind == PathFloating {
		return whyUnfitToLead(leader, next, p.IsShare) == ""
	}

	return slices.Contains(p.Nodes, next.ID)
}

// lossesBeyond leaves out the losses of volumes that stop with the same node in any case.
func lossesBeyond(deaths []whatif.FailureImpact, losses []PathLoss) []PathLoss {
	type volumeAtNode struct{ node, volume string }

	stopsAll, stops := map[string]bool{}, map[volumeAtNode]bool{}
	for _, d := range deaths {
		stopsAll[d.Node] = d.Everything
		for _, volume := range d.Volumes {
			stops[volumeAtNode{d.Node, volume}] = true
		}
	}

	return slices.DeleteFunc(losses, func(l PathLoss) bool {
		return stopsAll[l.Node] || stops[volumeAtNode{l.Node, l.Volume}]
	})
}

// atOwnAddresses leaves out the losses at floating addresses. These are faults of nodes, which lostWithLeader words.
func atOwnAddresses(losses []PathLoss) []PathLoss {
	return slices.DeleteFunc(slices.Clone(losses), func(l PathLoss) bool { return l.Kind == PathFloating })
}

// MountsAtFollowers returns the shares whose clients wait now, because they call a node that does not lead.
func MountsAtFollowers(st *catalog.State, paths []HostPath) (all []HostsWithoutPath) {
	byShare := map[string]HostsWithoutPath{}
	for _, p := range paths {
		if clients := byShare[p.Volume].Hosts; p.Kind == PathMount && p.Nodes[0] != p.Server &&
			!slices.Contains(clients, p.Host) {
			byShare[p.Volume] = HostsWithoutPath{Volume: p.Volume, Server: st.Nodes[p.Server], Leads: true,
				Hosts: append(clients, p.Host), MountedAt: st.NodeName(p.Nodes[0])}
		}
	}

	for _, share := range slices.Sorted(maps.Keys(byShare)) {
		all = append(all, byShare[share])
	}

	return all
}
