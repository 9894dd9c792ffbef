package catalog

import (
	"maps"
	"reflect"
	"unsafe"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// When a node leaves or returns, there are some commands for each of its replicas. Whoever follows the catalog must not
// go through all volumes after each of them. The functions in this file tell such changes from all others. They list
// the fields that may differ, so a change of any other field, and of a new one, counts as a change of everything.

// ReplicaChanges compares the state with an earlier one. It returns the volumes that have other replicas, snapshots,
// scrubs, cursors, progress marks or notes, in no certain order. The result isComplete says that nothing else differs,
// apart from logs, notifications, file trees, outcomes of COMPARE AND WRITE and the expiry clock. If it is false, the
// list means nothing.
func (s *State) ReplicaChanges(was *State) (volumes []ids.Volume, isComplete bool) {
	rest := *s
	rest.Index, rest.Volumes, rest.Snapshots, rest.Trees = was.Index, was.Volumes, was.Snapshots, was.Trees
	rest.Events, rest.Audit, rest.Requests, rest.Outcomes = was.Events, was.Audit, was.Requests, was.Outcomes
	rest.Receivers, rest.Alarms, rest.ExpiryClock, rest.Calls = was.Receivers, was.Alarms, was.ExpiryClock, was.Calls
	rest.Tasks, rest.Order = was.Tasks, was.Order
	if len(s.Volumes) != len(was.Volumes) || !reflect.DeepEqual(&rest, was) {
		return nil, false
	}
	d := newReplicaDiff(s.Snapshots, was.Snapshots)
	var now, before Volume
	for _, now = range s.Volumes {
		if before = was.Volumes[now.ID]; !d.add(&now, &before) {
			return nil, false
		}
	}
	for id := range s.Trash {
		if !d.hasSameSnapshots(id) {
			return nil, false
		}
	}
	return d.volumes, true
}

// ReplicaChanges is like State.ReplicaChanges, for the part of the state that a view shows.
func (v *View) ReplicaChanges(was *View) (volumes []ids.Volume, isComplete bool) {
	rest := *v
	rest.Index, rest.Volumes, rest.Snapshots, rest.state = was.Index, was.Volumes, was.Snapshots, was.state
	rest.DelegationPaths = was.DelegationPaths // maps.Equal is much faster
	if len(v.Volumes) != len(was.Volumes) || !maps.Equal(v.DelegationPaths, was.DelegationPaths) ||
		!reflect.DeepEqual(&rest, was) {
		return nil, false
	}
	d := newReplicaDiff(v.Snapshots, was.Snapshots)
	for i := range v.Volumes {
		if !d.add(&v.Volumes[i], &was.Volumes[i]) {
			return nil, false
		}
	}
	for _, id := range v.Trash {
		if !d.hasSameSnapshots(id) {
			return nil, false
		}
	}
	return d.volumes, true
}

// replicaDiff collects the volumes that differ between two states.
type replicaDiff struct {
	now, before map[ids.Volume][]Snapshot // both are nil if the states share the map
	volumes     []ids.Volume
}

func newReplicaDiff(now, before map[ids.Volume][]Snapshot) replicaDiff {
	if hasSameBytes(&now, &before) {
		return replicaDiff{}
	}
	return replicaDiff{now: now, before: before}
}

// add compares two states of a volume. It returns false if they differ in more than ReplicaChanges allows.
func (d *replicaDiff) add(now, before *Volume) bool {
	isSame := hasSameBytes(now, before)
	if !isSame {
		rest, was := *now, *before
		isSame = reflect.DeepEqual(&rest, &was)
		rest.Version, rest.Replicas, rest.InSync, rest.Volatile = was.Version, was.Replicas, was.InSync, was.Volatile
		rest.Leaving, rest.Retired, rest.StaleReplicas = was.Leaving, was.Retired, was.StaleReplicas
		rest.Scrub, rest.Note, rest.Labels = was.Scrub, was.Note, was.Labels
		rest.ScrubDeadline, rest.Cursors, rest.Corruption = was.ScrubDeadline, was.Cursors, was.Corruption
		rest.ProgressMark = was.ProgressMark
		if !reflect.DeepEqual(&rest, &was) {
			return false
		}
	}
	if !isSame || !d.hasSameSnapshots(now.ID) {
		d.volumes = append(d.volumes, now.ID)
	}
	return true
}

func (d *replicaDiff) hasSameSnapshots(v ids.Volume) bool { return IsSameList(d.now[v], d.before[v]) }

// IsSameList tells whether two states share a list of snapshots. Such lists are never changed in place.
func IsSameList(a, b []Snapshot) bool { return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0]) }

// hasSameBytes compares two values without following their pointers, which is a hundred times faster than
// reflect.DeepEqual. Nothing in a state is changed in place, so the same bytes mean the same content. The reverse does
// not hold.
func hasSameBytes[T any](a, b *T) bool {
	size := unsafe.Sizeof(*a)
	return unsafe.String((*byte)(unsafe.Pointer(a)), size) == unsafe.String((*byte)(unsafe.Pointer(b)), size)
}
