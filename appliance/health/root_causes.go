package health

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// This file finds, for each warning, the warning that is its root cause. The rows of the warnings name their possible
// causes, and ask the type dependencies for those that follow from where the data lies.

// dependencies implements warning.Dependencies.
type dependencies struct{ Facts }

func nodeOfflineID(node string) warning.ID { return warning.NodeOffline.ID(warning.Node(node)) }

func (f dependencies) FaultsOfQuorum() []warning.ID {
	if f.Votes-len(f.OfflineVoters()) > f.Votes/2 {
		return nil
	}

	return []warning.ID{warning.NoLeader.ID(warning.Cluster())}
}

func (f dependencies) ReplacementsOn(node string) []warning.ID {
	n, ok := f.State.NodeNamed(node)
	if !ok {
		return nil
	}

	return f.rebuildsOn(n.ID)
}

func (f dependencies) FaultsOfReplica(volume, node string) []warning.ID {
	for _, r := range f.volumeNamed(volume).Replicas {
		if _, n := f.On(r.Place); n.Name == node {
			return f.faultsAt(r.Place)
		}
	}

	return nil
}

// CausesOfTransfer returns the warnings that could explain why a replica still lacks snapshots.
func (f dependencies) CausesOfTransfer(volume string, t warning.Transfer) (all []warning.ID) {
	var planned []warning.ID
	for _, r := range f.volumeNamed(volume).Replicas {
		if p, n := f.On(r.Place); n.Name == t.To && t.WaitsForSpace {
			all = append(all, warning.PoolFull.ID(f.subjectOf(p)))
		} else if n.Name == t.To && t.Error == "" {
			planned = f.rebuildsOn(n.ID)
		}
		all = append(all, f.faultsAt(r.Place)...)
	}

	all = append(all, warning.ResyncsPaused(), warning.NoLeader.ID(warning.Cluster()))
	return append(all, planned...)
}

// faultsAt returns the ids of the two warnings that would explain why a replica is unreachable: its node is offline, or
// its pool has failed, is not active, or lies on a full layer.
func (f Facts) faultsAt(at catalog.Place) []warning.ID {
	p, n := f.On(at)
	if p.hasFullLayer() {
		return []warning.ID{nodeOfflineID(n.Name), warning.LayerFull.ID(f.subjectOf(p))}
	}
	if p.isInactive() {
		return []warning.ID{nodeOfflineID(n.Name), warning.PoolInactive.ID(f.subjectOf(p))}
	}

	return []warning.ID{nodeOfflineID(n.Name), warning.PoolFailed.ID(f.subjectOf(p))}
}

func (f dependencies) FaultsOfRepository(name string) []warning.ID {
	r, _ := f.State.RepositoryNamed(name)
	n, _ := f.State.RepositoryNode(r.RepositorySettings)
	it := warning.Repository(name)
	return []warning.ID{nodeOfflineID(n.Name), warning.OtherWriter.ID(it), warning.RepositoryFails.ID(it)}
}

// CausesOfWait returns the warnings that could explain why a volume's I/O is blocked. It looks only at in-sync
// replicas, because the return of a stale replica would not unblock the I/O.
func (f dependencies) CausesOfWait(volume string) (all []warning.ID) {
	v := f.volumeNamed(volume)
	for _, r := range v.Replicas {
		if p, n := f.On(r.Place); r.State == InSync && v.WaitsForSpace {
			all = append(all, warning.PoolFull.ID(f.subjectOf(p)))
		} else if r.State == InSync {
			all = append(all, f.faultsAt(r.Place)...)
			if n.State != Alive {
				all = append(all, warning.Maintenance.ID(warning.Node(n.Name)))
			}
		}
	}
	return all
}

// CausesOfDegradation returns the warnings that could explain why a volume is degraded.
func (f dependencies) CausesOfDegradation(volume string, c warning.Copies) (all []warning.ID) {
	v := f.volumeNamed(volume)
	var planned []warning.ID
	for _, r := range v.Replicas {
		p, n := f.On(r.Place)
		all = append(all, f.faultsAt(r.Place)...)
		switch {
		case r.Plan != Stays:
			planned = append(planned, warning.Draining.ID(f.subjectOf(p)),
				warning.Draining.ID(warning.Node(n.Name)))
		case r.State == Unreachable:
			all = append(all, f.partitionsOf(n.Name)...)
		case r.State != InSync:
			all = append(all, warning.PoolFull.ID(f.subjectOf(p)), warning.ResyncsPaused(),
				warning.ResyncStuck.ID(warning.Replica(v.Name, n.Name)))
			planned = append(planned, f.rebuildsOn(n.ID)...)
		}
	}
	for _, n := range f.Nodes { // a replacement rebuilds few replicas at a time, so this one may be queued
		if _, has := v.replicaOn(n.ID); !has && c.Cause == warning.CopyMissing && c.SpaceOn != "" {
			planned = append(planned, f.rebuildsOn(n.ID)...)
		}
	}
	if c.Cause == warning.CopyMissing && c.SpaceOn == "" {
		all = append(all, warning.VolumeClass.ID(warning.Volume(v.Name)))
		for _, n := range f.Nodes {
			if _, has := v.replicaOn(n.ID); !has && n.Role == Storage {
				all = append(all, nodeOfflineID(n.Name), warning.NoPool.ID(warning.Node(n.Name)))
			}
		}
	}
	return slices.Concat(all, planned)
}

// partitionsOf returns the id of a DownLink warning for each node from which the given node is partitioned.
func (f Facts) partitionsOf(node string) (all []warning.ID) {
	for _, pair := range f.Partitions {
		if slices.Contains(pair[:], node) {
			all = append(all, warning.DownLink.ID(warning.Link(pair[0], pair[1])))
		}
	}
	return all
}

// rootCauses returns, for each of the given warnings, the index of its root cause in the same slice. A warning without
// a cause is its own root.
func (f Facts) rootCauses(all []warning.Warning) []int {
	present := map[warning.ID]int{}
	for i, w := range slices.Backward(all) {
		present[w.ID], present[warning.ID{Kind: w.Kind, Subject: w.Subject}] = i, i
	}
	causes := make([]int, len(all))
	for i := range causes {
		causes[i] = i
	}
	root := func(i int) int {
		for causes[i] != i {
			i = causes[i]
		}
		return i
	}
	for i, w := range all {
		for _, id := range w.PossibleCauses(dependencies{f}) {
			if c, is := present[id]; is && root(c) != i { // this prevents a cycle
				causes[i] = c
				break
			}
		}
	}
	for i := range causes {
		causes[i] = root(i)
	}
	return causes
}
