package sim

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/delegation"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// simPoint is a snapshot point of a replica, by the contract of package undo. oldBlocks is its undo log: the old
// content of each block that has changed since the point.
type simPoint struct {
	peer.SnapshotPoint
	oldBlocks map[int64][]byte
	isDurable bool // the snapshot point is durable
	// dropped is true if the snapshot point was deleted, but another snapshot point that is arriving still needs its
	// old blocks.
	dropped bool
	// left is when the replica had left the in-sync set, if it was outside of it when the snapshot point began;
	// otherwise zero.
	left time.Time
}

// pointByID returns the snapshot point of a replica with this id, or nil.
func (r *simReplica) pointByID(id ids.ID) *simPoint {
	for _, x := range r.points {
		if x.ID == id && !x.dropped {
			return x
		}
	}
	return nil
}

// copyOnWrite saves the blocks that a write is about to change, for each snapshot point that needs them.
func (r *simReplica) copyOnWrite(c *peer.Command) {
	if c.Repair {
		return
	}
	for b := c.Off / blockSize; b*blockSize < c.Off+c.Len; b++ {
		// All snapshot points for which this is the first change share one copy.
		var old []byte
		for _, x := range r.points {
			if b*blockSize >= x.Size || x.oldBlocks[b] != nil {
				continue
			}
			if old == nil {
				old = r.bytesToSave(b)
			}
			x.oldBlocks[b] = old
		}
	}
}

// bytesToSave returns a block for copy-on-write. It has a flipped bit only if a repair should have removed that.
func (r *simReplica) bytesToSave(b int64) []byte {
	bytes := r.data.Read(b*blockSize, blockSize)
	if f := r.flips.blocks[b]; f == nil || !f.isRepairable {
		bytes = r.unflipped(bytes, b*blockSize, blockSize)
	}

	return slices.Clone(bytes)
}

// contentAt returns the content of a replica at a snapshot point.
func (r *simReplica) contentAt(x *simPoint) []byte {
	out := r.unflipped(r.data.Read(0, x.Size), 0, x.Size)
	for b, old := range x.oldBlocks {
		copy(out[b*blockSize:], old)
	}
	return out
}

// dropVolatilePoints is called when the process has ended, or has lost its trust in the disk's cache. Snapshot points
// that are arriving are lost. A snapshot point that is not durable is still there only if old blocks were saved for it.
func (r *simReplica) dropVolatilePoints() {
	r.incoming = map[ids.ID]*incomingPoint{}
	r.purgeDroppedPoints()
	r.points = slices.DeleteFunc(r.points, func(x *simPoint) bool { return !x.isDurable && len(x.oldBlocks) == 0 })
}

// copyDurablePoints returns copies of the durable snapshot points.
func (r *simReplica) copyDurablePoints() (out []*simPoint) {
	for _, x := range r.points {
		if x.isDurable {
			y := &simPoint{SnapshotPoint: x.SnapshotPoint, isDurable: true, oldBlocks: map[int64][]byte{}}
			// the bytes of an old block never change
			maps.Copy(y.oldBlocks, x.oldBlocks)
			out = append(out, y)
		}
	}
	return out
}

// pointCommand carries out a command about a snapshot point, except for those about its content.
func (c *Cluster) pointCommand(r *simReplica, cmd *peer.Command) (a peer.Response) {
	x := r.pointByID(cmd.Point.ID)
	switch cmd.Kind {
	case peer.BeginSnapshot:
		for _, n := range r.writing {
			if n > 0 && !c.isPlanted(BreakPointInstant) {
				a.Err = peer.ErrInvalid
			}
		}
		if x != nil {
			a.Err = peer.ErrInvalid
		}
		if a.Err == nil {
			r.points = append(r.points, &simPoint{ID: cmd.Point.ID, Size: r.spec.Size,
				Complete:  true,
				oldBlocks: map[int64][]byte{}, left: c.leftAt(r)})
		}
	case peer.PersistSnapshot, peer.LabelSnapshot:
		switch {
		// the snapshot point is still arriving, and gets its name later
		case x == nil && r.incoming[cmd.Point.ID] != nil:
		case x == nil:
			a.Err = peer.ErrInvalid
		case cmd.Kind == peer.PersistSnapshot:
			x.isDurable = true
		default:
			x.Lineage, x.Index = cmd.Point.Lineage, cmd.Point.Index
		}
	case peer.DropSnapshot:
		if x != nil && slices.ContainsFunc(c.committed.view.Snapshots[cmd.Volume], func(s catalog.Snapshot) bool {
			return s.ID == cmd.Point.ID
		}) {
			c.fail("invariant 22: cut %.4s is dropped, and is a snapshot", cmd.Point.ID)
		}
		delete(r.incoming, cmd.Point.ID)
		if x != nil {
			x.dropped = true
		}
		r.purgeDroppedPoints()
	case peer.ListSnapshots:
		for _, y := range r.points {
			if !y.dropped {
				a.Points = append(a.Points, y.SnapshotPoint)
			}
		}
		for _, id := range slices.SortedFunc(maps.Keys(r.incoming), func(a, b ids.ID) int {
			return slices.Compare(a[:], b[:])
		}) {
			a.Points = append(a.Points, peer.SnapshotPoint{ID: id, Size: r.incoming[id].size})
		}
	}
	return a
}

// stepSnapshotPoint passes a step of a snapshot point on to the volume's mirror.
func (r *controllerShell) stepSnapshotPoint(e controller.StepSnapshotPoint) {
	m := r.mirrors[e.Volume]
	if m != nil && m.epoch == e.Epoch {
		if r.breakPoint(m, &e) {
			return
		}
		r.later(func() { m.sendTask(delegation.Task{Kind: delegation.TaskPointStep, Point: &e.Request}) })
		if e.Request.Step == mirror.PointHold {
			r.n.proc.After(pointHoldLimit, func() { r.checkPointHold(m, e.Request.ID) })
		}
		return
	}
	r.failPointStep(e.Volume, e.Epoch, e.Request)
}

// failPointStep tells the controller that a step of a snapshot point was not done, because the mirror is closed.
func (r *controllerShell) failPointStep(v ids.Volume, epoch peer.Epoch, o mirror.PointRequest) {
	x := mirror.PointReport{ID: o.ID, Step: o.Step}
	if x.Step != mirror.PointEnd {
		x.Err = mirror.ErrClosed
	}
	r.breakPointStep(v, &x)
	r.later(func() { r.step(controller.PointStepDone{Volume: v, Epoch: epoch, Report: x}) })
}

// pointHoldLimit is longer than a snapshot point may hold writes.
const pointHoldLimit = 1100 * time.Millisecond

// checkPointHold is called when a snapshot point should have ended. It checks that writes are not held any more
// (invariant 21). The mirror measures that time, and its clock is wrong in following runs.
func (r *controllerShell) checkPointHold(m *mirrorShell, id ids.ID) {
	if r.mirrors[m.id] == m && m.delegated == nil && m.core.Status().HoldingForPoint == id &&
		r.n.c.plan.following == notFollowing {
		r.n.c.fail("invariant 21: writes to volume %d wait for cut %.4s for more than %v", m.vol, id, pointHoldLimit)
	}
}

// breakPoint may change a step of a snapshot point. If it returns true, it has carried out the step itself.
func (r *controllerShell) breakPoint(m *mirrorShell, e *controller.StepSnapshotPoint) bool {
	c, o := r.n.c, &e.Request
	if c.isPlanted(BreakPointHoldLimit) && o.Step == mirror.PointHold {
		o.Within = time.Hour
	}
	if !c.isPlanted(BreakPointInstant) || o.Step == mirror.PointEnd {
		return false
	}
	x, out := mirror.PointReport{ID: o.ID, Step: o.Step}, 1
	answered := func(err error) {
		if x.Err = errors.Join(x.Err, err); out == 1 {
			r.step(controller.PointStepDone{Volume: e.Volume, Epoch: e.Epoch, Report: x})
		}
		out--
	}
	kind := map[mirror.PointStep]peer.Kind{mirror.PointBegin: peer.BeginSnapshot,
		mirror.PointSettle: peer.PersistSnapshot}[o.Step]
	if v, _, ok := r.n.volumePlace(m.id, r.n.id()); ok && kind != 0 {
		for _, p := range v.InSync {
			if s := r.newest[p.Node]; s != nil {
				out++
				x.Settled = append(x.Settled, p.Pool)
				s.submit(&peer.Call{Kind: kind, Volume: m.id,
					Point: peer.SnapshotPoint{ID: o.ID},
					Done:  func(k *peer.Call) { answered(k.Err) }})
			}
		}
	}
	r.later(func() { answered(nil) })
	return true
}
