package sim

import (
	"errors"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	simworld "github.com/pmsapp/pmsapp/internal/sim"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/delegation"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// These planted faults are about invariant 28.
const (
	BreakReclaimManualSnapshot PlantedFault = "28: snapshots that people made are given up for room"
	BreakReclaim               PlantedFault = "28: writes fail though room was made for them"
)

// reclaimState is what the simulation knows about full pools and about the snapshots that are deleted to make space.
type reclaimState struct {
	// rand is a separate source, so that the random numbers of runs without schedules stay the same.
	rand     *simworld.Rand
	creators map[string]catalog.SnapshotCreator // who made each deleted snapshot, by its name
}

// startSchedule starts a schedule that makes snapshots until the faults end.
func (c *Cluster) startSchedule() {
	c.reclaims = reclaimState{rand: simworld.NewRand(c.snapshots.rand.Uint64() + 1),
		creators: map[string]catalog.SnapshotCreator{}}
	var next func()
	next = func() {
		if c.faultsEnded {
			return
		}
		if l := c.leader(); l != nil {
			w := snapshotRequest{group: c.reclaims.rand.ID(), requestedAt: c.history.tick()}
			for vol := range c.volIDs {
				if c.committedVolume(vol) != nil {
					w.volumes = append(w.volumes, c.volIDs[vol])
				}
			}
			c.snapshots.requests = append(c.snapshots.requests, w)
			l.controller.adminRequest(func(error) {}, func(id uint64) controller.Event {
				return controller.Snapshot{Request: id, Volumes: w.volumes, Now: time.Unix(1e9, 0).Add(c.w.Now()),
					Template: catalog.TakeSnapshot{Group: w.group, Name: "h" + w.group.String()[:8],
						By: catalog.BySchedule}}
			})
		}
		c.w.After(c.reclaims.rand.Between(500*time.Millisecond, 5*time.Second), next)
	}
	c.w.After(c.reclaims.rand.Between(0, 5*time.Second), next)
}

// pointSpaceCommand answers how much space a snapshot point takes in a pool, or deletes the snapshot point to free that
// space.
func (c *Cluster) pointSpaceCommand(pool *simPool, r *simReplica, cmd *peer.Command) (a peer.Response) {
	x := r.pointByID(cmd.Point.ID)
	y := peer.SnapshotPoint{ID: cmd.Point.ID}
	if x != nil {
		y.Size = int64(len(x.oldBlocks)) * blockSize
	}
	switch {
	case cmd.Kind == peer.SnapshotSpace && x == nil:
		a.Err = peer.ErrInvalid
	case cmd.Kind == peer.FreeSnapshot && x != nil:
		drop := *cmd
		drop.Kind = peer.DropSnapshot
		c.pointCommand(r, &drop)
		// hosts' writes are more important than this state
		delete(c.lastStates, replicaKey{pool.id, c.volIndex(cmd.Volume)})
		pool.full = pool.full && y.Size == 0
	}
	a.Points = []peer.SnapshotPoint{y}
	return a
}

// spaceReclaimed tells a mirror whether space was freed.
func (r *controllerShell) spaceReclaimed(e controller.SpaceReclaimed) {
	m := r.mirrors[e.Volume]
	if m == nil {
		return
	}
	if e.Reclaimed {
		r.n.c.stats["times that room was made"]++
		if r.n.c.isPlanted(BreakReclaim) {
			e.Reclaimed = false
			m.fakeRefusals++
		}
	}
	r.later(func() {
		m.sendTask(delegation.Task{Kind: delegation.TaskSpaceReclaimed, Node: e.Node, Reclaimed: e.Reclaimed})
	})
}

// noteSpace is called when a mirror learns whether space was freed.
func (m *mirrorShell) noteSpace(made bool) {
	switch {
	case made:
	case m.fakeRefusals > 0:
		m.fakeRefusals--
	default:
		m.reclaimRefusedAt = m.n.proc.Now()
	}
}

// checkReclaim checks invariant 28: a write fails because a pool is full only after the mirror has learned that no
// space can be reclaimed.
func (m *mirrorShell) checkReclaim(r *block.Request) {
	if errors.Is(r.Err, block.ErrNoSpace) && m.reclaimRefusedAt < m.submittedAt[r] {
		m.n.c.fail("invariant 28: a write of volume %d failed for want of room, and nobody had said that there is none",
			m.vol)
	}
}

// noteDrop remembers who made a snapshot that is about to be deleted.
func (r *controllerShell) noteDrop(p catalog.Body) {
	b, ok := p.(catalog.DropSnapshot)
	if !ok {
		return
	}
	for _, x := range r.n.c.committed.view.Snapshots[b.Volume] {
		if x.ID == b.Snapshot {
			r.n.c.reclaims.creators[x.Name] = x.By
		}
	}
}

// checkReclaimedSnapshot checks invariant 28: only snapshots that a schedule has made are deleted to free space.
func (r *controllerShell) checkReclaimedSnapshot(e controller.LogEvent) {
	if e.Kind != event.SnapshotReclaimed {
		return
	}
	c := r.n.c
	c.stats["snapshots that were given up for room"]++
	for name, by := range c.reclaims.creators {
		if by != catalog.BySchedule && e.Args.Snapshot == name {
			c.fail("invariant 28: %s, and it was made by %s", e.Text(), by)
		}
	}
}

// breakDropForSpace may hide from the catalog that a snapshot is deleted for space, since it checks the creator, too.
func (c *Cluster) breakDropForSpace(p catalog.Body) catalog.Body {
	drop, isDrop := p.(catalog.DropSnapshot)
	if !isDrop || !c.isPlanted(BreakReclaimManualSnapshot) {
		return p
	}

	drop.ForSpace = false

	return drop
}

// breakSnapshotCreators returns a view in which all snapshots seem to be made by a schedule.
func (c *Cluster) breakSnapshotCreators(v *catalog.View) *catalog.View {
	if !c.isPlanted(BreakReclaimManualSnapshot) || v == nil {
		return v
	}
	w := *v
	w.Snapshots = make(map[ids.Volume][]catalog.Snapshot, len(v.Snapshots))
	for id, list := range v.Snapshots {
		list = slices.Clone(list)
		for i := range list {
			list[i].By = catalog.BySchedule
		}
		w.Snapshots[id] = list
	}
	return &w
}
