package sim

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	simworld "github.com/pmsapp/pmsapp/internal/sim"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// This file simulates an admin who rolls volumes back to snapshots during all other faults (invariant 26). It models
// what package appliance and the controller's shell do for a rollback, by the rules of replication/snapshot/DESIGN.md.
// The catalog, the controller and the mirrors are the product's.

// byteRange is a range of bytes.
type byteRange struct{ off, n int64 }

// rollbackState is what the simulation knows about rollbacks.
type rollbackState struct {
	rand    *simworld.Rand           // separate, so that the random numbers of runs without rollbacks stay the same
	running map[int]*runningRollback // by volume, the rollback that the committed catalog has
	all     []*op                    // all rollbacks, as they are in the history
	// abortedAt has, by volume, the start time of a rollback that was aborted.
	abortedAt map[int]int64
	busy      map[*mirrorShell]bool // the mirrors that are rolling their volume back
	// blocked has the names of the volumes that no host may use at a portal.
	blocked map[*frontend][]string
}

func newRollbackState(seed uint64) rollbackState {
	return rollbackState{rand: simworld.NewRand(seed + 1<<51), running: map[int]*runningRollback{},
		busy:      map[*mirrorShell]bool{},
		abortedAt: map[int]int64{}, blocked: map[*frontend][]string{}}
}

// runningRollback is a rollback that has not finished.
type runningRollback struct {
	to ids.ID // the snapshot to which the volume is rolled back
	o  *op    // the rollback in the history, as one write of all blocks
}

// startRollbacks starts an admin who rolls volumes back to snapshots until the faults end. It also makes leaders carry
// the rollbacks out.
func (c *Cluster) startRollbacks() {
	if !c.plan.rollbacks {
		return
	}
	c.runRollbacks()
	var next func()
	next = func() {
		if c.faultsEnded {
			return
		}
		if l := c.leader(); l != nil && l.proc.Running() {
			l.removeSoleHolder()
			l.rollBack(c.rollbacks.rand.Intn(len(c.volIDs)))
		}
		c.w.After(c.rollbacks.rand.Between(200*time.Millisecond, 3*time.Second), next)
	}
	c.w.After(c.rollbacks.rand.Between(time.Second, 4*time.Second), next)
}

// volume returns a volume from this node's catalog, or nil.
func (n *node) volume(vol int) *catalog.Volume {
	i := slices.IndexFunc(n.view().Volumes, func(v catalog.Volume) bool { return v.ID == n.c.volIDs[vol] })
	if i < 0 {
		return nil
	}
	return &n.view().Volumes[i]
}

// mayServe tells whether hosts may use a volume at this portal. They may not during a rollback, nor just before it.
func (fe *frontend) mayServe(vol int) bool {
	c, v := fe.n.c, fe.n.volume(vol)
	return c.isPlanted(BreakRollbackServed) ||
		!slices.Contains(c.rollbacks.blocked[fe], c.vols[vol].Name) && (v == nil || v.Rollback == nil)
}

// rollBack is the admin's command. It disconnects the hosts, makes a snapshot of the present state, and records the
// rollback in the catalog.
func (n *node) rollBack(vol int) {
	c, fe, id := n.c, n.fe, n.c.volIDs[vol]
	s, list := &c.rollbacks, n.view().Snapshots[id]
	if m := n.mirrorOf(vol); m == nil || len(list) == 0 || !fe.mayServe(vol) {
		return
	}
	x := list[s.rand.Intn(len(list))]
	name := c.vols[vol].Name
	s.blocked[fe] = append(s.blocked[fe], name)
	open := func() {
		s.blocked[fe] = slices.DeleteFunc(s.blocked[fe], func(o string) bool { return o == name })
	}
	serving := n.stateMachine.state.Volumes[id].Servings
	fe.standby(id)
	w := snapshotRequest{group: s.rand.ID(), requestedAt: c.history.tick(), volumes: []ids.Volume{id}}
	c.snapshots.requests = append(c.snapshots.requests, w)
	n.controller.adminRequest(func(err error) {
		made := slices.IndexFunc(n.view().Snapshots[id], func(x catalog.Snapshot) bool { return x.Group == w.group })
		if err != nil || made < 0 {
			open()
			return
		}
		rollBack := catalog.BeginRollback{Epoch: n.view().Epoch, Volume: id, Rollback: catalog.Rollback{To: x.ID,
			Before: n.view().Snapshots[id][made].ID}}
		back := catalog.RevokeAccess{Serving: serving, BeginRollback: &rollBack}
		logf := func() {
			n.proposeUntilKnown(back, func(err error) {
				c.trace(n.host, "volume %d goes back to %s: %v", vol, x.Name, err)
				open()
			})
		}
		if m := n.mirrorOf(vol); m != nil && c.isPlanted(BreakRollbackUnrecorded) {
			m.writeSnapshotContent(x.ID, func(error) { logf() })
			return
		}
		logf()
	}, func(request uint64) controller.Event {
		return controller.Snapshot{Request: request, Volumes: w.volumes, Now: time.Unix(1e9, 0).Add(c.w.Now()),
			Template: catalog.TakeSnapshot{Group: w.group, Name: "b" + w.group.String()[:8], By: catalog.ByPerson}}
	})
}

// proposeUntilKnown repeats a proposal until its outcome is known, or until this node does not lead any more.
func (n *node) proposeUntilKnown(b catalog.Body, done func(error)) {
	n.propose(b, func(_ catalog.Result, err error) {
		if errors.Is(err, catalog.ErrUnknown) && n.raft.role == leader {
			n.proc.After(100*time.Millisecond, func() { n.proposeUntilKnown(b, done) })
			return
		}
		done(err)
	})
}

// runRollbacks makes every leader carry out the rollbacks that its catalog has.
func (c *Cluster) runRollbacks() {
	for _, n := range c.nodes {
		if n.controller == nil || !n.proc.Running() {
			continue
		}
		for _, m := range n.controller.sortedMirrors() {
			if v := n.volume(m.vol); v != nil && v.Rollback != nil && !m.ended && !c.rollbacks.busy[m] {
				c.rollbacks.busy[m] = true
				n.runRollback(m, *v.Rollback)
			}
		}
	}
	c.w.After(30*time.Millisecond, c.runRollbacks)
}

// runRollback gives a volume the content of a snapshot, and then records the end of the rollback in the catalog.
func (n *node) runRollback(m *mirrorShell, g catalog.Rollback) {
	done := func(err error) {
		n.c.trace(n.host, "volume %d is back: %v", m.vol, err)
		n.proc.After(100*time.Millisecond, func() { delete(n.c.rollbacks.busy, m) })
	}
	m.writeSnapshotContent(g.To, func(err error) {
		switch {
		case err == nil:
			n.proposeUntilKnown(catalog.FinishRollback{Epoch: m.epoch, Volume: m.id, To: g.To}, done)
		case errors.Is(err, errSnapshotLost) && g.To != g.Before: // a volume that is half rolled back would be worse
			n.proposeUntilKnown(catalog.BeginRollback{Epoch: m.epoch, Volume: m.id,
				Rollback: catalog.Rollback{To: g.Before,
					Before: g.Before}}, done)
		default:
			done(err)
		}
	})
}

// writeSnapshotContent gives a volume the content of a snapshot, durably. done is called once, unless this node's
// process ends before.
func (m *mirrorShell) writeSnapshotContent(to ids.ID, done func(error)) {
	want, err := m.snapshotOf(to)
	if err != nil {
		m.r.later(func() { done(err) })
		return
	}
	// This reads the whole volume with one request. So its answer comes after everything that hosts had sent before.
	all := &block.Request{Op: block.Read, Len: int64(len(want)), Data: make([]byte, len(want))}
	m.submitInternal(all, func(err error) {
		is := all.Data
		// The present content cannot be read, so everything is written.
		if errors.Is(err, block.ErrMedium) {
			is, err = nil, nil
		}
		if err != nil {
			done(err)
			return
		}
		m.writeRanges(differingRanges(is, want), want, func(err error) {
			if err != nil {
				done(err)
				return
			}
			m.submitInternal(&block.Request{Op: block.Flush, Len: int64(len(want))}, done)
		})
	})
}

// submitInternal submits a request that does not come from a host.
func (m *mirrorShell) submitInternal(r *block.Request, done func(error)) {
	r.Owner = &hostCmd{o: &op{vol: m.vol, block: int(r.Off / blockSize), n: int(r.Len / blockSize)}}
	r.Done = func(r *block.Request) { m.r.later(func() { done(r.Err) }) }
	m.submit(r)
}

// writeRanges writes the given ranges, one after the other.
func (m *mirrorShell) writeRanges(runs []byteRange, want []byte, done func(error)) {
	if m.n.c.isPlanted(BreakRollbackIncomplete) && len(runs) > 1 {
		runs = runs[:len(runs)-1]
	}
	if len(runs) == 0 {
		done(nil)
		return
	}
	x := runs[0]
	r := &block.Request{Op: block.Write, Off: x.off, Len: x.n, Data: slices.Clone(want[x.off : x.off+x.n]),
		MayRetain: true}
	if !slices.ContainsFunc(r.Data, func(b byte) bool { return b != 0 }) {
		r.Op, r.Data, r.MayRetain = block.Zero, nil, false
	}
	m.submitInternal(r, func(err error) {
		if err != nil {
			done(err)
			return
		}
		m.writeRanges(runs[1:], want, done)
	})
}

// differingRanges returns the ranges of blocks that must be written to get the content want, each with at most 16
// blocks. The first parameter is the present content, or nil if that is unknown. Then all blocks must be written.
func differingRanges(is, want []byte) (out []byteRange) {
	for off := 0; off < len(want); off += blockSize {
		end := off + blockSize
		if is != nil && bytes.Equal(is[off:end], want[off:end]) {
			continue
		}
		if l := len(out) - 1; l >= 0 && out[l].off+out[l].n == int64(off) && out[l].n < 16*blockSize {
			out[l].n += blockSize
		} else {
			out = append(out, byteRange{int64(off), blockSize})
		}
	}
	return out
}

// errSnapshotLost is returned if no node has the snapshot.
var errSnapshotLost = errors.New("no node has the snapshot")

// errSnapshotUnreachable is returned if no node that has the snapshot can be reached.
var errSnapshotUnreachable = errors.New("no node that has the snapshot can be reached")

// snapshotOf reads a snapshot from a reachable node that has it. The result is as long as the volume, with zeros after
// the snapshot's end.
func (m *mirrorShell) snapshotOf(id ids.ID) ([]byte, error) {
	n := m.n
	list := n.view().Snapshots[m.id]
	i := slices.IndexFunc(list, func(x catalog.Snapshot) bool { return x.ID == id })
	if i < 0 {
		return nil, errSnapshotLost
	}
	err := errSnapshotLost
	for _, p := range list[i].CompleteIn {
		data, missing := n.c.snapshotAt(&list[i], p)
		lacks := false
		if missing == nil {
			n.c.forMissingBlocksInPool(&list[i], p, func(int64) { lacks = true })
		}
		if missing != nil || lacks || n.c.isRevertedMember(p, m.vol) {
			continue
		}
		err = errSnapshotUnreachable
		for _, o := range n.c.nodes {
			s := n.controller.newest[o.id()]
			if s != nil && !s.dead && slices.ContainsFunc(o.pools, func(q *simPool) bool { return q.id == p }) {
				return append(data, make([]byte, m.core.Geometry().Size-int64(len(data)))...), nil
			}
		}
	}
	return nil, err
}

// noteRollbacks is called after each committed command. If a volume is being rolled back, it adds that to the history
// of writes and reads, which is checked at the end: as one write of all blocks, which comes after everything that was
// sent before, because hosts are not served during the rollback.
func (c *Cluster) noteRollbacks(cmd []byte) {
	for vol := range c.volIDs {
		v, u := c.committedVolume(vol), c.rollbacks.running[vol]
		switch {
		case v == nil: // the volume may come back from the trash
		case v.Rollback != nil && u == nil:
			c.plan.nextID++
			u = &runningRollback{o: &op{id: c.plan.nextID, client: maxClients, kind: opRollback, vol: vol,
				n: int(v.Size / blockSize), call: c.history.tick(), order: c.history.tick(), at: c.w.Now()}}
			c.history.ops, c.rollbacks.all = append(c.history.ops, u.o), append(c.rollbacks.all, u.o)
			c.rollbacks.running[vol] = u
			fallthrough
		case v.Rollback != nil:
			u.o.epoch = c.committed.view.Epoch
			if u.to == v.Rollback.To {
				continue
			}
			u.to, u.o.got = v.Rollback.To, make([]uint32, u.o.n)
			if m := c.snapshots.made[u.to]; m != nil {
				for b := range len(m.data) / blockSize {
					u.o.got[b], _ = readBlock(m.data[b*blockSize:(b+1)*blockSize], b)
				}
			}
		case u != nil:
			delete(c.rollbacks.running, vol)
			if !bytes.Contains(cmd, []byte(`"went-back"`)) { // the volume was forced, or the catalog was restored
				c.rollbacks.abortedAt[vol] = u.o.call
				u.o.vol = -1
				c.stats["returns that were given up"]++
				continue
			}
			c.checkRollbackDone(vol, v, u)
		}
	}
}

// checkRollbackDone checks invariant 26: when the catalog records the end of a rollback, every member has the content
// of the snapshot.
func (c *Cluster) checkRollbackDone(vol int, v *catalog.Volume, u *runningRollback) {
	for _, x := range c.history.ops {
		if x.vol == vol && x != u.o && x.epoch != 0 && x.ret == 0 && x.order < u.o.order {
			c.settleOp(x)
		}
	}
	u.o.call = c.history.tick()
	u.o.ret = c.history.tick()
	c.stats["volumes that went back to a snapshot"]++
	m := c.snapshots.made[u.to]
	if m == nil || m.data == nil || c.stats["times that nobody could read a block"] > 0 {
		return
	}
	want := append(slices.Clone(m.data), make([]byte, v.Size-int64(len(m.data)))...)
	for _, p := range v.InSync {
		r := c.replicaAt(p, vol)
		if r == nil || c.isRevertedMember(p.Pool, vol) || mayLackWrites(v, p, r) {
			continue
		}
		if has := r.acknowledgedBytes(0, v.Size); !bytes.Equal(has, want) {
			c.fail("invariant 26: volume %d has arrived at snapshot %s, and %s has other bytes: %v", vol, m.name,
				c.nameOf(p.Node), differingRanges(has, want))
			return
		}
	}
}

// checkNotServedInRollback checks that no host gets an answer with success while its volume is being rolled back
// (invariant 26).
func (c *Cluster) checkNotServedInRollback(o *op) {
	if u := c.rollbacks.running[o.vol]; u != nil && o.order > u.o.order {
		c.fail("invariant 26: %v is answered while its volume goes back to a snapshot", o)
	}
}

// viewWithAllSnapshots returns a view in which every replica has every snapshot.
func viewWithAllSnapshots(v *catalog.View) *catalog.View {
	w := *v
	w.Snapshots = map[ids.Volume][]catalog.Snapshot{}
	for _, x := range v.Volumes {
		for _, s := range v.Snapshots[x.ID] {
			s.CompleteIn = nil
			for _, p := range x.Replicas {
				s.CompleteIn = append(s.CompleteIn, p.Pool)
			}
			w.Snapshots[x.ID] = append(w.Snapshots[x.ID], s)
		}
	}
	return &w
}

// isRolledBack tells whether a volume was rolled back after this command was sent.
func (c *Cluster) isRolledBack(o *op) bool {
	return slices.ContainsFunc(c.rollbacks.all, func(x *op) bool { return x.vol == o.vol && x.call > o.call })
}

// snapshotHolders returns, by snapshot, the pools whose replica has the snapshot completely and is to stay, according
// to the committed catalog.
func (c *Cluster) snapshotHolders() map[ids.ID][]ids.Pool {
	out := map[ids.ID][]ids.Pool{}
	for vol, id := range c.volIDs {
		v := c.committedVolume(vol)
		if v == nil {
			continue
		}
		for _, x := range c.committed.view.Snapshots[id] {
			out[x.ID] = slices.DeleteFunc(slices.Clone(x.CompleteIn), func(p ids.Pool) bool {
				return !slices.ContainsFunc(v.Replicas, func(o catalog.Place) bool { return o.Pool == p })
			})
		}
	}
	return out
}

// checkSoleHolderKept checks invariant 27: no replica is moved or removed that was the only one with a complete
// snapshot, unless it counts as lost.
func (c *Cluster) checkSoleHolderKept(before map[ids.ID][]ids.Pool, cmd []byte) {
	if bytes.Contains(cmd, []byte(`"remove-node"`)) { // an admin has asked for this
		return
	}
	now := c.snapshotHolders()
	for vol, id := range c.volIDs {
		for _, x := range c.committed.view.Snapshots[id] {
			if pools, listed := now[x.ID]; !listed || len(pools) > 0 {
				continue
			}
			for _, p := range before[x.ID] {
				if _, err := c.snapshotAt(&x, p); err == nil && !c.isRevertedMember(p, vol) && !c.countsAsLost(p) {
					c.fail("invariant 27: the replica of volume %d in pool %.4s is given up, and alone had snapshot "+
						"%s whole: %s", vol, p, x.Name, cmd)
					return
				}
			}
		}
	}
}

// removeSoleHolder is an admin who tries to remove a replica that is the only one with a snapshot.
func (n *node) removeSoleHolder() {
	c, holders := n.c, n.c.snapshotHolders()
	for vol, id := range c.volIDs {
		v := c.committedVolume(vol)
		if v == nil || len(v.InSync) < 2 {
			continue
		}
		for _, x := range c.committed.view.Snapshots[id] {
			i := slices.IndexFunc(v.Replicas, func(p catalog.Place) bool {
				return len(holders[x.ID]) == 1 && p.Pool == holders[x.ID][0]
			})
			if i < 0 {
				continue
			}
			n.controller.adminRequest(func(err error) {
				if errors.Is(err, controller.ErrOnlyCopy) {
					c.stats["replicas that stay for a snapshot"]++
				}
			}, func(request uint64) controller.Event {
				return controller.RemoveReplica{Request: request, Volume: id, Node: v.Replicas[i].Node,
					Why: catalog.WhyAsked}
			})
			return
		}
	}
}

// unfinishedRollback names a volume whose rollback has not finished. It returns "" if there is none.
func (c *Cluster) unfinishedRollback() string {
	for vol := range c.volIDs {
		if v := c.committedVolume(vol); v != nil && v.Rollback != nil {
			return fmt.Sprintf("volume %d goes back to snapshot %.4s", vol, v.Rollback.To)
		}
	}
	return ""
}
