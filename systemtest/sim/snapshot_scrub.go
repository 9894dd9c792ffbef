package sim

import (
	"bytes"
	"context"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	simworld "github.com/pmsapp/pmsapp/internal/sim"
	"github.com/pmsapp/pmsapp/replication/peer"
	prover "github.com/pmsapp/pmsapp/replication/snapshot"
)

// These planted faults are about invariant 25.
const (
	BreakRepairNow          PlantedFault = "25: a repair takes a volume's bytes of now for those of its snapshot"
	BreakRepairOver         PlantedFault = "25: a repair of old bytes overwrites what the volume has by now"
	BreakOldSums            PlantedFault = "25: old bytes that differ from their checksum are taken for good"
	BreakTransferUnreadable PlantedFault = "25: what nobody could read of a snapshot that is brought is zeros there"
)

// snapshotScrubState is what the simulation knows about corrupt blocks in undo logs, and about the snapshot scrubs that
// find them. The scrub itself is the product's code.
type snapshotScrubState struct {
	on   bool
	rand *simworld.Rand // separate, so that the random numbers of runs without snapshot scrubs stay the same
	// bad has the corruption of old blocks, by the address of their first byte. All snapshot points that share a block
	// also share its corruption.
	bad     map[*byte]corruption
	running []*snapshotScrub
	// failed is true if a snapshot was not copied because its old bytes could not be read.
	failed bool
}

// corruption is the reason why old bytes cannot be read.
type corruption uint8

const (
	corruptAfterSave corruption = iota + 1 // their checksum does not match
	// They could not be read when they were saved, so they have no valid checksum.
	unreadableAtSave
	// No node could read them when they were copied here, so this replica does not have them.
	unreadableAtTransfer
)

func newSnapshotScrubState(o Options) snapshotScrubState {
	return snapshotScrubState{on: o.Seed%11 < 2 || strings.HasPrefix(string(o.Break), "25:"),
		rand: simworld.NewRand(o.Seed + 1<<52), bad: map[*byte]corruption{}}
}

// startSnapshotScrubs corrupts old bytes and makes leaders scrub snapshots, until the faults end.
func (c *Cluster) startSnapshotScrubs() {
	p := &c.snapshotScrubs
	if !p.on {
		return
	}
	var next func()
	next = func() {
		if c.faultsEnded {
			c.retrySnapshotTransfers()
			return
		}
		c.corruptOldBlocks(c.nodes[p.rand.Intn(len(c.nodes))])
		if l := c.leader(); l != nil && p.rand.Chance(0.4) {
			l.scrubSnapshots(p.rand.Intn(len(c.volIDs)))
		}
		c.w.After(p.rand.Between(200*time.Millisecond, 2*time.Second), next)
	}
	c.w.After(p.rand.Between(0, 3*time.Second), next)
}

// retrySnapshotTransfers transfers the leadership if a snapshot waits to be copied again. After a pool was full, the
// leader pauses such copies for longer than a run lasts. The next leader begins at once.
func (c *Cluster) retrySnapshotTransfers() {
	c.w.After(10*time.Second, func() {
		for vol := range c.volIDs {
			if c.snapshotScrubs.failed && c.plan.poolsMayFill && c.committedVolume(vol) != nil &&
				c.untransferredSnapshot(vol) != "" {
				c.stats["hand-overs for snapshots that were not brought"]++
				c.handOver(nil)
				break
			}
		}
		c.retrySnapshotTransfers()
	})
}

// corruptOldBlocks corrupts some of the old blocks that a node keeps for snapshots. A block that never arrived stays as
// it is.
func (c *Cluster) corruptOldBlocks(n *node) {
	p := &c.snapshotScrubs
	for _, pool := range n.pools {
		r := pool.replicas[c.volIDs[p.rand.Intn(len(c.volIDs))]]
		if r == nil || len(r.points) == 0 {
			continue
		}
		kept := r.points[p.rand.Intn(len(r.points))].oldBlocks
		blocks := slices.Sorted(maps.Keys(kept))
		for range min(len(blocks), 1+p.rand.Intn(4)) {
			b := blocks[p.rand.Intn(len(blocks))]
			if h := corruptAfterSave + corruption(p.rand.Intn(2)); p.bad[&kept[b][0]] != unreadableAtTransfer {
				p.bad[&kept[b][0]] = h
			}
			c.stats["old blocks that were damaged"]++
		}
	}
}

// corruptionOf tells what is wrong with old bytes. Corruption ends with the faults, except in blocks that a transfer
// could not read.
func (c *Cluster) corruptionOf(old []byte) corruption {
	if old == nil {
		return 0
	}
	if h := c.snapshotScrubs.bad[&old[0]]; !c.faultsEnded || h == unreadableAtTransfer {
		return h
	}
	return 0
}

// forMissingBlocksInPool calls fn for each block of a snapshot that a replica lacks, because no node could read it when
// the snapshot was copied. Reads of such a block fail, and never return zeros.
func (c *Cluster) forMissingBlocksInPool(x *catalog.Snapshot, p ids.Pool, fn func(at int64)) {
	c.forMissingBlocksOfPoint(c.replicaAt(catalog.Place{Pool: p}, c.volIndex(x.Volume)).pointByID(x.ID), x.Size, fn)
}

// forMissingBlocksOfPoint does the same for the first size bytes of a snapshot point.
func (c *Cluster) forMissingBlocksOfPoint(point *simPoint, size int64, fn func(at int64)) {
	for b, old := range point.oldBlocks {
		if c.corruptionOf(old) == unreadableAtTransfer && b*blockSize < size {
			fn(b * blockSize)
		}
	}
}

// oldBytesCommand carries out commands that read or repair a snapshot point, by the rules of package undo.
func (c *Cluster) oldBytesCommand(r *simReplica, x *simPoint, cmd *peer.Command) (a peer.Response, data []byte) {
	if cmd.Kind == peer.RepairSnapshot {
		return c.repairOld(r, x, cmd), nil
	}
	c.noteSnapshotRead(r, x, cmd.Off, cmd.Len)
	data = slices.Clone(r.unflipped(r.data.Read(cmd.Off, cmd.Len), cmd.Off, cmd.Len))
	clear(data[min(cmd.Len, max(0, x.Size-cmd.Off)):]) // Beyond its end a snapshot point is zeros.
	for at := int64(0); at < cmd.Len; at += blockSize {
		old := x.oldBlocks[(cmd.Off+at)/blockSize]
		copy(data[at:], old)
		switch {
		case c.corruptionOf(old) == 0:
		case c.isPlanted(BreakOldSums):
			data[at] ^= 1
		default:
			c.snapshotScrubs.failed = c.snapshotScrubs.failed || cmd.Kind == peer.ReadSnapshot
			return peer.Response{Err: peer.ErrMedium}, nil
		}
	}
	if cmd.Kind == peer.SnapshotDigests {
		a.Digests, data = peer.DigestsOf(data, peer.DigestBlock), nil
	}
	return a, data
}

// repairOld replaces old bytes with those of the command only where they are corrupt. If their checksum is known, the
// new bytes must match it. Where a snapshot point has no old bytes, it shares the volume's present bytes, which are
// repaired as part of the volume.
func (c *Cluster) repairOld(r *simReplica, x *simPoint, cmd *peer.Command) (a peer.Response) {
	for at := int64(0); at < cmd.Len; at += blockSize {
		b, right := (cmd.Off+at)/blockSize, cmd.Data[at:][:blockSize]
		old := x.oldBlocks[b]
		h := c.corruptionOf(old)
		if h != 0 && c.isPlanted(BreakRepairOver) {
			r.setBytes(b*blockSize, right)
		}
		switch {
		case h == 0:
		case h == unreadableAtSave || h == unreadableAtTransfer:
			right = slices.Clone(right)
			for _, y := range r.points {
				if is := y.oldBlocks[b]; is != nil && &is[0] == &old[0] {
					y.oldBlocks[b] = right
				}
			}
		case bytes.Equal(old, right):
			delete(c.snapshotScrubs.bad, &old[0])
		default:
			a.Err = peer.ErrMedium
		}
	}
	return a
}

// snapshotScrub is a scrub of snapshots in progress. The product's code blocks until it gets an answer, but the
// simulation must never block. So the code runs in a coroutine, which continues when its answer has arrived.
type snapshotScrub struct {
	r      *controllerShell // canceled when the scrub must end
	ctx    context.Context
	cancel func()
	// wait gives control back to the simulation. It returns false if the run is over.
	wait func(struct{}) bool
	next func() (struct{}, bool) // continues the coroutine
	stop func()                  // ends the coroutine
	over bool
}

// scrubSnapshots makes the leader n scrub the snapshots of a volume.
func (n *node) scrubSnapshots(vol int) {
	c, r, id := n.c, n.controller, n.c.volIDs[vol]
	v := n.volume(vol)
	if v == nil || slices.ContainsFunc(c.snapshotScrubs.running, func(p *snapshotScrub) bool {
		return p.r == r &&
			!p.over
	}) {
		return
	}
	p := &snapshotScrub{r: r}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	all := prover.ScrubOptions{Volume: id, Sessions: p, Wait: func(ctx context.Context,
		_ int64) error {
		return ctx.Err()
	}}
	for _, x := range n.view().Snapshots[id] {
		k := prover.ScrubTarget{Point: x.ID, Size: x.Size}
		for _, o := range v.Replicas {
			if slices.Contains(x.CompleteIn, o.Pool) {
				k.Nodes = append(k.Nodes, o.Node)
			}
		}
		all.Snapshots = append(all.Snapshots, k)
	}
	all.Repaired = func(x prover.ScrubTarget, to ids.Node, at block.Extent) {
		c.trace(n.host, "snapshot point %.4s of volume %d is repaired at %d on %s", x.Point, vol, at.Off, c.nameOf(to))
		c.stats["old blocks that were repaired"]++
		c.checkRepaired(v, x.Point, to, at)
	}
	all.Lost = func(prover.ScrubTarget, block.Extent) { c.stats["old blocks that nobody could read"]++ }
	all.EntriesLost = func(prover.ScrubTarget, ids.Node) {}
	all.Undecided = func(prover.ScrubTarget, block.Extent) { c.stats["old blocks that a node may have that is away"]++ }
	all.Mismatch = func(x prover.ScrubTarget, at block.Extent) {
		if c.stats["times that nobody could read a block"] == 0 && !c.hasRevertedReplica(vol) {
			c.fail("invariant 25: cut %.4s of volume %d differs at %d between replicas that have proved it", x.Point,
				vol,
				at.Off)
		}
	}
	p.next, p.stop = iter.Pull(func(yield func(struct{}) bool) {
		p.wait = yield
		out, err := prover.Scrub(p.ctx, all)
		p.over = true
		c.trace(n.host, "the snapshots of volume %d were proved: %v, %v", vol, out, err)
	})
	c.snapshotScrubs.running = append(c.snapshotScrubs.running, p)
	c.stats["proofs of snapshots"]++
	p.next()
}

// checkRepaired checks that repaired bytes are those that the snapshot had (invariant 25).
func (c *Cluster) checkRepaired(v *catalog.Volume, point ids.ID, to ids.Node, at block.Extent) {
	m, vol := c.snapshots.made[point], c.volIndex(v.ID)
	for _, p := range v.Replicas {
		r := c.replicaAt(p, vol)
		if p.Node != to || r == nil || r.pointByID(point) == nil || m == nil || m.data == nil ||
			c.isRevertedMember(p.Pool, vol) {
			continue
		}
		if !c.sameSnapshot(m.data[at.Off:][:at.Len], r.contentAt(r.pointByID(point))[at.Off:][:at.Len]) {
			c.fail("invariant 25: snapshot %s of volume %d was repaired at %d on %s, and was something else", m.name,
				vol,
				at.Off, c.nameOf(to))
		}
	}
}

// endSnapshotScrubs ends the scrubs that still wait when a run is over.
func (c *Cluster) endSnapshotScrubs() {
	for _, p := range c.snapshotScrubs.running {
		p.cancel()
		p.stop()
	}
}

// Session implements snapshot.Sessions.
func (p *snapshotScrub) Session(_ context.Context, to ids.Node) (peer.Session, error) {
	if s := p.r.newest[to]; s != nil {
		return scrubSession{p: p, s: s}, nil
	}
	return nil, peer.ErrLost
}

// scrubSession is the session that the product's snapshot scrub gets. It can only submit calls.
type scrubSession struct {
	peer.Session
	p *snapshotScrub
	s *session
}

// Submit implements peer.Session. It returns when the call is finished.
func (x scrubSession) Submit(k *peer.Call) {
	done, kind, p := k.Done, k.Kind, x.p
	if kind == peer.ReadSnapshot && p.r.n.c.isPlanted(BreakRepairNow) {
		k.Kind = peer.Read
	}
	k.Done = func(*peer.Call) { p.next() }
	if p.ctx.Err() == nil {
		x.s.submit(k)
	}
	if p.ctx.Err() != nil || !p.wait(struct{}{}) {
		k.Response = peer.Response{Err: peer.ErrLost}
	}
	if kind == peer.RepairSnapshot && k.Err != nil {
		// The product would wait by the real clock and try again. Here the next scrub tries again.
		p.cancel()
	}
	for i, e := range k.Extents { // replicas save whole physical blocks
		end := min((e.Off+e.Len+physicalBlock-1)/physicalBlock*physicalBlock, k.Off+k.Len)
		e.Off -= e.Off % physicalBlock
		k.Extents[i] = peer.Extent{Off: e.Off, Len: end - e.Off}
	}
	done(k)
}
