package delegation

import (
	"bytes"
	"cmp"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// Channel names what connects an Opener with a Server: a stream of tasks to the server, and a stream of reports back.
// The items of each stream are numbered from 1, so duplicated or delayed messages are harmless.
type Channel struct {
	Opener ids.ID `json:"Opener"` // changes when the leader's process restarts, and when its node stops leading
	Number uint64 `json:"Number"`
}

// Service names the time during which one node serves a volume. Within an epoch, each service of the volume has a
// higher generation than the last.
type Service struct {
	Volume     ids.Volume `json:"Volume"`
	Epoch      peer.Epoch `json:"Epoch"`
	Generation uint32     `json:"Term"`
}

// before tells whether s began before t. Both are services of the same volume.
func (s Service) before(t Service) bool {
	return s.Epoch < t.Epoch || s.Epoch == t.Epoch && s.Generation < t.Generation
}

// compare sorts services by volume, epoch and generation, so that a core's decisions do not depend on the random
// iteration order of a map.
func (s Service) compare(t Service) int {
	return cmp.Or(bytes.Compare(s.Volume[:], t.Volume[:]), cmp.Compare(s.Epoch, t.Epoch), cmp.Compare(s.Generation,
		t.Generation))
}

// TaskBatch is what the leader sends to a Server: tasks for its mirrors.
type TaskBatch struct {
	Channel Channel `json:"Channel"`
	// Server is the id of the server process that the batch is for. If it is zero, the batch has no tasks, and only
	// asks for this id. A restarted process has a new id, and so rejects batches that were meant for its predecessor.
	// It therefore never reopens a volume that the predecessor may have served; that requires a higher generation.
	Server ids.ID `json:"Server"`
	First  uint64 `json:"First"` // the number of the first task
	Tasks  []Task `json:"Tasks,omitempty"`
	Status bool   `json:"Status,omitempty"` // asks for the status of all mirrors that the channel has opened
}

// TaskAck is the answer to a TaskBatch.
type TaskAck struct {
	Server ids.ID `json:"Server"` // the process that answers
	// Unknown says that the server has rejected the batch: it was addressed to another server process (one before a
	// restart), or the server does not know the channel any more.
	Unknown bool     `json:"Unknown,omitempty"`
	Taken   uint64   `json:"Taken"` // how many tasks the server has taken since the channel began
	Status  []Status `json:"Status,omitempty"`
}

// Status is the status of one mirror.
type Status struct {
	Service Service       `json:"Service"`
	Status  mirror.Status `json:"Status"`
}

// ReportBatch is what a Server sends to the leader: reports about its mirrors. It is also the server's heartbeat.
type ReportBatch struct {
	Channel Channel  `json:"Channel"`
	First   uint64   `json:"First"` // the number of the first report
	Reports []Report `json:"Reports,omitempty"`
}

// ReportAck is the answer to a ReportBatch.
type ReportAck struct {
	// Unknown says that the leader which has opened the channel is gone. The server keeps serving its volumes until the
	// next leader fences it.
	Unknown bool `json:"Unknown,omitempty"`
	// Closed says that the leader has closed the channel. The server has to close its mirrors.
	Closed bool   `json:"Closed,omitempty"`
	Taken  uint64 `json:"Taken"` // how many reports the leader has taken since the channel began
}

// Task is a remote call from the leader to a mirror on a server. Kind names a method of mirror.Mirror, and the fields
// after Kind are the parameters of that method.
type Task struct {
	Service Service  `json:"Service"`
	Kind    TaskKind `json:"Kind"`

	Params        *mirror.Params       `json:"Params,omitempty"`    // TaskOpen
	WaitsForSpace bool                 `json:"MakesRoom,omitempty"` // TaskOpen: Config.RequestSpace is set
	Joiner        *mirror.Joiner       `json:"Joiner,omitempty"`
	Within        time.Duration        `json:"Within,omitempty"` // TaskStartResync: the time to reach the joiner
	Node          ids.Node             `json:"Node,omitzero"`
	Nodes         []ids.Node           `json:"Nodes,omitempty"`
	Size          int64                `json:"Size,omitempty"`
	Padding       int64                `json:"Padding,omitempty"` // TaskResize
	Memory        bool                 `json:"Memory,omitempty"`
	Volatile      bool                 `json:"Volatile,omitempty"`
	Reclaimed     bool                 `json:"Made,omitempty"`
	Point         *mirror.PointRequest `json:"Cut,omitempty"`
	Scrub         *mirror.ScrubRequest `json:"Scrub,omitempty"`
	Ranges        []block.Extent       `json:"Ranges,omitempty"`   // TaskVerify
	Offset        int64                `json:"Offset,omitempty"`   // TaskReplace
	Data          []byte               `json:"Data,omitempty"`     // TaskReplace
	Proposal      uint64               `json:"Proposal,omitempty"` // TaskDecided: the report with the proposal
	Result        *catalog.Result      `json:"Result,omitempty"`   // TaskDecided
	Failure       *WireError           `json:"Failure,omitempty"`  // TaskDecided, TaskClose
}

// TaskKind says what a task is.
type TaskKind string

// Most kinds of tasks stand for methods of mirror.Mirror.
const (
	TaskOpen           TaskKind = "open"
	TaskStartResync    TaskKind = "start-resync"
	TaskStopResync     TaskKind = "stop-resync"
	TaskRetire         TaskKind = "retire"
	TaskResize         TaskKind = "resize"
	TaskSetDurability  TaskKind = "set-durability"
	TaskPointStep      TaskKind = "cut"
	TaskSpaceReclaimed TaskKind = "make-room"
	TaskStartScrub     TaskKind = "start-scrub"
	TaskStopScrub      TaskKind = "stop-scrub"
	TaskScrubWhole     TaskKind = "scrub-whole"
	TaskVerify         TaskKind = "verify"
	TaskReplace        TaskKind = "replace-unreadable"
	TaskStartFlatten   TaskKind = "start-flatten"
	TaskStopFlatten    TaskKind = "stop-flatten"
	TaskDrain          TaskKind = "drain"
	TaskClose          TaskKind = "close"
	TaskDecided        TaskKind = "decided" // the outcome of a proposal
)

// Report is one message of a server about a mirror: an event, or a request to the leader.
type Report struct {
	Service Service    `json:"Service"`
	Kind    ReportKind `json:"Kind"`

	Geometry *block.Geometry       `json:"Geometry,omitempty"` // ReportOpened
	Task     uint64                `json:"Task,omitempty"`     // ReportDone: the number of the task
	Notice   *mirror.Notice        `json:"Notice,omitempty"`   // ReportNotice; its errors are in Failure
	Node     ids.Node              `json:"Node,omitzero"`      // ReportResynced, ReportRequestsSpace
	Resync   *mirror.ResyncStatus  `json:"Resync,omitempty"`   // ReportResynced
	Flatten  *mirror.FlattenStatus `json:"Flatten,omitempty"`  // ReportFlattened
	Point    *mirror.PointReport   `json:"Cut,omitempty"`      // ReportPointStep; its error is in Failure
	Proposal []byte                `json:"Proposal,omitempty"` // ReportProposed: the command, encoded by catalog.Encode
	Failure  *WireError            `json:"Failure,omitempty"`  // the error that is reported, if any
}

// ReportKind says what a report is about.
type ReportKind string

// Most kinds of reports stand for the callbacks in mirror.Config.
const (
	ReportOpened        ReportKind = "opened"
	ReportDone          ReportKind = "done" // the outcome of a task that starts a resync, scrub or flatten
	ReportDrained       ReportKind = "drained"
	ReportNotice        ReportKind = "notice"
	ReportResynced      ReportKind = "resynced"
	ReportFlattened     ReportKind = "flattened"
	ReportPointStep     ReportKind = "cut"
	ReportRequestsSpace ReportKind = "wants-room"
	ReportProposed      ReportKind = "proposed"
	ReportEnded         ReportKind = "ended" // the mirror is closed; this is its last report
)

// packed prepares a report for sending. Go errors cannot be sent as JSON, so the error is encoded in the field Failure.
// That is the error of the report's Notice or Point if it has one of these, and otherwise err.
func (r Report) packed(err error) Report {
	switch {
	case r.Notice != nil:
		n := *r.Notice
		err, n.Err = n.Err, nil
		if n.Scrub != nil {
			scrub := *n.Scrub
			err, scrub.Stopped = scrub.Stopped, nil
			n.Scrub = &scrub
		}
		r.Notice = &n
	case r.Point != nil:
		x := *r.Point
		err, x.Err = x.Err, nil
		r.Point = &x
	}
	r.Failure = packError(err)
	return r
}

// unpacked decodes a received report. It returns the error from Failure, and also puts that error back into the
// report's Notice or Point.
func (r Report) unpacked() (Report, error) {
	err := r.Failure.unpack()
	r.Failure = nil
	switch {
	case r.Notice != nil:
		n := *r.Notice
		if n.Scrub != nil {
			scrub := *n.Scrub
			scrub.Stopped, n.Scrub = err, &scrub
		} else {
			n.Err = err
		}
		r.Notice = &n
	case r.Point != nil:
		x := *r.Point
		x.Err, r.Point = err, &x
	}
	return r, err
}
