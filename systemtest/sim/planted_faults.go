package sim

import (
	"errors"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// PlantedFault names a violation of an invariant that is planted on purpose, to show that the simulation notices it.
// Its text begins with the number of the invariant. Faults are planted in the simulation's code between the cores; the
// cores themselves are the product's and stay unchanged.
type PlantedFault string

const (
	BreakNothing     PlantedFault = ""
	BreakAcknowledge PlantedFault = "1: a member's write is taken for done when it was sent"
	BreakShrink      PlantedFault = "2: a removal is taken for committed when it was proposed"
	BreakRetire      PlantedFault = "1: a member leaves for one that has not said since that it is there"
	BreakOrder       PlantedFault = "3: the mirror believes its writes done at once: overlapping ones are " +
		"in flight together"
	BreakUpdate PlantedFault = "3: other writes take effect between the reading and the writing of an " +
		"update"
	BreakDeadWrites   PlantedFault = "4: commands of a session that ended still reach the mirror"
	BreakRetained     PlantedFault = "4: what a disk may still read of a write is used for something else"
	BreakHeld         PlantedFault = "5: I/O is held without a limit"
	BreakHeldMedium   PlantedFault = "5: I/O that was held for too long ends with a medium error"
	BreakEpoch        PlantedFault = "6: two leaderships have the same epoch"
	BreakServed       PlantedFault = "7: the epoch last served is not committed before the first answer"
	BreakFenceForgets PlantedFault = "8: a node forgets the newest epoch when it dies"
	BreakFenceOpen    PlantedFault = "8: a fence does not end the sessions of lower epochs"
	BreakFenceBusy    PlantedFault = "8: pools in which old commands still run are called fenced"
	BreakVotes        PlantedFault = "9: a node votes though its catalog was lost or reverted"
	BreakPoolsForget  PlantedFault = "9: pools do not record what their node's catalog was"
	BreakPoolsEpoch   PlantedFault = "9: a pool's epoch above the log's is taken for a reverted catalog"
	BreakFlush        PlantedFault = "10: a failed flush is tried again and believed"
	BreakRestarted    PlantedFault = "10: a replica that restarted passes for one that did not"
	BreakRecord       PlantedFault = "10: members acknowledge from memory before the catalog has their " +
		"incarnations"
	BreakNotified   PlantedFault = "10: nobody is told that what was not flushed may be lost"
	BreakFlushed    PlantedFault = "10: a flush is taken for done when it was sent"
	BreakConfirm    PlantedFault = "11: answers are given without asking the members' nodes"
	BreakIntentBits PlantedFault = "12: marks are not durable"
	BreakClear      PlantedFault = "12: a clear takes marks that are newer, or of a write under way"
	BreakReconcile  PlantedFault = "13: active regions are not reconciled"
	BreakLost       PlantedFault = "13: blocks that no member could read when they were reconciled are " +
		"read later"
	BreakStale   PlantedFault = "14: a stale replica passes for a good one"
	BreakCreate  PlantedFault = "15: a new replica holds old bytes"
	BreakCopy    PlantedFault = "15: a full copy leaves out what is at its end"
	BreakReserve PlantedFault = "15: space is reserved for a copy by making its bytes zeros"
	BreakJoin    PlantedFault = "15: acknowledgements do not wait for the replica that joins"
	BreakMissed  PlantedFault = "12: a region that becomes active is not recorded as missed by who is " +
		"absent"
	BreakMissedStart         PlantedFault = "12: when a replica leaves, the active regions are not recorded as missed"
	BreakMissedClear         PlantedFault = "12: clearing active clears missed"
	BreakMissedLate          PlantedFault = "12: writes are acknowledged before it is recorded who is absent"
	BreakRevertedPartialCopy PlantedFault = "15: a replica that was put back since it left gets a partial copy"
	BreakMissedInherited     PlantedFault = "15: a joiner does not take over what others missed that are absent still"
	BreakJoinerIntentBits    PlantedFault = "15: what a joiner has marked itself is not copied"
	BreakDigest              PlantedFault = "16: bytes that a wire spoils are taken for good"
	BreakZero                PlantedFault = "16: one member ignores UNMAP"
	BreakSums                PlantedFault = "16: bytes that differ from their checksum are taken for good"
	BreakReadCache           PlantedFault = "16: what was kept of a read is answered after a write"
	BreakHints               PlantedFault = "16: reconciliation does not ask what the sums of an active region hint at"
	BreakFull                PlantedFault = "16: a full pool says that it has stored the bytes"
	BreakDeleteEarly         PlantedFault = "2: a replica that is to leave is deleted before it has left the " +
		"in-sync set"
	BreakLeftBehind PlantedFault = "15: a replica that was removed is not deleted"
	BreakDeleteLate PlantedFault = "15: the deletion of a removed replica is taken for done when it was sent"
	BreakGrow       PlantedFault = "15: a volume grows, and not all of its members do"
	BreakServeFirst PlantedFault = "17: a volume is deleted before its I/O has drained"
	BreakTrash      PlantedFault = "17: replicas of volumes in the trash are removed"
	BreakForce      PlantedFault = "15: volume force leaves the old members in the in-sync set"
	BreakCopying    PlantedFault = "15: that a copy begins to a replica is not recorded before"
	BreakUnverified PlantedFault = "6: after a restore, what replicas have on record of each other is not " +
		"believed"
	BreakPointInstant       PlantedFault = "20: writes go on while volumes are cut"
	BreakPointHoldLimit     PlantedFault = "21: writes wait for a cut without a limit"
	BreakPointDurable       PlantedFault = "22: a snapshot exists before all members have it durably"
	BreakPointDropped       PlantedFault = "22: a cut is dropped that a leader does not know to be a snapshot"
	BreakResyncCopyOnWrite  PlantedFault = "23: what a resync overwrites is not kept"
	BreakRollbackServed     PlantedFault = "26: hosts are served a volume that goes back to a snapshot"
	BreakRollbackUnrecorded PlantedFault = "26: a volume's first bytes are those of its snapshot before the " +
		"catalog says so"
	BreakRollbackIncomplete PlantedFault = "26: a volume has arrived before all of its bytes have"
	BreakSoleSnapshotHolder PlantedFault = "27: a replica that alone has a snapshot is given up"
	BreakLastState          PlantedFault = "24: what a replica was before its return is not kept"
	BreakTransferDiff       PlantedFault = "24: what differs from the volume now is taken for what differs from " +
		"the other cut"
	BreakTransferIncomplete PlantedFault = "24: a snapshot counts as brought of which some has not come"
	BreakWitnessLeads       PlantedFault = "19: a witness keeps the leadership"
)

// PlantedFaults returns all planted faults.
func PlantedFaults() []PlantedFault {
	return append([]PlantedFault{
		BreakAcknowledge, BreakShrink, BreakOrder, BreakUpdate, BreakDeadWrites, BreakRetained, BreakRetire, BreakHeld,
		BreakHeldMedium, BreakEpoch, BreakServed, BreakFenceForgets,
		BreakFenceOpen, BreakFenceBusy, BreakVotes, BreakPoolsForget, BreakPoolsEpoch,
		BreakFlush, BreakRestarted, BreakRecord, BreakNotified, BreakFlushed, BreakConfirm, BreakIntentBits, BreakClear,
		BreakReconcile, BreakLost, BreakStale,
		BreakCreate, BreakCopy, BreakJoin, BreakDigest, BreakZero, BreakSums, BreakReadCache, BreakFull,
		BreakServeFirst, BreakTrash, BreakForce, BreakCopying, BreakUnverified, BreakWitnessLeads,
		BreakDeleteEarly, BreakGrow, BreakLeftBehind, BreakDeleteLate,
		BreakMissed, BreakMissedStart, BreakMissedClear, BreakMissedLate, BreakRevertedPartialCopy,
		BreakMissedInherited, BreakJoinerIntentBits, BreakReserve,
		BreakPointInstant, BreakPointHoldLimit, BreakPointDurable, BreakPointDropped, BreakResyncCopyOnWrite,
		BreakRollbackServed, BreakRollbackUnrecorded, BreakRollbackIncomplete, BreakSoleSnapshotHolder,
		BreakReclaimManualSnapshot, BreakReclaim,
		BreakRepairNow, BreakRepairOver, BreakOldSums, BreakTransferUnreadable,
		BreakLastState, BreakTransferDiff, BreakTransferIncomplete,
		BreakCloneZeros, BreakCloneMissingSource, BreakCloneSourceReleased, BreakCloneLeftover,
		BreakReconcileSource, BreakUnrescued, BreakCatchUp, BreakFalseAlarm, BreakDiverged, BreakOlder,
		BreakRejoinBitmaps, BreakProgressUnrecorded, BreakProgressEarly,
	}, slices.Concat(serverFaults(), followingFaults(), digestFaults(), idleFaults(), parallelAppendFaults(),
		rotFaults())...)
}

func (c *Cluster) isPlanted(b PlantedFault) bool { return c.planted == b }

// breakTunables may change the settings with which a mirror is opened.
func (c *Cluster) breakTunables(t mirror.Tunables) mirror.Tunables {
	if c.isPlanted(BreakHeld) {
		t.Hold = time.Hour
	}
	return t
}

// breakSend may answer a mirror's call itself. Then it returns true, and the caller must not send the call.
func (m *mirrorShell) breakSend(to ids.Node, call *peer.Call) bool {
	c := m.n.c
	write := call.Kind == peer.Write || call.Kind == peer.Zero
	if write && c.isPlanted(BreakResyncCopyOnWrite) && !m.isMember(to) {
		call.Repair = true
	}
	early := c.isPlanted(BreakAcknowledge) && write && c.w.Rand.Chance(0.3) ||
		c.isPlanted(BreakJoin) && write && !m.isMember(to) ||
		c.isPlanted(BreakOrder) && write
	switch {
	case early:
		// A copy of the call is sent, while the mirror already believes that the call is done.
		double := &peer.Call{Command: call.Command}
		double.Data = slices.Clone(call.Data)
		m.hiddenWrites++
		double.Done = func(*peer.Call) {
			m.hiddenWrites--
			if m.hiddenWrites == 0 {
				m.releaseHeld()
			}
		}
		if s := m.links.sessionWith(to); s != nil && !s.dead {
			s.submit(double)
		} else {
			m.n.proc.After(0, func() { double.Done(double) })
		}
	case c.isPlanted(BreakMissedLate) && call.Kind == peer.SetOthers:
		double := &peer.Call{Command: call.Command, Done: func(*peer.Call) {}}
		if s := m.links.sessionWith(to); s != nil && !s.dead {
			m.n.proc.After(500*time.Millisecond, func() { s.submit(double) })
		}
	case m.isPlantedOnServer(BreakServerJoin) && write && !m.isMember(to) && m.delegated.joiner == to:
	case c.isPlanted(BreakFlushed) && call.Kind == peer.Flush:
	case c.isPlanted(BreakPointDurable) && call.Kind == peer.PersistSnapshot:
	case (c.isPlanted(BreakConfirm) || m.isPlantedOnServer(BreakServerConfirm)) && call.Kind == peer.ConfirmEpoch:
	case c.isPlanted(BreakRetire) && call.Kind == peer.ConfirmEpoch && m.retiring:
	case c.isPlanted(BreakReconcile) && call.Kind == peer.ReadIntents:
	default:
		return false
	}
	m.n.proc.After(0, func() {
		call.Response = peer.Response{}
		call.Done(call)
	})
	return true
}

// breakLost may read blocks for which the host should get a medium error, because no member could read them. Then it
// returns true, and the request is not finished yet.
func (m *mirrorShell) breakLost(r *block.Request) bool {
	c := m.n.c
	if !c.isPlanted(BreakLost) || r.Op != block.Read || !errors.Is(r.Err, block.ErrMedium) || m.closed {
		return false
	}
	members := m.core.Status().Members
	s := m.links.sessionWith(members[c.w.Rand.Intn(len(members))].Node)
	if s == nil || s.dead {
		return false
	}
	s.submit(&peer.Call{Kind: peer.Read, Volume: m.id, Off: r.Off, Len: r.Len, Data: r.Data,
		Done: func(x *peer.Call) {
			if x.Err == nil {
				r.Err = nil
			}
			m.completed(r)
		}})
	return true
}

// breakUpdate may split an update into a read and a write. Then it returns true, and the caller must not submit the
// update.
func (m *mirrorShell) breakUpdate(r *block.Request) bool {
	if !m.n.c.isPlanted(BreakUpdate) || r.Op != block.Update {
		return false
	}
	m.step(func() {
		m.core.Submit(&block.Request{Op: block.Read, Off: r.Off, Len: r.Len, Data: r.Data,
			Done: func(x *block.Request) {
				if r.Err = x.Err; r.Err == nil {
					r.Err = r.Modify(r)
				}
				if r.Err != nil {
					m.complete(r)
					return
				}
				r.Op = block.Write
				m.step(func() { m.core.Submit(r) })
			}})
	})
	return true
}

// releaseHeld sends the answers that were held back until the mirror's writes were really done.
func (m *mirrorShell) releaseHeld() {
	held := m.held
	m.held = nil
	for _, fn := range held {
		m.r.later(fn)
	}
}

// breakProposal may answer a proposal itself. Then it returns true, and the caller must not propose it.
func (n *node) breakProposal(p catalog.Body, done func(catalog.Result, error)) bool {
	switch p := p.(type) {
	case catalog.RemoveMember:
		return n.c.isPlanted(BreakShrink) && n.fakeRemoval(p, done)
	case catalog.BeginCopy:
		if n.c.isPlanted(BreakCopying) {
			n.proc.After(0, func() { done(catalog.Result{Index: n.view().Index}, nil) })
			return true
		}
	case catalog.SetCompleteSnapshots:
		if n.c.isPlanted(BreakSoleSnapshotHolder) { // this planted fault hides which replicas have a snapshot
			n.proc.After(10*time.Second, func() { done(catalog.Result{}, catalog.ErrUnknown) })
			return true
		}
	case catalog.SetVolatile:
		if n.c.isPlanted(BreakRecord) {
			n.proc.After(0, func() { done(catalog.Result{}, nil) })
			return true
		}
	case catalog.RecordServed:
		n.c.breakNextIntentSeqs(p.Volumes)
		if n.c.isPlanted(BreakNotified) {
			for i := range p.Volumes {
				p.Volumes[i].Lost = false // hides from the hosts that writes may be lost
			}
		}
		if n.c.isPlanted(BreakServed) {
			n.proc.After(0, func() { done(catalog.Result{Index: n.view().Index}, nil) })
			return true
		}
	}
	return false
}

// fakeRemoval answers that a member was removed, if this node's copy of the catalog would allow that.
func (n *node) fakeRemoval(p catalog.RemoveMember, done func(catalog.Result, error)) bool {
	for _, v := range n.view().Volumes {
		if v.ID != p.Volume || v.Version != p.Version || len(v.InSync) == 1 {
			continue
		}
		set := slices.DeleteFunc(slices.Clone(v.InSync), func(x catalog.Place) bool { return x.Node == p.Node })
		n.proc.After(0, func() { done(catalog.Result{Version: p.Version + 1, InSync: set}, nil) })
		return true
	}
	return false
}

// breakView may change the view of the catalog that a controller gets.
func (n *node) breakView(v *catalog.View) *catalog.View {
	v = n.c.breakEligibility(v)
	if n.c.isPlanted(BreakTrash) && len(v.Trash) > 0 {
		w := *v
		w.Deleted, w.Trash = append(slices.Clone(v.Deleted), v.Trash...), nil
		return &w
	}
	if n.c.isPlanted(BreakPointDropped) {
		w := *v
		w.Snapshots = nil
		return &w
	}
	if n.c.isPlanted(BreakSoleSnapshotHolder) {
		return viewWithAllSnapshots(v)
	}
	if n.c.isPlanted(BreakForce) {
		w := *v
		w.Volumes = slices.Clone(v.Volumes)
		for i := range w.Volumes {
			if w.Volumes[i].Adopted != (catalog.Adoption{}) {
				w.Volumes[i].InSync = w.Volumes[i].Replicas
			}
		}
		return &w
	}
	if n.c.isPlanted(BreakServed) {
		w := *v
		w.Volumes = slices.Clone(v.Volumes)
		for i := range w.Volumes {
			w.Volumes[i].LastServed = w.Epoch
		}
		return &w
	}
	return n.breakPreferredServers(n.breakLeases(n.c.breakAdoptions(v)))
}

// breakFenced may change a node's answer to a fence.
func (n *node) breakFenced(f peer.FenceReport) peer.FenceReport {
	f = n.c.breakCloneLeftover(f)
	if n.c.isPlanted(BreakEpoch) {
		return doubleEpochs(f)
	}
	if n.c.isPlanted(BreakForce) {
		return n.c.fakeNewLineage(f)
	}
	if !n.c.isPlanted(BreakStale) && !n.c.isPlanted(BreakServerStale) {
		return f
	}
	f.Pools = slices.Clone(f.Pools)
	for i := range f.Pools {
		p := &f.Pools[i]
		p.Accepted, p.Reverted = []peer.EpochRange{{Lo: 1, Hi: n.c.committed.view.Epoch - 1}}, false
		p.Replicas = slices.Clone(p.Replicas)
		for j := range p.Replicas {
			p.Replicas[j].Seq, p.Replicas[j].Durable = 1<<20, 0
		}
	}
	return f
}

// halveEpoch returns the epoch that is sent to nodes. With BreakEpoch two successive leaders send the same epoch.
func (c *Cluster) halveEpoch(e peer.Epoch) peer.Epoch {
	if c.isPlanted(BreakEpoch) {
		return (e + 1) / 2
	}
	return e
}

// doubleEpochs converts an answer to a halved epoch back to the real epochs.
func doubleEpochs(f peer.FenceReport) peer.FenceReport {
	f.Highest = max(2*f.Highest, 1) - 1
	f.Pools = slices.Clone(f.Pools)
	for i := range f.Pools {
		p := &f.Pools[i]
		p.Previous = max(2*p.Previous, 1) - 1
		p.Accepted = slices.Clone(p.Accepted)
		for j := range p.Accepted {
			p.Accepted[j].Lo, p.Accepted[j].Hi = 2*p.Accepted[j].Lo-1, 2*p.Accepted[j].Hi
		}
	}
	return f
}

// fakeNewLineage changes an answer to a fence: replicas of volumes that were forced claim to be of the volume's new
// lineage.
func (c *Cluster) fakeNewLineage(f peer.FenceReport) peer.FenceReport {
	f.Pools = slices.Clone(f.Pools)
	for i := range f.Pools {
		p := &f.Pools[i]
		p.Replicas = slices.Clone(p.Replicas)
		for j := range p.Replicas {
			if v := c.committedVolume(c.volIndex(p.Replicas[j].Spec.Volume)); v != nil {
				p.Replicas[j].Spec.Lineage = v.Lineage
			}
		}
	}
	return f
}
