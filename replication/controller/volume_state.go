package controller

import (
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// stage says where a volume is in the life cycle of its mirror in this epoch. Once a mirror has written to the
// replicas, the fence's answers about them are out of date. So the volume returns to the stage idle, and is judged
// again, only under a new generation or a new epoch.
type stage uint8

const (
	idle     stage = iota // members are being fenced, removed or judged
	proposed              // the catalog is to record that the volume is served
	opening               // the mirror is being opened
	open                  // the mirror is open: it answers I/O, or makes it wait
	draining              // the mirror finishes its I/O, before a hand-over or a deletion
	drained               // the mirror has finished its I/O, and accepts no more
	closing               // the mirror is closed, or being closed, and the volume is reopened when that is done
	ended                 // the volume is suspended: it is deleted or forced, or its mirrors kept ending
)

// serviceState is the state machine that takes one volume to an open mirror during one epoch. It also keeps what the
// mirror was told. It decides what the volume needs next from the nodes' answers to the fence, without looking at other
// volumes. The decisions that involve several volumes are in volume_plan.go.
type serviceState struct {
	id      ids.Volume
	lineage ids.Lineage // the volume's lineage when the leader first saw it in this epoch
	// The field losses is the value that catalog.Volume.Losses had when the leader first saw the volume in this epoch,
	// or last reopened it. That counter says how many times the volume has lost writes that were acknowledged but not
	// flushed.
	losses uint64
	prior  peer.Epoch // the epoch under which the volume was last served before this epoch, or before it was deleted
	// The field restored is set if the volume was served in this epoch, deleted, and then restored from the trash. It
	// is a query number (node.lastQuery): only the answers to later queries show the present state of the volume's
	// replicas.
	restored   uint64
	restoredAt time.Duration // when this leader learned of the restore from the trash

	stage  stage
	state  State  // shown by status
	reason string // shown by status: why the volume is not served, or why its I/O waits

	openedAt time.Duration // when the mirror was opened

	// Before the mirror is opened.
	expel             retryTask        // the proposal of RemoveMember
	undecided         *memberRemoval   // the last removal, if its outcome is unknown: it may still be applied
	adopt             retryTask        // enlarges the replica that the volume was forced to, if it is too small
	judged            judgedSet        // the set that was last found good; RecordServed names its version
	chosen            ids.Node         // the node that is to serve the volume
	former            ids.Node         // the node that last served it by delegation; zero: the leader served it
	records           []*replicaRecord // for a restored volume: what its replicas have on record about each other
	duplicatesBackoff backoff          // the pause before the deletion of duplicates is tried again
	// leasesOver is when the leases of the last server have ended at the latest; 0: no member is fenced yet.
	leasesOver time.Duration

	// While the mirror is being closed, and the volume is to be reopened.
	isClosed bool          // the mirror has ended, and sends no more commands
	until    time.Duration // the deadline for closing the mirror; after it the epoch ends
	lost     ids.Node      // the server, if the leader has given it up
	retry    time.Duration // when to try again after the mirrors kept ending; 0: they have not

	// While the mirror is open.
	server       ids.Node        // the node that serves the volume; it stays here until another one does
	notPreferred string          // why that is not the preferred server; empty: it is
	hosts        hostSessions    // whether its hosts can use it at the node that is to serve it
	recall       recallState     // what keeps it at the leader for hosts with one path
	isMoving     bool            // the mirror finishes its I/O because another node is to serve the volume
	places       []catalog.Place // the places of all replicas that the volume has had since the last mirror was opened
	uses         []ids.Node      // the nodes whose replicas the mirror counts as members
	size         int64           // the volume's size in bytes, as the mirror knows it
	durable      durability      // the volume's durability, as the mirror knows it
	holds        string          // why the mirror makes I/O wait; empty: it does not
	resyncs      []*resync       // one for each replica that is not in sync, once a resync was tried
}

// judgedSet is an in-sync set whose members are all fenced and usable.
type judgedSet struct {
	version uint64
	members []Member // in the order of the catalog
	lost    bool     // no member has all writes that were acknowledged without a flush
}

// memberRemoval is the removal of one member from the in-sync set.
type memberRemoval struct {
	version uint64 // the version of the set that was judged: if it has changed, the command has no effect
	member  catalog.Place
	why     string
	kind    event.Kind // the kind of the event about the removal

	// The member stays eligible, unless the catalog finds that it may lack unflushed writes. It must then show minSeq.
	isEligible bool
	minSeq     uint64
}

func (s *serviceState) hasMirror() bool { return opening <= s.stage && s.stage <= drained }

// isWaiting tells whether a volume was judged in this epoch and cannot be served, because no member that it needs is in
// reach and usable.
func (s *serviceState) isWaiting() bool {
	return s.stage == idle && (s.state == Waits || s.state == NeedsForce)
}

// isSuspended tells whether the leader has stopped trying to serve a volume for now. A volume is suspended after its
// mirror has failed repeatedly, and while an admin's `volume force` is being decided.
func (s *serviceState) isSuspended() bool { return s.stage == ended && s.state == Waits }

// notServed returns the error for a request about a volume that is not served.
func (s *serviceState) notServed() error { return fmt.Errorf("%w: %s", ErrNotServed, s.reason) }

// newIdentity is the reason for ending an epoch in which a volume has a member on a new node.
const newIdentity = "a node with members came back under a new identity"

// hasMemberOnNewNode tells whether a member of a served volume is in a pool that now belongs to another node id. That
// happens when a machine has come back under a new identity (invariant 9). The mirror knows only the old identity. If
// this was the last member, the mirror would wait for it for ever.
//
// A member whose resync has yet to report its end does not count. The mirror knows it by its new identity, and the
// report would be lost with the epoch.
func (v *vol) hasMemberOnNewNode(tv *catalog.Volume) bool {
	for _, p := range tv.InSync {
		if rs := v.resyncOf(p.Node); rs != nil && rs.running {
			continue
		}

		for _, q := range v.places {
			if p.Pool == q.Pool && p.Node != q.Node {
				return true
			}
		}
	}
	return false
}

// addPlaces adds the places of replicas that were added since the mirror was opened.
func (s *serviceState) addPlaces(ps []catalog.Place) {
	for _, p := range ps {
		if s.hasMirror() && !slices.ContainsFunc(s.places, func(q catalog.Place) bool { return q.Pool == p.Pool }) {
			s.places = append(slices.Clip(s.places), p)
		}
	}
}

// need says what a volume without a mirror needs next.
type need uint8

const (
	needsNothing  need = iota // all in-sync members are fenced and good: it can be served
	needsTime                 // something that is under way has to end, or a node or an admin has to act
	needsRemoval              // one member has to leave the in-sync set
	needsRemovals             // there is a good member; the others are removed if they are not fenced in time
)

// serviceStep is the next step of a volume on its way to an open mirror.
type serviceStep struct {
	need   need
	state  State // shown by status, as reason is
	reason string
	until  time.Duration // when the volume is to be judged again; 0: when something has changed
	remove memberRemoval // for needsRemoval
}

// nextStep decides what the volume needs next, from what was found about its in-sync members (invariants 7, 10 and 14).
func (s *serviceState) nextStep(f *fence, j *memberVerdicts) serviceStep {
	until := f.lastFenceDeadline(j)
	switch {
	case s.expel.busy:
		return serviceStep{need: needsTime, state: TakingOver, reason: "a member is being removed"}
	case s.undecided != nil && s.undecided.version == j.tv.Version:
		// Propose the removal again. Raft decides in order, so the outcome of the repeat settles the earlier one.
		return serviceStep{need: needsRemoval, remove: *s.undecided, state: TakingOver,
			reason: "the outcome of a removal is unknown"}
	case j.countBad() == len(j.tv.InSync):
		return serviceStep{need: needsTime, state: NeedsForce, reason: "no in-sync replica is usable: " +
			f.describeBadMembers(j)}
	case j.countBad() > 0 && j.count[good] == 0 && f.now < until:
		return serviceStep{need: needsTime, until: until, state: TakingOver,
			reason: "waits a moment for " + f.describeUnfenced(j) + "; " + f.describeBadMembers(j)}
	case j.countBad() > 0:
		return serviceStep{need: needsRemoval, remove: j.worstMember(), state: TakingOver,
			reason: "a member has to be removed: " + f.describeBadMembers(j)}
	case j.count[unfenced] > 0 && j.count[good] > 0:
		return serviceStep{need: needsRemovals, state: TakingOver, reason: "waits a moment for " +
			f.describeUnfenced(j)}
	case j.count[unfenced] > 0:
		out := serviceStep{need: needsTime, state: Waits, reason: "waits for " + f.describeUnfenced(j)}
		if j.count[restarted] > 0 {
			out.reason += ", in whose memory may be what was acknowledged; " + f.describeBadMembers(j)
		}
		if f.now < until {
			out.state, out.until = TakingOver, until
		}
		return out
	}
	return serviceStep{need: needsNothing, state: TakingOver, reason: "all members are fenced"}
}
