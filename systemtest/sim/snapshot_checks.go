package sim

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	simworld "github.com/pmsapp/pmsapp/internal/sim"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// snapshotState is what the simulation knows about snapshots.
type snapshotState struct {
	rand     *simworld.Rand              // separate, so that the random numbers of runs without snapshots stay the same
	requests []snapshotRequest           // all snapshots that were requested
	made     map[ids.ID]*snapshotContent // all snapshots that the catalog got, by id
}

// snapshotRequest is a request for a snapshot of some volumes.
type snapshotRequest struct {
	group       ids.ID
	requestedAt int64 // when it was first requested
	volumes     []ids.Volume
}

// snapshotContent is a snapshot with the content that it had when the catalog got it.
type snapshotContent struct {
	vol    int
	name   string
	data   []byte
	record catalog.Snapshot
	madeAt int64          // when the catalog got it
	unread map[int64]bool // its suspect blocks that nobody has read (snapshot_reads.go)
}

// startSnapshots starts an admin who makes and deletes snapshots until the faults end.
func (c *Cluster) startSnapshots() {
	s := &c.snapshots
	var next func()
	next = func() {
		if c.faultsEnded {
			return
		}
		switch {
		// This repeats a request, as a client does that got no answer.
		case len(s.requests) > 0 && s.rand.Chance(0.2):
			c.requestSnapshot(s.requests[s.rand.Intn(len(s.requests))])
		case s.rand.Chance(0.2):
			c.dropSnapshot()
		default:
			c.snapshotSomeVolumes()
		}
		c.w.After(s.rand.Between(20*time.Millisecond, 2*time.Second), next)
	}
	next()
}

// snapshotSomeVolumes requests a snapshot of volume 0, and perhaps of others.
func (c *Cluster) snapshotSomeVolumes() snapshotRequest {
	var volumes []ids.Volume
	for vol := range c.volIDs {
		if c.committedVolume(vol) != nil && (vol == 0 || c.snapshots.rand.Chance(0.8)) {
			volumes = append(volumes, c.volIDs[vol])
		}
	}
	return c.newSnapshot(volumes...)
}

func (c *Cluster) newSnapshot(volumes ...ids.Volume) snapshotRequest {
	s := &c.snapshots
	w := snapshotRequest{group: s.rand.ID(), requestedAt: c.history.tick(), volumes: volumes}
	s.requests = append(s.requests, w)
	c.requestSnapshot(w)
	return w
}

func (c *Cluster) requestSnapshot(w snapshotRequest) {
	l := c.leader()
	if l == nil || len(w.volumes) == 0 {
		return
	}
	l.controller.adminRequest(func(err error) { c.trace(l.host, "snapshot %.4s: %v", w.group, err) },
		func(id uint64) controller.Event {
			return controller.Snapshot{Request: id, Volumes: w.volumes, Now: time.Unix(1e9, 0).Add(c.w.Now()),
				Template: catalog.TakeSnapshot{Group: w.group, Name: "s" + w.group.String()[:8], By: catalog.ByPerson}}
		})
}

func (c *Cluster) dropSnapshot() {
	s := &c.snapshots
	l, vol := c.leader(), s.rand.Intn(len(c.volIDs))
	list := c.committed.view.Snapshots[c.volIDs[vol]]
	if l == nil || len(list) == 0 {
		return
	}
	x := list[s.rand.Intn(len(list))]
	l.controller.adminRequest(func(err error) { c.trace(l.host, "deletion of snapshot %s: %v", x.Name, err) },
		func(id uint64) controller.Event {
			return controller.DropSnapshot{Request: id, Volume: x.Volume, Snapshot: x.ID}
		})
}

// noteSnapshots checks the snapshots that the catalog has just got. All members have them with the same content, and
// all volumes of a group have their snapshot point at the same instant (invariants 20 and 22).
func (c *Cluster) noteSnapshots(before map[ids.Volume][]catalog.Snapshot) {
	s, fresh := &c.snapshots, []catalog.Snapshot{}
	for _, id := range c.volIDs {
		for _, x := range c.committed.view.Snapshots[id] {
			if s.made[x.ID] == nil && !slices.ContainsFunc(before[id], func(o catalog.Snapshot) bool {
				return o.ID == x.ID
			}) {
				fresh = append(fresh, x)
			}
		}
	}
	for _, x := range fresh {
		m := &snapshotContent{vol: c.volIndex(x.Volume), name: x.Name, record: x, madeAt: c.history.tick(),
			unread: map[int64]bool{}}
		for _, p := range x.CompleteIn {
			data, err := c.snapshotAt(&x, p)
			if err == nil && !c.replicaAt(catalog.Place{Pool: p}, m.vol).pointByID(x.ID).isDurable {
				err = fmt.Errorf("it is not durable in pool %.4s", p)
			}
			switch {
			case c.isRevertedMember(p, m.vol):
			case err != nil:
				c.fail("invariant 22: there is a snapshot %s of volume %d, and %v", x.Name, m.vol, err)
				return
			case m.data == nil:
				m.data = data
			case !c.sameSnapshot(m.data, data):
				c.fail("invariant 20: snapshot %s of volume %d is not the same on all members", x.Name, m.vol)
				return
			}
		}
		s.made[x.ID] = m
		c.noteSuspectsOf(&x, m)
		c.stats["snapshots"]++
	}
	if len(fresh) > 0 {
		c.checkInstant(fresh)
	}
}

// snapshotIn finds a snapshot in a pool. It does not read the content, because it is called after every step.
func (c *Cluster) snapshotIn(x *catalog.Snapshot, p ids.Pool) (*simReplica, *simPoint, error) {
	r := c.replicaAt(catalog.Place{Pool: p}, c.volIndex(x.Volume))
	if r == nil {
		return nil, nil, fmt.Errorf("pool %.4s has no replica", p)
	}
	point := r.pointByID(x.ID)
	if point == nil {
		return nil, nil, fmt.Errorf("the replica in pool %.4s does not have it", p)
	}
	return r, point, nil
}

// snapshotAt reads a snapshot from a pool.
func (c *Cluster) snapshotAt(x *catalog.Snapshot, p ids.Pool) ([]byte, error) {
	r, point, err := c.snapshotIn(x, p)
	if err != nil {
		return nil, err
	}
	data := make([]byte, x.Size) // Beyond its end a snapshot point is zeros.
	copy(data, r.contentAt(point))
	return data, nil
}

// sameSnapshot tells whether two contents are equal. One may be longer, if the rest is zeros, because a replica may be
// larger than its volume. If some block could not be read on any member during reconciliation, its content is unknown,
// and all contents count as equal.
func (c *Cluster) sameSnapshot(a, b []byte) bool {
	n := min(len(a), len(b))
	zeros := func(rest []byte) bool { return len(bytes.TrimLeft(rest, "\x00")) == 0 }
	return bytes.Equal(a[:n], b[:n]) && zeros(a[n:]) && zeros(b[n:]) ||
		c.stats["times that nobody could read a block"] > 0
}

// checkInstant checks invariant 20 over all volumes of a group of snapshots. If the snapshots have a write, they also
// have every write that was answered before that one was sent. They also have all writes that were answered before the
// snapshots were requested.
func (c *Cluster) checkInstant(list []catalog.Snapshot) {
	latest, madeAt := int64(0), c.snapshots.made[list[0].ID].madeAt
	for _, w := range c.snapshots.requests {
		if w.group == list[0].Group {
			latest = w.requestedAt
		}
	}
	ops := map[uint32]*op{}
	for _, o := range c.history.ops {
		if ops[o.id] = o; o.kind == opLoss {
			return // acknowledged data may be lost
		}
	}
	has := map[int][]*op{} // by volume, the op that wrote each block; nil if the block has zeros
	for _, x := range list {
		m := c.snapshots.made[x.ID]
		if m.data == nil || c.forces[m.vol] != nil || c.catalogRestore.base != nil || c.losses[m.vol] != 0 {
			return
		}
		for b := range len(m.data) / blockSize {
			v, err := readBlock(m.data[b*blockSize:(b+1)*blockSize], b)
			if err != nil {
				c.fail("invariant 20: snapshot %s of volume %d: %v", x.Name, m.vol, err)
				return
			}
			o := ops[v]
			if has[m.vol] = append(has[m.vol], o); o != nil {
				latest = max(latest, o.call)
			}
		}
	}
	for _, o := range c.history.ops {
		blocks := has[o.vol]
		if o.kind != opWrite && o.kind != opZero && o.kind != opSwap || o.ret == 0 || o.ret >= latest ||
			blocks == nil || c.isRolledBack(o) {
			continue
		}
		for b := o.block; b < min(o.block+o.n, len(blocks)); b++ {
			if y := blocks[b]; (y == nil || y.id != o.value()) && c.isOlder(y, o, b, madeAt) {
				c.fail("invariant 20: snapshot %s has %v in block %d of volume %d, and not %v, answered before",
					list[0].Name, y, b, o.vol, o)
				return
			}
		}
	}
}

// isOlder tells whether the value of block b that y has written first is older than o. If y is nil, the block has
// zeros. A later command may have written zeros or that value again, before the snapshot was made.
func (c *Cluster) isOlder(y, o *op, b int, madeAt int64) bool {
	return !slices.ContainsFunc(c.history.ops, func(z *op) bool {
		hasWritten := y == nil && z.kind == opZero || y != nil && (z == y || z.former == y.id)

		return hasWritten && z.call < madeAt && z.covers(o.vol, b) && (z.end() == 0 || z.end() >= o.call)
	})
}

// snapshotMismatch returns a text about a difference between the snapshots in the catalog and those on the replicas. It
// returns "" if there is none.
func (c *Cluster) snapshotMismatch() string {
	for vol, id := range c.volIDs {
		v := c.committedVolume(vol)
		if v == nil {
			continue
		}
		if wrong := c.untransferredSnapshot(vol); wrong != "" {
			return wrong
		}
		for _, x := range c.committed.view.Snapshots[id] {
			for _, p := range x.CompleteIn {
				if _, _, err := c.snapshotIn(&x, p); err != nil {
					return fmt.Sprintf("snapshot %s of volume %d: %v", x.Name, vol, err)
				}
			}
		}
		for _, p := range v.Replicas {
			r := c.replicaAt(p, vol)
			if r == nil {
				continue
			}
			for _, x := range r.points {
				if x.Index == 0 || x.Lineage == c.committed.view.Lineage && !slices.ContainsFunc(
					c.committed.view.Snapshots[id], func(s catalog.Snapshot) bool { return s.ID == x.ID }) {
					return fmt.Sprintf("%s keeps cut %.4s of volume %d, which is none", c.nameOf(p.Node), x.ID, vol)
				}
			}
		}
	}
	return ""
}

// compareSnapshots reads every snapshot from each replica that has it completely, according to the catalog. Its
// content must not have changed (invariants 22, 23 and 27).
func (c *Cluster) compareSnapshots() error {
	for vol, id := range c.volIDs {
		if c.committedVolume(vol) == nil {
			continue
		}
		for _, x := range c.committed.view.Snapshots[id] {
			m := c.snapshots.made[x.ID]
			if m == nil || m.data == nil {
				continue
			}
			for _, p := range x.CompleteIn {
				data, err := c.snapshotAt(&x, p)
				if err == nil {
					c.forMissingBlocksInPool(&x, p, func(at int64) { copy(data[at:at+blockSize], m.data[at:]) })
				}
				if err == nil && !c.sameSnapshot(m.data, data) {
					err = fmt.Errorf("the replica in pool %.4s has something else by now", p)
				}
				if err != nil {
					return fmt.Errorf("invariant 23: snapshot %s of volume %d: %w", x.Name, vol, err)
				}
				c.stats["snapshots that were read at the end"]++
			}
		}
	}
	return nil
}
