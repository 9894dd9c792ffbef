package mirror

import (
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// EffectKind says what an Effect asks for.
type EffectKind uint8

const (
	// Send asks the shell (the caller of the Core) to submit Effect.Call to the session with Effect.Node. The shell
	// passes the answer to Core.Answered exactly once, whatever happens to the session. If there is no session, the
	// shell itself answers with ErrLost. The shell sets Call.Done; Call.Owner belongs to the Core.
	Send EffectKind = iota + 1
	// Complete says that a client's request has ended, with the result in Request.Err. The shell calls Request.Done.
	Complete
	// Propose proposes the command Proposal to the catalog, and passes the outcome to Core.Decided with ID. At most
	// three proposals are pending at a time: one change of the in-sync set, one catalog.SetVolatile, and one about
	// eligible replicas.
	Propose
	// Reconnect makes one attempt to get a session with Node, under the same epoch. The shell calls Core.Reconnected if
	// it succeeds, and Core.Unreachable if it fails. There is at most one attempt for each node at a time.
	Reconnect
	// Report asks the shell to pass Effect.Notice on to the event log and to admins.
	Report
	// Drained says that the drain is complete: no request is under way, and the write-intent bits of written regions
	// are cleared on the members in reach. Only regions in which members may differ keep their intent bits.
	Drained
	// Ended says that the mirror has ended without a call of Close. Err is the cause. All its requests end with
	// block.ErrEnded.
	Ended
	// ResyncDone says that the resync of Node is over. If Err is nil, the node is a member now.
	ResyncDone
	// RequestBudget asks for permission to copy Bytes in the background. The shell answers with Core.BudgetGranted. At
	// most one request of each BudgetUser is open at a time.
	RequestBudget
	// PointStepDone reports the outcome of a step of a snapshot point, in Point.
	PointStepDone
	// RequestSpace asks for space to be freed in the pool of Node, because writes wait for it. The shell answers with
	// Core.SpaceReclaimed. At most one request for each node is open at a time.
	RequestSpace
	// FlattenDone says that a flatten is over: the replicas have copied what they read from the source of the clone.
	// If Err is nil, it has reached the end of the volume.
	FlattenDone
)

// Effect is an action that the Core, which does no I/O, asks its caller (the shell) to perform. The comment of each
// field names the kinds that use it. Effects may be carried out in any order, and at any later time.
type Effect struct {
	Kind       EffectKind
	Node       ids.Node
	Call       *peer.Call     // Send
	Request    *block.Request // Complete
	ID         uint64         // Propose: the number of the proposal
	Proposal   catalog.Body   // Propose
	Notice     *Notice        // Report
	Bytes      int64          // RequestBudget: how many are to be copied
	BudgetUser BudgetUser     // RequestBudget
	Took       time.Duration  // Complete: the time since Submit
	Resync     ResyncStatus   // ResyncDone: the progress at its end
	Flatten    FlattenStatus  // FlattenDone: the progress at its end
	Point      *PointReport   // PointStepDone
	Err        error          // Ended, ResyncDone, FlattenDone
}

// BudgetUser says what a copy in the background is for. Resyncs, scrubs and flattens ask for permission separately.
type BudgetUser uint8

const (
	ForResync BudgetUser = iota
	ForScrub
	ForFlatten
	numBudgetUsers // how many there are
)

// NoticeCode says what a Notice is about.
type NoticeCode uint8

const (
	MemberLost      NoticeCode = iota + 1 // the session with Node has ended
	MemberBack                            // there is a session with Node again, before Node was removed
	MemberRemoved                         // Node has left the in-sync set; Err is the reason
	MemberAdded                           // Node has entered the in-sync set
	MediumError                           // the disk of Node has failed at Off; Err says how
	PoolFull                              // a write has failed at Off, because the pool of Node is full
	Holding                               // requests have to wait; Err is the reason
	Resumed                               // requests are served again
	ReconcileBegun                        // Count regions may differ between members, and are being made equal
	ReconcileDone                         // the members are equal in all regions
	ReconcileFailed                       // the region at Off could not be made equal; Err is the reason
	ResyncBegun                           // a resync to Node has begun
	ResyncAborted                         // the resync to Node has ended early; Err is the reason
	ProposalUnknown                       // it is not known whether a change of the in-sync set was committed
	Repaired                              // Len bad bytes of Node at Off were replaced by those of another member
	RepairFailed                          // Node could not write the bytes that were to replace bad ones; Err says why
	Unreadable                            // Len bytes at Off cannot be read on any of Nodes
	// ReplicasDiffer says that Len bytes at Off had valid checksums on each of Nodes, and yet were not the same. They
	// are made equal now.
	ReplicasDiffer
	Scrubbed        // a scrub has ended; its report is in Scrub
	MemberRestarted // Node may have lost acknowledged writes that were only in its memory: it will be removed
	MemberSlow      // writes take far longer on Node than on the other members: it will be removed
	// Corrected says that Len bytes, the first at Off, differed from their checksums on Node after a crash, and were
	// replaced by the intact version of another replica.
	Corrected
	// MemberLags says that writes have taken far longer on Node than on the other members for a minute. It stays a
	// member, because its waits are excused. The notice is repeated each minute.
	MemberLags
)

func (n NoticeCode) String() string {
	names := [...]string{
		MemberLost: "member lost", MemberBack: "member back", MemberRemoved: "member removed",
		MemberAdded: "member added",
		MediumError: "medium error", PoolFull: "pool full", Holding: "I/O is held", Resumed: "I/O goes on",
		ReconcileBegun: "reconcile begun", ReconcileDone: "reconcile done", ReconcileFailed: "reconcile failed",
		ResyncBegun: "resync begun", ResyncAborted: "resync aborted", ProposalUnknown: "outcome of a proposal unknown",
		Repaired: "repaired", RepairFailed: "repair failed", Unreadable: "unreadable",
		ReplicasDiffer: "replicas differ",
		Scrubbed:       "scrubbed", MemberSlow: "member slow", MemberRestarted: "member restarted",
		Corrected: "corrected", MemberLags: "member lags",
	}
	if n == 0 || int(n) >= len(names) {
		return "unknown"
	}
	return names[n]
}

// Notice is an event of the volume that admins may want to know. Its code says which fields are set.
type Notice struct {
	Code  NoticeCode   `json:"Code"`
	Node  ids.Node     `json:"Node"`
	Off   int64        `json:"Off"` // bytes from the beginning of the volume
	Len   int64        `json:"Len"` // bytes
	Count int          `json:"Count"`
	Nodes []ids.Node   `json:"Nodes"`
	Scrub *ScrubReport `json:"Scrub"`
	Err   error        `json:"Err"`
	// ScrubBegan is set for Repaired while a scrub runs, and tells that scrub from others.
	ScrubBegan time.Time `json:"ScrubBegan,omitzero"`
}

// Status describes the state of a mirror.
type Status struct {
	Version  uint64         `json:"Version"` // the version of the in-sync set in the catalog
	Members  []MemberStatus `json:"Members"`
	Requests int            `json:"Requests"` // requests that are under way or waiting
	Active   int            `json:"Active"`   // regions with a write-intent bit: they may differ after a crash
	// Durable is a write-intent sequence number that every member has durably recorded. It is 0 from a server of an
	// older release.
	Durable peer.Seq `json:"Durable,omitempty"`
	// Dirty counts the regions in which the members may differ now, and that are to be reconciled.
	Dirty int `json:"Dirty"`
	// Lost counts the blocks that a reconciliation has found unreadable on all members, and that have not been
	// overwritten since.
	Lost     int  `json:"Lost"`
	Changing bool `json:"Changing"` // a change of the in-sync set is pending, or its outcome is unknown
	Opened   bool `json:"Opened"`   // all members have said which regions are active: requests are served
	// Holding says that requests have waited for more than a second, for a member or for the catalog.
	Holding   bool   `json:"Holding"`
	HoldCause string `json:"HoldCause"` // what a request would have to wait for now; "" if it would not
	Draining  bool   `json:"Draining"`  // a hand-over to another leader is being prepared
	// HoldingForPoint is the snapshot point for which writes wait now; zero if they do not.
	HoldingForPoint ids.ID         `json:"Cutting"`
	Resync          *ResyncStatus  `json:"Resync"`  // nil if there is none
	Scrub           *ScrubStatus   `json:"Scrub"`   // nil if there is none
	Flatten         *FlattenStatus `json:"Flatten"` // nil if there is none
	// Scrubbed is the report of the last scrub that reached the end of the volume, or nil. Each scrub has its own
	// report, which never changes.
	Scrubbed *ScrubReport `json:"Scrubbed"`
	// Corruption lists the ranges that no member can read. It is nil if there never were any, and from a server of an
	// older release. Its field Accepted means nothing.
	Corruption *catalog.Corruption `json:"Corruption,omitempty"`
}

// MemberStatus describes one member of the in-sync set.
type MemberStatus struct {
	Node    ids.Node `json:"Node"`
	Reached bool     `json:"Reached"` // there is a session with its node
	// Failed says that the member is to be removed: its disk has failed a write or is too slow, or it has lost data.
	Failed bool `json:"Failed"`
}

// ResyncStatus is the progress of a resync.
type ResyncStatus struct {
	Node    ids.Node `json:"Node"`
	Done    int64    `json:"Done"`    // bytes that were compared or copied, out of Total
	Total   int64    `json:"Total"`   // it shrinks as holes are found
	Copied  int64    `json:"Copied"`  // bytes that the joiner lacked, and that were written to it
	Seconds float64  `json:"Seconds"` // since the resync began
	ETA     float64  `json:"ETA"`     // the estimated seconds that are left; negative if unknown
	// Expected is how many seconds the whole copy would take, by the estimate that was made when a tenth was done. It
	// is 0 if there was no estimate, for example because the copy was too short.
	Expected float64 `json:"Expected"`
	// Unkept is set at the end of a resync that has copied all but some blocks that no member can read. It lists those
	// of which the joiner has a version that no snapshot keeps.
	Unkept []block.Extent `json:"Unkept,omitempty"`
	// Unread is set likewise, and lists those at which the joiner's disk has failed.
	Unread []block.Extent `json:"Unread,omitempty"`
}
