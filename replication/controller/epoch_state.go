package controller

import (
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// epochState is everything that a leader does and knows under one epoch, from the proposal of its TakeOver on. Nothing
// in it is used under the next epoch.
type epochState struct {
	fence
	// takeOver is the id of the proposal that begins the epoch. It is 0 when the proposal is decided, or its outcome
	// is unknown.
	takeOver uint64
	// The field applied is true once the TakeOver command is applied to this node's catalog. Until then, nothing is
	// done under the epoch (invariant 6).
	applied bool

	// The volumes of the catalog. adoptVolumes keeps them up to date.
	vols    map[ids.Volume]*vol
	list    []*vol                    // the same volumes, in the order in which they were added
	retired map[ids.Volume]retirement // volumes that had a mirror in this epoch and were deleted
	swept   ids.Volume                // the newest entry of View.Deleted whose replicas were searched for
	// The field restored makes the leader poll the nodes again after a volume was restored from the trash. It is the
	// highest serviceState.restored of all volumes, and is compared with node.lastAnswered: a node whose last answer is
	// older is polled.
	restored uint64

	// The regular tasks of drive, with the time at which each is due.
	judge        scanSchedule  // driveVolumes: volumes without a mirror
	resync       scanSchedule  // driveResyncs: replicas that are not in sync
	places       scanSchedule  // driveReplicas: replicas that are added, moved or removed, and volumes that grow
	clones       scanSchedule  // driveClones: clones that copy what they read from their source
	reachDue     bool          // driveYield: the connections between nodes have changed
	retryEndedAt time.Duration // when a volume whose mirror has ended repeatedly is tried again; 0: there is none

	// What is under way.
	proposals map[uint64]func(Decided)  // by the id of a proposal: called with its outcome; takeOver is not in it
	commands  map[uint64]pendingCommand // commands that are not answered yet, by id
	removal   unfencedRemoval           // the proposal of RemoveUnfenced
	expels    int                       // how many RemoveMember commands are under way
	// The field served tracks the proposal of the catalog command RecordServed. A volume that becomes ready while this
	// proposal is in flight is batched into the next RecordServed.
	served retryTask
	// The field readmission tracks the proposal of ReadmitReplicas in the same way.
	readmission retryTask
	// The field confirmation tracks the proposal of ConfirmPurges.
	confirmation retryTask
	// The map cleaning has a task for each place in Volume.Retired. The task deletes what is left of the former
	// replica, and then removes the place from the catalog.
	cleaning      map[replicaKey]*retryTask
	forcing       []pendingForce
	erasing       []uint64 // the requests to delete leftovers that nodes are carrying out
	creating      []*volumeCreation
	deleting      []*volumeDeletion
	deferredMoves []*vol         // the volumes whose move to another server waits because they are busy
	handOver      *handOverState // nil: there is no hand-over
	resyncs       int            // how many resyncs are running, apart from returns
	returns       int            // how many returns are running (resync_returns.go)
	returnsFrom   time.Duration  // until then no resync counts as a return, because one has failed

	// gettingReplica has the volumes that counted against Config.Replacements when a scan last saw them.
	gettingReplica map[ids.Volume]bool

	poolMoves poolMoves // replicas that move to another pool of their node
}

// hasTakenOver tells whether this node has taken over. Before that it decides nothing.
func (c *Core) hasTakenOver() bool { return c.current != nil && c.current.applied }

// backoff is an exponential back-off: wait is the last pause, and next is when the next attempt may begin.
type backoff struct{ wait, next time.Duration }

// increase is called after a failed attempt. It doubles the pause, within lo and hi.
func (p *backoff) increase(now, lo, hi time.Duration) {
	p.wait = min(max(2*p.wait, lo), hi)
	p.next = now + p.wait
}
