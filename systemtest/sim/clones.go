package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	simworld "github.com/pmsapp/pmsapp/internal/sim"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/delegation"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// These planted faults are about invariant 30. How a replica reads its source, and that its pool keeps it, is tested in
// package replica: here a clone's replica has a copy of its source, and remembers which chunks are allocated.
const (
	BreakCloneZeros PlantedFault = "30: a new replica of a clone gets what is data, and not what reads as " +
		"zeros"
	BreakCloneMissingSource  PlantedFault = "30: a replica begins as a snapshot that its pool does not have"
	BreakCloneSourceReleased PlantedFault = "30: a replica forgets its source while it needs some of it"
	BreakCloneLeftover       PlantedFault = "30: what a dead leader has made of a clone stays"
)

// cloneState is what the simulation knows about clones.
type cloneState struct {
	rand  *simworld.Rand // separate, so that the random numbers of runs without clones stay the same
	first int            // the first volume that is a clone; 0 if there is none
	begun map[int]bool   // the clones that the catalog got
}

// maxClones is how many clones an admin makes in one run.
const maxClones = 3

// startClones starts an admin who makes clones of snapshots, and clones of their snapshots, until the faults end.
func (c *Cluster) startClones(seed uint64) {
	c.clones = cloneState{rand: simworld.NewRand(seed + 1<<51), begun: map[int]bool{}}
	if !c.plan.clones {
		return
	}
	c.clones.first = len(c.vols)
	var next func()
	next = func() {
		if c.faultsEnded {
			return
		}
		if len(c.vols)-c.clones.first < maxClones {
			c.newClone()
		} else {
			c.flattenClone()
		}
		c.w.After(c.clones.rand.Between(100*time.Millisecond, 2*time.Second), next)
	}
	c.w.After(c.clones.rand.Between(time.Second, 4*time.Second), next)
}

// newClone chooses a snapshot, and asks for a clone of it until there is one.
func (c *Cluster) newClone() {
	r := c.clones.rand
	from := c.committedVolume(r.Intn(len(c.volIDs)))
	if from == nil || c.stats["times that nobody could read a block"] > 0 {
		return // replicas may differ in a snapshot with such a block
	}
	list := slices.DeleteFunc(slices.Clone(c.committed.view.Snapshots[from.ID]), func(x catalog.Snapshot) bool {
		return x.Hidden || c.snapshots.made[x.ID] == nil || c.snapshots.made[x.ID].data == nil
	})
	if len(list) == 0 {
		return
	}
	x := list[r.Intn(len(list))]
	v := catalog.Volume{ID: ids.Volume(r.ID()), Lineage: ids.Lineage(r.ID()), Name: fmt.Sprint("v", len(c.vols)),
		Size: x.Size, Region: region, Logical: blockSize,
		Source: &catalog.CloneSource{Volume: x.Volume, Snapshot: x.ID, Size: x.Size}}
	vol := len(c.vols)
	c.vols, c.volIDs, c.plan.copies = append(c.vols, v), append(c.volIDs, v.ID), append(c.plan.copies, 2)
	c.deleted[vol] = true // clients do not use it before it exists
	var ask func()
	ask = func() {
		if c.committedVolume(vol) != nil || c.faultsEnded {
			return
		}
		if l := c.leader(); l != nil {
			l.controller.adminRequest(func(err error) { c.trace(l.host, "clone %d: %v", vol, err) },
				func(id uint64) controller.Event {
					return controller.CloneVolume{Request: id, Volume: v, Replicas: 2, Space: c.poolSpace(),
						Now: time.Unix(1e9, 0).Add(c.w.Now())}
				})
		}
		c.w.After(r.Between(300*time.Millisecond, 2*time.Second), ask)
	}
	ask()
}

// flattenClone asks for a clone to be flattened, or for that to be stopped.
func (c *Cluster) flattenClone() {
	r, l := c.clones.rand, c.leader()
	vol := c.clones.first + r.Intn(len(c.vols)-c.clones.first)
	if l == nil || c.committedVolume(vol) == nil {
		return
	}
	l.controller.adminRequest(func(err error) { c.trace(l.host, "flatten of volume %d: %v", vol, err) },
		func(id uint64) controller.Event {
			return controller.FlattenVolume{Request: id, Volume: c.volIDs[vol], Stop: r.Chance(0.2)}
		})
}

// noteClones is called after each committed command. It enters new clones into the history: each begins with the values
// of its snapshot, and so do all its replicas.
func (c *Cluster) noteClones() {
	for vol := c.clones.first; c.clones.first > 0 && vol < len(c.vols); vol++ {
		v := c.committedVolume(vol)
		if v == nil || c.clones.begun[vol] {
			continue
		}
		c.clones.begun[vol], c.deleted[vol] = true, false
		c.stats["clones"]++
		if len(v.Replicas) < v.Wanted || len(v.Replicas) < 2 {
			c.stats["clones that began with one replica"]++
		}
		c.plan.nextID++
		o := &op{id: c.plan.nextID, client: maxClients, kind: opRollback, vol: vol, n: int(v.Size / blockSize),
			call: c.history.tick(), order: c.history.tick(), at: c.w.Now()}
		o.got, o.ret = make([]uint32, o.n), c.history.tick()
		want := c.snapshots.made[v.Source.Snapshot].data
		for b := range len(want) / blockSize {
			o.got[b], _ = readBlock(want[b*blockSize:(b+1)*blockSize], b)
		}
		c.history.ops = append(c.history.ops, o)
		for _, p := range v.InSync {
			if r := c.replicaAt(p, vol); r == nil || !c.sameSnapshot(r.acknowledgedBytes(0, v.Size), want) {
				c.fail("invariant 30: clone %d begins, and %s does not read as its snapshot", vol, c.nameOf(p.Node))
				return
			}
		}
	}
}

// leftoverClone returns a text about a replica that was made for a clone that does not exist, or "".
func (c *Cluster) leftoverClone() string {
	for vol := c.clones.first; c.clones.first > 0 && vol < len(c.vols); vol++ {
		for _, n := range c.nodes {
			for _, p := range n.pools {
				if p.replicas[c.volIDs[vol]] != nil && !c.clones.begun[vol] && p.revertedAt == 0 && !n.hasRejoined {
					return fmt.Sprintf("%s holds a replica of clone %d, which was never created", c.hostName(n.host),
						vol)
				}
			}
		}
	}
	return ""
}

// chunkCount returns the number of chunks of a replica. A chunk is the unit of a clone's copy-on-write.
func chunkCount(s peer.Spec) int64 { return (s.Size + peer.CloneChunk - 1) / peer.CloneChunk }

// allocateChunks marks the chunks of a range as allocated in the clone's replica.
func (r *simReplica) allocateChunks(off, n int64) {
	for i := off / peer.CloneChunk; !r.spec.Source.IsZero() && i*peer.CloneChunk < off+n; i++ {
		r.allocated[i] = true
	}
}

// initFromSource gives a new replica the content of its source. The error is ErrNoSource if the pool does not have
// that.
func (c *Cluster) initFromSource(pool *simPool, r *simReplica) error {
	src := r.spec.Source
	if src.IsZero() {
		return nil
	}
	r.allocated = map[int64]bool{}
	parent := pool.replicas[src.Volume]
	if parent == nil || parent.pointByID(src.Point) == nil || !parent.pointByID(src.Point).isDurable {
		if c.isPlanted(BreakCloneMissingSource) {
			return nil
		}
		return peer.ErrNoSource
	}
	point := parent.pointByID(src.Point)
	data := parent.contentAt(point)
	// If a block of the source was unreadable when the snapshot was transferred, the model has zeros there that must
	// never be read. The product returns a medium error, and the mirror repairs the block from another member. The
	// simulation does not pass corruption of a source on to its clones, so the copy gets the original bytes of the
	// snapshot.
	if m := c.snapshots.made[src.Point]; m != nil && m.data != nil {
		c.forMissingBlocksOfPoint(point, min(point.Size, int64(len(m.data))),
			func(at int64) { copy(data[at:at+blockSize], m.data[at:]) })
	}
	r.data.Write(0, data[:min(int64(len(data)), r.spec.Size)])
	r.data.Flush().Done()
	return nil
}

// cloneCommand carries out a command about the allocated chunks of a clone's replica.
func (st *modelStore) cloneCommand(pool *simPool, r *simReplica, cmd *peer.Command) (a peer.Response) {
	c := st.n.c
	switch cmd.Kind {
	case peer.AllocatedExtents:
		if r.spec.Source.IsZero() {
			a.Extents = []peer.Extent{{Off: cmd.Off, Len: cmd.Len}}
			break
		}
		for i := cmd.Off / peer.CloneChunk; i*peer.CloneChunk < cmd.Off+cmd.Len; i++ {
			if r.allocated[i] {
				a.Extents = append(a.Extents, peer.Extent{Off: i * peer.CloneChunk, Len: peer.CloneChunk})
			}
		}
	case peer.Flatten:
		for g := uint32(cmd.Off / r.spec.Region); int64(g)*r.spec.Region < cmd.Off+cmd.Len; g++ {
			r.intentBits[g] = max(r.intentBits[g], cmd.Seq)
			r.outOfSync.NoteIntent(g)
		}
		r.seq, r.durable = max(r.seq, cmd.Seq), max(r.durable, cmd.Durable)
		switch {
		case c.w.Rand.Chance(pool.errorRate):
			a.Err = peer.ErrMedium
		case pool.full:
			a.Err = peer.ErrNoSpace
		default:
			r.allocateChunks(cmd.Off, cmd.Len)
		}
	case peer.DetachSource:
		for i := range chunkCount(r.spec) {
			if r.spec.Source.IsZero() || r.allocated[i] {
				continue
			}
			if !c.isPlanted(BreakCloneSourceReleased) {
				a.Err = peer.ErrInvalid
				return a
			}
			off := i * peer.CloneChunk
			r.data.Zero(off, min(peer.CloneChunk, r.spec.Size-off))
			r.data.Flush().Done()
		}
		if !r.spec.Source.IsZero() {
			c.stats["replicas that have forgotten their source"]++
		}
		r.spec.Source = peer.CloneSource{}
	}
	return a
}

// flatten makes a mirror flatten its volume, or stop that.
func (r *controllerShell) flatten(e controller.Flatten) {
	m := r.mirrors[e.Volume]
	if m == nil {
		return
	}
	if e.Stop {
		m.sendTask(delegation.Task{Kind: delegation.TaskStopFlatten})
		return
	}
	m.sendRefusableTask(delegation.Task{Kind: delegation.TaskStartFlatten}, func(err error) {
		m.deliverReport(delegation.Report{Kind: delegation.ReportFlattened, Flatten: &mirror.FlattenStatus{}}, err)
	})
}

// breakCloneLeftover changes a node's answer to the fence: the replicas of clones seem to have been written to, so that
// the leader leaves them alone.
func (c *Cluster) breakCloneLeftover(f peer.FenceReport) peer.FenceReport {
	if !c.isPlanted(BreakCloneLeftover) {
		return f
	}
	for i := range f.Pools {
		for k := range f.Pools[i].Replicas {
			if rep := &f.Pools[i].Replicas[k]; !rep.Spec.Source.IsZero() {
				rep.Seq = max(rep.Seq, 1)
			}
		}
	}
	return f
}
