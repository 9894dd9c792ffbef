package controller

import (
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// snapshotManager decides everything about snapshots during one epoch:
//
//   - snapshot_create.go makes snapshots, of several volumes at the same instant if asked to.
//   - snapshot_inventory.go makes the snapshot points that each replica keeps agree with the catalog.
//   - snapshot_transfer.go sends members the snapshots that they have missed.
//   - space_reclaim.go deletes snapshots in a full pool, if hosts' writes need their space.
//   - snapshot_loss_check.go tells the rest of Core whether a replica can be removed without the loss of snapshots.
//
// It uses the rest of Core only through the interface coreQueries, and returns effects.
type snapshotManager struct {
	*common
	core  coreQueries
	epoch peer.Epoch // the present epoch; 0: this node has not taken over, or does not lead

	jobs []*snapshotJob // requests for snapshots, the oldest first

	inventories      map[replicaKey]*inventory
	queue            []*inventory  // the inventories whose next step is to be done
	busy             int           // how many commands and proposals about inventories are under way
	corruptRecheckAt time.Duration // when replicas with corrupt snapshots are asked again; 0: there are none

	absences map[replicaKey]absence // of replicas that are out of sync, if the catalog has no NextIntentSeq for them

	transfers map[ids.Volume]*transferQueue
	active    []*transferQueue // those of transfers that may be sending, or may have a temporary snapshot point
	missing   scanSchedule     // due when members may lack snapshots: see driveTransfers
	sending   int              // how many snapshots are being sent
	bases     int              // how many volumes have a temporary snapshot point, or are getting one

	reclaims []*poolReclaim // one for each pool that was full during this epoch

	isRecordingReads bool // a SetReadSnapshots is under way
}

// coreQueries is what the snapshotManager can learn from the rest of Core: which pools are in reach, which volumes are
// served, and which copies are under way.
type coreQueries interface {
	// isFenced tells whether the pool of a replica is in reach and fenced.
	isFenced(catalog.Place) bool
	// assessReplica returns what the fence of this epoch has shown about a replica.
	assessReplica(*catalog.Volume, catalog.Place) (verdict, peer.FencedReplica, string)
	// replicaAt returns the replica of a volume that the fence has found at a place, listed or not.
	replicaAt(catalog.Place, ids.Volume) (rep peer.FencedReplica, isFound bool)
	// hasReadableMember tells whether some member of a volume is in reach, and is neither stale nor corrupt.
	hasReadableMember(*catalog.Volume) bool
	// isMisplaced tells whether a replica is in another pool than the catalog says.
	isMisplaced(*catalog.Volume, catalog.Place) bool
	// mayBeMisplaced tells whether a replica has vanished, and a pool that may have it is still waited for.
	mayBeMisplaced(*catalog.Volume, catalog.Place) bool
	// countsAsLost tells whether a replica has been out of reach for so long that it is given up with its snapshots.
	countsAsLost(catalog.Place) bool
	// isLossAccepted tells whether an admin has given up an absent replica with its snapshots.
	isLossAccepted(ids.Volume, catalog.Place) bool
	// isRemoving tells whether a node is being removed from the cluster.
	isRemoving(ids.Node) bool
	// isHandingOver tells whether the leadership is about to go to another node.
	isHandingOver() bool

	// isServed tells whether the mirror of a volume is open.
	isServed(ids.Volume) bool
	// isFirstServed tells whether the volume is being served for the first time since it was created or forced.
	isFirstServed(ids.Volume) bool
	// maySnapshot returns an error if no snapshot point of a volume can be made now. isFinal says that the error is
	// permanent.
	maySnapshot(*catalog.Volume) (err error, isFinal bool)
	// isInTrash tells whether a volume is in the trash.
	isInTrash(ids.Volume) bool
	volumeName(ids.Volume) string

	// isGrowing tells whether a volume is being made larger.
	isGrowing(ids.Volume) bool
	// isResyncing tells whether a replica of a volume is being brought back into the in-sync set.
	isResyncing(ids.Volume) bool
	// resyncTo returns the resync of the replica on a node, or nil if none was begun.
	resyncTo(ids.Volume, ids.Node) *resync
	// isFilledByCopies tells whether a pool may be full because of data that is being copied there.
	isFilledByCopies(catalog.Place) bool
	// knowsSpace tells whether the cached space figures of the pools, which reserveOf reads, are recent. If not, it
	// asks the nodes for new ones.
	knowsSpace() bool
	reserveOf(ids.Pool) (bytes int64, isKnown bool)
	// hasSpaceAgain tells whether a copy that has found a pool full may be tried now.
	hasSpaceAgain(w *spaceWait, wake func(time.Duration)) bool
	// giveUpLastState makes a replica delete the snapshot point that keeps its content from before its resync.
	giveUpLastState(ids.Volume, catalog.Place)

	// propose proposes a command to the catalog, and calls the function with the outcome.
	propose(catalog.Body, func(Decided))
	// send sends a command to the node of a replica, and calls the function with the answer.
	send(catalog.Place, peer.Command, func(CommandDone)) uint64
	// resyncsDue and placesDue make Core look again at a volume's resyncs, and at its replicas that are added or
	// removed. They are called because that work may have been waiting for a replica's snapshots to be listed, rescued
	// or transferred.
	resyncsDue(ids.Volume)
	placesDue(ids.Volume)
}

func newSnapshots(c *Core) *snapshotManager {
	return &snapshotManager{common: c.common, core: c, inventories: map[replicaKey]*inventory{},
		absences: map[replicaKey]absence{}, transfers: map[ids.Volume]*transferQueue{},
		missing: scanSchedule{at: never}}
}

// drive starts all snapshot work that is due: making snapshots, aligning the replicas' snapshot points with the
// catalog, freeing space in full pools, and sending missed snapshots.
func (s *snapshotManager) drive() {
	s.driveSnapshotJobs()
	s.driveInventories()
	s.driveReclaims()
	s.driveTransfers()
}

// viewChanged is called with the former view when the catalog has a new one. If the list of a volume's snapshots has
// changed, the replicas of the volume are asked for their snapshot points again.
func (s *snapshotManager) viewChanged(was *catalog.View) {
	if s.epoch == 0 {
		return
	}
	s.noteTrashChange(was)
	for i := range s.view.Volumes {
		s.volumeChanged(was, s.view.Volumes[i].ID)
	}
	for i := range s.view.Trashed {
		if id := s.view.Trashed[i].ID; !catalog.IsSameList(was.Snapshots[id], s.view.Snapshots[id]) {
			s.logLostSnapshots(was.Snapshots[id], s.view.Snapshots[id])
		}
	}
}

// volumeChanged does the work of viewChanged for one volume that is not in the trash.
func (s *snapshotManager) volumeChanged(was *catalog.View, id ids.Volume) {
	if !catalog.IsSameList(was.Snapshots[id], s.view.Snapshots[id]) {
		s.logLostSnapshots(was.Snapshots[id], s.view.Snapshots[id])
		s.refreshVolume(id)
	}

	s.refreshChangedReplicas(was, id)
}

// endSnapshots is called when an epoch ends. It answers everybody who waits for a snapshot, and forgets what was known
// about snapshots.
func (c *Core) endSnapshots(err error) {
	for _, t := range c.snapshots.jobs {
		c.snapshots.replyToJob(t, nil, err)
	}
	c.snapshots = newSnapshots(c)
}
