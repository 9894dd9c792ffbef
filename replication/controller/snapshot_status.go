package controller

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// SnapshotStatus says which nodes have a snapshot.
type SnapshotStatus struct {
	Snapshot ids.ID
	Whole    []ids.Node // nodes that have all of it, according to the catalog
	Reached  []ids.Node // those of Whole that can be reached now
	Pending  []PendingTransfer
}

// PendingTransfer describes a queued or running transfer of a snapshot to an in-sync replica that lacks it.
type PendingTransfer struct {
	Node ids.Node
	Left int64  // bytes still to be sent, set by Controller; -1: not being sent, or unknown
	Err  string // why the last transfer of a snapshot of this volume failed; empty: it did not
	now  bool   // the snapshot is being sent
}

// MissedStatus says how many snapshots an in-sync replica has missed and will get.
type MissedStatus struct {
	Node      ids.Node
	Snapshots int
	// Left is how many bytes of the present snapshot are still to be sent; -1: none is being sent, or unknown.
	// Controller sets it.
	Left          int64
	Err           string // why the last transfer of a snapshot of this volume failed; empty: it did not
	WaitsForSpace bool   // the next transfer waits until a pool has space
	now           bool   // a snapshot is being sent
}

// Snapshots returns the state of all snapshots of a volume, the oldest first.
func (c *Core) Snapshots(id ids.Volume) []SnapshotStatus {
	tv, list := c.byID[id], c.view.Snapshots[id]
	if tv == nil {
		return nil
	}
	out := make([]SnapshotStatus, len(list))
	for i, x := range list {
		out[i].Snapshot = x.ID
		for _, p := range tv.Replicas {
			if !slices.Contains(x.CompleteIn, p.Pool) {
				continue
			}
			out[i].Whole = append(out[i].Whole, p.Node)
			if c.isFenced(p) {
				out[i].Reached = append(out[i].Reached, p.Node)
			}
		}
		out[i].Pending = c.snapshots.pendingTransfers(tv, &x, c.snapshots.corruptPools(tv))
	}
	return out
}

// pendingTransfers lists the members that have missed a snapshot and will get it. The parameter damage is the
// result of corruptPools.
func (s *snapshotManager) pendingTransfers(tv *catalog.Volume, x *catalog.Snapshot,
	damage map[ids.ID][]ids.Pool) (out []PendingTransfer) {
	if s.epoch == 0 {
		return nil
	}
	for _, p := range s.membersLacking(tv, x, damage) {
		t := s.transfers[tv.ID]
		if t == nil {
			t = &transferQueue{}
		}
		out = append(out, PendingTransfer{Node: p.Node, Left: -1, Err: t.err,
			now: t.isSending() && t.current.snapshot == x.ID && t.current.to == p})
	}
	return out
}

// missedStatus counts, for each member, the snapshots that it will get.
func (s *snapshotManager) missedStatus(tv *catalog.Volume) (out []MissedStatus) {
	list, damage := s.view.Snapshots[tv.ID], s.corruptPools(tv)
	for i := range list {
		for _, x := range s.pendingTransfers(tv, &list[i], damage) {
			k := slices.IndexFunc(out, func(m MissedStatus) bool { return m.Node == x.Node })
			if k < 0 {
				k = len(out)
				out = append(out, MissedStatus{Node: x.Node, Left: -1, Err: x.Err,
					WaitsForSpace: s.transfers[tv.ID].waitsForSpace()})
			}
			out[k].Snapshots++
			out[k].now = out[k].now || x.now
		}
	}
	return out
}
