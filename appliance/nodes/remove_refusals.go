package nodes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file says why a node cannot be removed, and what the admin can do about it.

// mayLoseVote refuses to remove a node if no node could lead without it, because too many of the remaining voters are
// offline, or no storage node is left.
func mayLoseVote(f health.Facts, id ids.Node) error {
	n, _ := f.Node(id)
	node := n.Name
	then := f.WhatIfCluster().AfterRemoval(node)
	if n.State == health.Dead || !then.Evaluate().Leaderless {
		return nil // the vote of a dead node does not help anyway
	}
	isIt := func(name string) bool { return name == node }
	away := slices.DeleteFunc(f.OfflineVoters(), isIt)
	for _, other := range f.Nodes {
		if other.Votes && other.IsSilent && other.State == health.Alive && other.ID != id {
			away = append(away, other.Name)
		}
	}
	all, alive := then.Votes()
	if bad := slices.DeleteFunc(f.FaultyNodes(), isIt); len(away) == 0 && len(bad) > 0 {
		return api.Errorf(api.ErrConflict, "pmsapp status shows what to do about "+humanize.Listed(bad, "and"),
			"%s is needed while the state %s of %s not work: without it no node could be elected, and all hosts would "+
				"wait", node, humanize.Plural(bad, "directory", "directories"),
			humanize.Listed(bad, "and")+humanize.Plural(bad, " does", " do"))
	}
	if len(away) == 0 {
		return api.Errorf(api.ErrConflict, "join another storage node first: pmsapp node token",
			"without %s no node could serve volumes", node)
	}
	return api.Errorf(api.ErrConflict, fmt.Sprintf("start %s first; one that never comes back can be removed instead: "+
		"pmsapp node remove %s", humanize.Listed(away, "and"), away[0]),
		"%s is needed while %s %s offline: without it %d of %d votes would be there, there would be no quorum, and "+
			"all I/O would pause", node, humanize.Listed(away, "and"), humanize.Plural(away, "is", "are"), alive, all)
}

// addRemovalHint adds to the catalog's refusal to remove a node what the admin can do about it.
func (m *Manager) addRemovalHint(ctx context.Context, n catalog.Node, err error) error {
	if !errors.Is(err, catalog.ErrInUse) {
		return err
	}
	return api.Errorf(api.ErrConflict, removalHint(m.cfg.Cluster.State(), m.cfg.Status.Facts(ctx), n),
		"%s is needed: %v", n.Name, err)
}

// removalHint says how to remove a node whose replicas are in in-sync sets. The advice depends on the case. Stopping
// the node does not help if it has the only replica of a volume. And if the quorum depends on the node's vote, the node
// must keep running until it is removed.
func removalHint(st *catalog.State, f health.Facts, m catalog.Node) string {
	if wait := drainProgressHint(st, f, m); wait != "" {
		return wait
	}
	only := func(v catalog.Volume) bool {
		return len(v.InSync) > 0 && !slices.ContainsFunc(v.InSync, func(p catalog.Place) bool { return p.Node != m.ID })
	}
	for _, v := range st.AllVolumes() {
		if v.Foreign && slices.ContainsFunc(v.InSync, func(p catalog.Place) bool { return p.Node == m.ID }) {
			return stepsForAllVolumes(st) + fmt.Sprintf("%s waits for volume force: have it go on with a replica "+
				"elsewhere (pmsapp volume force %s), or give it up (%s)", v.Name, v.Argument(), discardCommands(v))
		}
		if only(v) {
			return fmt.Sprintf("it has the only copy of %s: start it and drain it (pmsapp node drain %s), or, if it "+
				"never comes back, go on with an older replica (pmsapp volume force %s) or give the data up (%s)",
				v.Name, m.Name, v.Argument(), discardCommands(v))
		}
	}
	for _, t := range st.Trash {
		if only(t.Volume) {
			return fmt.Sprintf("pmsapp volume purge %s gives it up; pmsapp volume restore %s brings it back, and "+
				"pmsapp node drain %s moves it", t.Volume.Name, t.Volume.Name, m.Name)
		}
	}
	if f.WhatIfCluster().AfterFailure(m.Name).Evaluate().Leaderless {
		return removeRunningHint(st, m)
	}
	return "stop pmsapp there first: its replicas leave the in-sync sets"
}

// stepsForAllVolumes returns the clauses of a hint that come before any single volume is forced or given up, or "".
func stepsForAllVolumes(st *catalog.State) string {
	if !st.IsQuorumForced() {
		return ""
	}

	return "first let all survivors rejoin: pmsapp node rejoin NODE; then type pmsapp volume force --all; "
}

// drainProgressHint says how many replicas are left on a node that is being drained. It returns "" if the node is not
// being drained, has no movable replica left, or is offline. While replicas move, the node must not be stopped: their
// volumes may have no other copy yet.
func drainProgressHint(st *catalog.State, f health.Facts, m catalog.Node) string {
	if n, _ := f.Node(m.ID); !m.Draining || n.State != health.Alive {
		return ""
	}
	var left []string
	for _, v := range st.AllVolumes() {
		if !v.Foreign && catalog.HasNode(v.Replicas, m.ID) {
			left = append(left, v.Name)
		}
	}
	if len(left) == 0 {
		return ""
	}
	return fmt.Sprintf("wait, and let %s run: it is being drained, and %d %s left there; pmsapp cluster wait "+
		"waits for their moves", m.Name, len(left), humanize.Plural(left, "replica is", "replicas are"))
}

// removeRunningHint says how to remove a node that must keep running until its removal, because the quorum depends on
// its vote.
func removeRunningHint(st *catalog.State, m catalog.Node) string {
	var steps, volumes []string
	deleted := "" // explains the volumes that are listed by their ids
	for _, v := range st.AllVolumes() {
		if catalog.HasNode(v.Replicas, m.ID) {
			if v.Hidden != nil {
				deleted += fmt.Sprintf(". %s is the id of volume %s, which is deleted and kept for its clones", v.ID,
					v.Name)
			}
			volumes = append(volumes, v.Argument())
			steps = append(steps, fmt.Sprintf("pmsapp volume replica remove %s --node %s", v.Argument(), m.Name))
		}
	}
	// All volumes are named, because no other list shows the deleted volumes that are kept only for their clones.
	if len(volumes) > humanize.MostNamed {
		steps = []string{fmt.Sprintf("pmsapp volume replica remove V --node %s for each volume V of %s", m.Name,
			strings.Join(volumes, " "))}
	}
	steps = append(steps, "pmsapp node remove "+m.Name)
	return fmt.Sprintf("do not stop %s: without its vote there would be no quorum, and all I/O would pause. While it "+
		"runs, type %s. Or let another node join first: pmsapp node token%s", m.Name, strings.Join(steps, ", then "),
		deleted)
}

// discardCommands returns the commands that give up the data of a volume that is not served.
func discardCommands(v catalog.Volume) string {
	if v.Hidden != nil {
		return fmt.Sprintf("pmsapp volume purge %s --flatten", v.ID)
	}
	return fmt.Sprintf("pmsapp volume force-unexport %s, if it is exported, and pmsapp volume delete %s --purge",
		v.Name, v.Name)
}
