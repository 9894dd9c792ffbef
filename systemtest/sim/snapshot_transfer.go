package sim

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// incomingPoint is a snapshot point that is being copied to a replica. It follows the contract of package undo.
type incomingPoint struct {
	base     *simPoint        // the snapshot point on this replica that the new one is stored relative to
	size     int64            // the volume's size at the snapshot point, in bytes
	next     int64            // the offset up to which the snapshot point has arrived
	received map[int64][]byte // the blocks that have arrived
	// unreadable has the blocks of the next part that no node could read.
	unreadable map[int64]bool
}

// differingExtents returns the extents in which two contents of a replica differ.
func differingExtents(one, other []byte) (out []peer.Extent) {
	for at := 0; at < len(one); at += blockSize {
		if at >= len(other) || !bytes.Equal(one[at:at+blockSize], other[at:at+blockSize]) {
			if n := len(out); n > 0 && out[n-1].Off+out[n-1].Len == int64(at) {
				out[n-1].Len += blockSize
			} else {
				out = append(out, peer.Extent{Off: int64(at), Len: blockSize})
			}
		}
	}
	return out
}

// diffPoints returns the extents in which two snapshot points of a replica may differ. A replica may lack a block of a
// snapshot point, because no node could read it. Such a block counts as different from that of the other snapshot
// point, unless both share it.
func (c *Cluster) diffPoints(r *simReplica, x, base *simPoint) []peer.Extent {
	one, other := r.contentAt(x), r.contentAt(base)
	lacked := func(a, b *simPoint) {
		for i, old := range a.oldBlocks {
			isShared := b.oldBlocks[i] != nil && &b.oldBlocks[i][0] == &old[0]
			if at := i * blockSize; c.corruptionOf(old) == unreadableAtTransfer && !isShared &&
				at < min(x.Size, base.Size) {
				one[at] = ^other[at]
			}
		}
	}
	lacked(x, base)
	lacked(base, x)
	return differingExtents(one, other)
}

// pointDataCommand carries out a command about the content of a snapshot point.
func (c *Cluster) pointDataCommand(r *simReplica, cmd *peer.Command) (a peer.Response, data []byte) {
	x, base := r.pointByID(cmd.Point.ID), r.pointByID(cmd.BasePoint)
	b := r.incoming[cmd.Point.ID]
	invalid := func() (peer.Response, []byte) { return peer.Response{Err: peer.ErrInvalid}, nil }
	switch cmd.Kind {
	case peer.ReadSnapshot, peer.SnapshotDigests, peer.RepairSnapshot:
		if x == nil {
			return invalid()
		}
		return c.oldBytesCommand(r, x, cmd)
	case peer.SnapshotDiff:
		switch {
		case x == nil || base == nil && !cmd.BasePoint.IsZero():
			return invalid()
		case base == nil:
			a.Extents = c.diffPoints(r, x, &simPoint{Size: r.spec.Size})
		default:
			a.Extents = c.diffPoints(r, x, base)
		}
		if cmd.Len > x.Size { // The snapshot is larger than its snapshot point here.
			a.Extents = append(a.Extents, peer.Extent{Off: x.Size, Len: cmd.Len - x.Size})
		}
	case peer.BeginSnapshotCopy:
		switch {
		case x != nil && !x.dropped:
			return a, nil
		case x != nil || base == nil || base.dropped || !base.isDurable:
			return invalid()
		case b == nil || b.base != base || b.size != cmd.Len:
			b = &incomingPoint{base: base, size: cmd.Len, received: map[int64][]byte{}}
			if r.incoming == nil {
				r.incoming = map[ids.ID]*incomingPoint{}
			}
			r.incoming[cmd.Point.ID] = b
		}
		b.unreadable = map[int64]bool{}
		a.Extents = []peer.Extent{{Off: b.next, Len: cmd.Len - b.next}}
	case peer.PoisonSnapshotCopy:
		if b == nil || cmd.Off < b.next {
			return invalid()
		}
		for at := int64(0); at < cmd.Len; at += blockSize {
			b.unreadable[(cmd.Off+at)/blockSize] = !c.isPlanted(BreakTransferUnreadable)
		}
	case peer.FillSnapshotCopy:
		if b == nil || cmd.Off < b.next {
			return invalid()
		}
		for at := int64(0); at < cmd.Len; at += blockSize {
			i := (cmd.Off + at) / blockSize
			b.received[i] = slices.Clone(cmd.Data[at:][:blockSize])
			if b.unreadable[i] {
				c.snapshotScrubs.bad[&b.received[i][0]] = unreadableAtTransfer
				c.stats["old blocks that nobody could bring"]++
			}
		}
		clear(b.unreadable)
		b.next = cmd.Off + cmd.Len
	case peer.EndSnapshotCopy:
		if b == nil {
			return invalid()
		}
		kept := maps.Clone(b.base.oldBlocks)
		maps.Copy(kept, b.received)
		maps.DeleteFunc(kept, func(i int64, _ []byte) bool { return i*blockSize >= b.size })
		delete(r.incoming, cmd.Point.ID)
		r.points = append(r.points, &simPoint{ID: cmd.Point.ID, Size: b.size,
			Complete: true, oldBlocks: kept,
			isDurable: true})
		r.purgeDroppedPoints()
		c.stats["snapshots that were brought"]++
	}
	return a, data
}

// purgeDroppedPoints removes snapshot points that were dropped and on which no arriving snapshot point is based.
func (r *simReplica) purgeDroppedPoints() {
	r.points = slices.DeleteFunc(r.points, func(x *simPoint) bool {
		return x.dropped && !slices.ContainsFunc(slices.Collect(maps.Values(r.incoming)), func(b *incomingPoint) bool {
			return b.base == x
		})
	})
}

// transferSnapshot copies a snapshot to a replica with the same commands as replication/snapshot, one after the other.
func (r *controllerShell) transferSnapshot(e controller.TransferSnapshot) {
	x, c := e.Snapshot, r.n.c
	ended := func(err error) {
		c.trace(r.n.host, "snapshot %s of volume %d to %s: %v", x.Name, c.volIndex(x.Volume), c.nameOf(e.To), err)
		r.step(controller.SnapshotTransferred{Volume: x.Volume, Epoch: e.Epoch, Err: err})
	}
	m := r.mirrors[x.Volume]
	if m == nil || m.epoch != e.Epoch {
		r.later(func() { ended(controller.ErrNotServed) })
		return
	}
	ask := func(to ids.Node, cmd peer.Command, done func(*peer.Call)) {
		cmd.Volume, cmd.Point.ID = x.Volume, x.ID
		s := r.newest[to]
		if s == nil || r.mirrors[x.Volume] != m {
			r.later(func() { ended(peer.ErrLost) })
			return
		}
		s.submit(&peer.Call{Command: cmd, Done: func(k *peer.Call) {
			if k.Err != nil {
				ended(k.Err)
				return
			}
			done(k)
		}})
	}
	ask(e.To, peer.Command{Kind: peer.BeginSnapshotCopy, BasePoint: e.Base, Len: x.Size}, func(k *peer.Call) {
		if len(k.Extents) == 0 {
			ended(nil)
			return
		}
		from := k.Extents[0].Off
		base := e.Base
		if c.isPlanted(BreakTransferDiff) {
			base = ids.ID{}
		}
		var fill func(list []peer.Extent)
		fill = func(list []peer.Extent) {
			if len(list) == 0 {
				ask(e.To, peer.Command{Kind: peer.EndSnapshotCopy}, func(*peer.Call) { ended(nil) })
				return
			}
			part := list[0]
			if part.Off < from {
				n := min(from-part.Off, part.Len)
				part.Off, part.Len = part.Off+n, part.Len-n
			}
			if part.Len == 0 || c.isPlanted(BreakTransferIncomplete) && c.snapshots.rand.Chance(0.3) {
				fill(list[1:])
				return
			}
			r.readFromSources(e.From, x, part, func(data []byte, bad []peer.Extent, err error) {
				if err != nil {
					ended(err)
					return
				}
				var spoil func()
				spoil = func() {
					if len(bad) > 0 {
						y := bad[0]
						bad = bad[1:]
						ask(e.To, peer.Command{Kind: peer.PoisonSnapshotCopy, Off: y.Off, Len: y.Len},
							func(*peer.Call) { spoil() })
						return
					}
					ask(e.To, peer.Command{Kind: peer.FillSnapshotCopy, Off: part.Off, Len: part.Len, Data: data},
						func(*peer.Call) { fill(list[1:]) })
				}
				spoil()
			})
		}
		diff := peer.Command{Kind: peer.SnapshotDiff, Volume: x.Volume, Point: peer.SnapshotPoint{ID: x.ID},
			BasePoint: base, Len: x.Size}
		r.querySources(e.From, diff, func(k *peer.Call) {
			switch k.Err {
			case nil:
				fill(k.Extents)
			// No source has the other snapshot point, so all blocks may differ.
			case peer.ErrInvalid:
				fill([]peer.Extent{{Len: x.Size}})
			default:
				ended(k.Err)
			}
		})
	})
}

// querySources sends a command to one node after the other until one of them answers without an error. If none does,
// the error is ErrLost if a node could not be reached, because that node may have the bytes. Otherwise it is a medium
// error if any node returned one, and ErrInvalid if not.
func (r *controllerShell) querySources(from []ids.Node, cmd peer.Command, done func(*peer.Call)) {
	why := peer.ErrInvalid
	var next func(from []ids.Node)
	next = func(from []ids.Node) {
		if len(from) == 0 {
			r.later(func() { done(&peer.Call{Command: cmd, Err: why}) })
			return
		}
		s := r.newest[from[0]]
		if s == nil {
			why = peer.ErrLost
			next(from[1:])
			return
		}
		s.submit(&peer.Call{Command: cmd, Done: func(k *peer.Call) {
			switch {
			case k.Err == nil:
				done(k)
				return
			case errors.Is(k.Err, peer.ErrInvalid):
			case !errors.Is(k.Err, peer.ErrMedium), errors.Is(why, peer.ErrInvalid):
				why = k.Err
			}
			next(from[1:])
		}})
	}
	next(from)
}

// readFromSources reads a part of a snapshot from one of the given nodes. Blocks that no node can read are zeros in
// data and are listed in bad.
func (r *controllerShell) readFromSources(from []ids.Node, x catalog.Snapshot, part peer.Extent, done func(data []byte,
	bad []peer.Extent, err error)) {
	c := peer.Command{Kind: peer.ReadSnapshot, Volume: x.Volume, Point: peer.SnapshotPoint{ID: x.ID}, Off: part.Off,
		Len:  part.Len,
		Data: make([]byte, part.Len)}
	r.querySources(from, c, func(k *peer.Call) {
		n := part.Len / 2 / blockSize * blockSize
		switch {
		case !errors.Is(k.Err, peer.ErrMedium):
			done(k.Data, nil, k.Err)
		case n == 0:
			done(make([]byte, part.Len), []peer.Extent{part}, nil)
		default:
			r.readFromSources(from, x, peer.Extent{Off: part.Off, Len: n}, func(a []byte, bad []peer.Extent,
				err error) {
				if err != nil {
					done(nil, nil, err)
					return
				}
				r.readFromSources(from, x, peer.Extent{Off: part.Off + n, Len: part.Len - n},
					func(b []byte, more []peer.Extent, err error) {
						done(slices.Concat(a, b), slices.Concat(bad, more), err)
					})
			})
		}
	})
}

// noteLastState saves the content of a replica before a copy to it begins. It is kept until the replica has joined
// (invariant 24). Writes that were sent to the replica as a member may still arrive after it has left the set. So if it
// has begun a snapshot point since it left, the content at that moment counts.
func (c *Cluster) noteLastState(p ids.Pool, vol int, r *simReplica) {
	t := replicaKey{p, vol}
	if r == nil || r.volatile || r.isMixed || c.lastStateLost[t] {
		return
	}
	if c.lastStates[t] != nil && c.lastStates[t].of == r {
		return
	}
	if v := c.committedVolume(vol); v != nil {
		// the replica is still a consistent state
		if b, ok := v.StaleReplicaIn(p); ok && (b.Synced || b.Rejoins) && !c.inconsistent[t] {
			state := &simPoint{Size: r.spec.Size}
			for _, x := range r.points {
				if !x.dropped && !x.left.IsZero() && x.left.Equal(b.Time) {
					state = x
				}
			}
			c.lastStates[t] = &lastState{of: r, data: r.contentAt(state)}
		}
	}
}

// leftAt returns when a replica has left the in-sync set, according to the committed catalog. It is zero for a member.
func (c *Cluster) leftAt(r *simReplica) time.Time {
	v := c.committedVolume(c.volIndex(r.spec.Volume))
	if v == nil {
		return time.Time{}
	}
	b, _ := v.StaleReplicaIn(r.spec.Pool)
	return b.Time
}

// lastState is the content of a replica at the time when a copy to it began.
type lastState struct {
	of       *simReplica
	data     []byte
	repaired []peer.Extent
}

// noteRepaired is called before a write. The repair of a suspect block reaches the last state of its replica, too,
// which thereby loses an unfinished write (invariant 24).
func (c *Cluster) noteRepaired(p ids.Pool, r *simReplica, cmd *peer.Command) {
	l := c.lastStates[replicaKey{p, c.volIndex(cmd.Volume)}]
	if l != nil && l.of == r && cmd.Repair && r.hasOutdatedSum(cmd.Off, cmd.Len) {
		l.repaired = append(l.repaired, peer.Extent{Off: cmd.Off, Len: cmd.Len})
	}
}

// withoutRepairs returns a content with the bytes of the last state wherever a repair may have changed them.
func (l *lastState) withoutRepairs(content []byte) []byte {
	for _, x := range l.repaired {
		if x.End() <= int64(min(len(content), len(l.data))) {
			content = slices.Clone(content)
			copy(content[x.Off:], l.data[x.Off:x.End()])
		}
	}

	return content
}

// checkLastState checks that a replica still has a snapshot point with the content that it had before the copy began.
func (c *Cluster) checkLastState(p ids.Pool, vol int) {
	t := replicaKey{p, vol}
	l, v := c.lastStates[t], c.committedVolume(vol)
	r := c.replicaAt(catalog.Place{Pool: p}, vol)
	if l == nil || v == nil || r != l.of || c.isRevertedMember(p, vol) {
		return
	}
	if b, ok := v.StaleReplicaIn(p); !ok || !b.Copying || (!b.Synced && !b.Rejoins) {
		return
	}
	for _, x := range r.points {
		if c.sameSnapshot(l.data, l.withoutRepairs(r.contentAt(x))) {
			c.stats["states before a return that were kept"]++
			return
		}
	}
	present := r.contentAt(&simPoint{Size: int64(len(l.data))})
	if !bytes.Equal(l.withoutRepairs(present), l.data) {
		c.fail("invariant 24: what the replica of volume %d in pool %.4s was before its return is lost", vol, p)
	}
}

// untransferredSnapshot names a snapshot that one member lacks although another replica has it. It returns "" if there
// is none.
func (c *Cluster) untransferredSnapshot(vol int) string {
	v := c.committedVolume(vol)
	for _, x := range c.committed.view.Snapshots[c.volIDs[vol]] {
		for _, p := range v.InSync {
			if len(x.CompleteIn) > 0 && !slices.Contains(x.CompleteIn, p.Pool) && slices.ContainsFunc(v.Replicas,
				func(q catalog.Place) bool { return slices.Contains(x.CompleteIn, q.Pool) }) {
				return fmt.Sprintf("%s lacks snapshot %s of volume %d", c.nameOf(p.Node), x.Name, vol)
			}
		}
	}
	return ""
}
