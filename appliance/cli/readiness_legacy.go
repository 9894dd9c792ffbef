package cli

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
)

// This file is the fallback for a leader whose release has no readiness query. It decides from the status whether a
// node may restart or hand over. Do not add rules here: they belong in health.Readiness. The file can be deleted when
// this release can no longer share a cluster with such a leader.

// legacyReadiness decides from the status whether a restart (api.IfRestart) is safe, or a hand-over for which no node
// is named (api.IfTransfer).
func legacyReadiness(s api.Status, w api.WhatIf) (r api.Readiness) {
	if w.Command == api.IfRestart {
		if lack := firstRestartObstacle(s); lack != "" && (w.Node == "" || w.Node != firstAbsent(s)) {
			r.Refusals = []api.Obstacle{{Text: lack}}
		}
		for _, d := range s.Safety.IfDies {
			o := api.Obstacle{Kind: api.ObstacleOnlyCopy, Node: d.Node, Volumes: d.Volumes}
			if d.Everything {
				o.Kind = api.ObstacleNoMajority
			}
			r.Cautions = append(r.Cautions, o)
		}
	}
	for _, why := range lostAddress(s) {
		r.Cautions = append(r.Cautions, api.Obstacle{Kind: api.ObstacleAddressLost, Node: s.Leader, Cause: why})
	}
	r.Cautions = slices.DeleteFunc(r.Cautions, func(o api.Obstacle) bool { return w.Node != "" && o.Node != w.Node })
	if m := s.Maintenance; w.Command == api.IfRestart && m != nil && m.Node != w.Node {
		r.Cautions = append(r.Cautions, api.Obstacle{Kind: api.ObstacleMaintenance, Node: m.Node,
			Text: m.Node + " is in maintenance"})
	}
	r.Ready = len(r.Refusals) == 0
	return r
}

// withoutOwnVote corrects the answer of an older leader. Such a leader wrongly refuses the restart of a node in
// maintenance because the node has no vote, although the node gave up its vote for this very restart.
func withoutOwnVote(r api.Readiness, s api.Status, w api.WhatIf) api.Readiness {
	if m := s.Maintenance; w.Command == api.IfRestart && m != nil && m.Node == w.Node {
		r.Refusals = slices.DeleteFunc(r.Refusals, func(o api.Obstacle) bool {
			return o.Kind == api.ObstacleNoVote && o.Node == w.Node
		})
		r.Ready = len(r.Refusals) == 0
	}
	return r
}

// firstRestartObstacle returns the first reason why no node should be restarted now, such as another node or a replica
// that is missing already. It is empty if there is no such reason.
func firstRestartObstacle(s api.Status) string {
	if s.Leader == "" {
		return "there is no leader"
	}
	for _, n := range s.Nodes {
		if lack := nodeFault(n); lack != "" {
			return lack
		}
	}
	for _, v := range s.Volumes {
		for _, r := range v.Replicas {
			if r.State != api.ReplicaInSync {
				return fmt.Sprintf("the replica of %s on %s: %s", v.Name, r.Node, r.State)
			}
			if r.Missed > 0 {
				return fmt.Sprintf("the replica of %s on %s has yet to get %d of its snapshots", v.Name, r.Node,
					r.Missed)
			}
		}
		if !v.Served {
			return fmt.Sprintf("%s is unavailable", v.Name)
		}
	}
	return ""
}

// nodeFault returns why the cluster cannot rely on a node. It returns "" for a healthy node.
func nodeFault(n api.Node) string {
	switch {
	case n.State != api.NodeAlive:
		return fmt.Sprintf("node %s is %s", n.Name, n.State)
	case n.Fault != "":
		return fmt.Sprintf("the cluster cannot count on node %s: %s", n.Name, n.Fault)
	case !n.Voter && n.Maintenance:
		return fmt.Sprintf("node %s has no vote until its maintenance is ended", n.Name)
	case !n.Voter:
		return fmt.Sprintf("node %s does not vote yet", n.Name)
	}
	return ""
}

// firstAbsent returns the name of the first faulty node if that node is not online, and "" otherwise. Restarting a node
// that is already absent does no further harm, so legacyReadiness allows it.
func firstAbsent(s api.Status) string {
	i := slices.IndexFunc(s.Nodes, func(n api.Node) bool { return nodeFault(n) != "" })
	if s.Leader == "" || i < 0 || s.Nodes[i].State == api.NodeAlive {
		return ""
	}
	return s.Nodes[i].Name
}

// lostAddress returns the warnings which say that some node could not take over the virtual address from the leader. If
// the leader does not hold the address itself, the result is empty, because a transfer of the leadership can then only
// help.
func lostAddress(s api.Status) (why []string) {
	for _, a := range s.Alerts {
		// AddressOutside is ignored, because a node takes the address even if it is outside the node's subnets.
		_, fault, ok := warning.Decode(warning.VirtualAddress, a)
		if ok && s.Bound && fault.Cause != warning.AddressOutside {
			why = append(why, a.Text)
		}
	}
	return why
}
