package delegation

import (
	"cmp"
	"fmt"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// Served is what a ServerCore knows of one service: one period in which this node serves a volume. The exported fields
// never change.
type Served struct {
	Service       Service       `json:"Service"`
	Params        mirror.Params `json:"Params"`
	WaitsForSpace bool          `json:"MakesRoom"` // whether writes may wait for space in a full pool

	r          *reporter
	stage      servedStage
	cause      error     // why the core has ended it; nil if it has not
	next       *Served   // the service of the same volume that waits until this one is withdrawn, or nil
	earlyTasks []RunTask // the tasks that have come while it was queued
	committed  uint64    // the highest Raft index of its committed proposals
	isolation  isolationState
}

type servedStage uint8

const (
	queued    servedStage = iota // hosts are still offered the former service of the volume
	opening                      // BeginService was emitted
	serving                      // the mirror is open
	withdrawn                    // hosts know that the service has ended
)

// dispatch passes the task with the number n to the service that it is for.
func (s *ServerCore) dispatch(r *reporter, n uint64, t Task) {
	v := s.services[t.Service.Volume]
	switch {
	case t.Kind == TaskOpen:
		s.acceptService(r, t)
	case v == nil || v.Service != t.Service: // it has ended, and its last report says so
	case t.Kind == TaskDecided:
		s.decided(v, t)
	default:
		do := RunTask{Served: v, Number: n, Task: t}
		if t.Kind == TaskClose {
			do.Cause = cmp.Or(t.Failure.unpack(), mirror.ErrClosed)
		}
		if v.stage == queued {
			v.earlyTasks = append(v.earlyTasks, do)
		} else {
			s.emit(do)
		}
	}
}

// acceptService creates the service that a TaskOpen asks for, unless the task is obsolete. If this node has an older
// service of the same volume, the new one begins only when the old one is no longer offered to hosts.
func (s *ServerCore) acceptService(r *reporter, t Task) {
	id := t.Service
	var err error
	switch {
	case s.closed:
		err = errServerClosed
	case id.Epoch < s.minEpoch:
		err = peer.ErrEpoch
	case !s.newest[id.Volume].before(id):
		err = peer.ErrGeneration
	case t.Params == nil || t.Params.Volume.ID != id.Volume || t.Params.Self != s.self:
		err = mirror.ErrParams
	}
	if err != nil {
		r.add(Report{Service: id, Kind: ReportEnded}.packed(err))
		return
	}
	v := &Served{Service: id, Params: *t.Params, WaitsForSpace: t.WaitsForSpace, r: r}
	former := s.services[id.Volume]
	s.newest[id.Volume], s.services[id.Volume] = id, v
	s.begun++
	r.open++
	if former == nil || former.stage == withdrawn {
		s.beginService(v)
		return
	}
	former.next = v
	s.endService(former, errReplaced)
}

// beginService asks the shell to open the mirror of a service, unless the service has ended while it was queued.
func (s *ServerCore) beginService(v *Served) {
	if v.cause != nil {
		s.Withdrawn(v)
		s.Closed(v, v.cause)
		return
	}
	v.stage = opening
	s.emit(BeginService{v})
	for _, do := range v.earlyTasks {
		s.emit(do)
	}
	v.earlyTasks = nil
}

// endService asks the shell to end a service.
func (s *ServerCore) endService(v *Served, cause error) {
	if v.cause != nil || v.stage == withdrawn {
		return
	}
	if v.cause = cause; v.stage != queued {
		s.emit(EndService{v, cause})
	}
}

// Opened says that the mirror of a service is open, and that hosts were told.
func (s *ServerCore) Opened(v *Served, g block.Geometry) {
	v.stage = serving
	s.Report(v, Report{Kind: ReportOpened, Geometry: &g}, nil)
}

// Withdrawn says that hosts are not offered the mirror of a service any more, or never were.
func (s *ServerCore) Withdrawn(v *Served) {
	next := v.next
	if v.stage, v.next = withdrawn, nil; next != nil {
		s.beginService(next)
	}
}

// Closed says that the mirror of a service is closed and all its work has stopped. The core forgets the service, and
// sends the leader a ReportEnded.
func (s *ServerCore) Closed(v *Served, cause error) {
	if s.services[v.Service.Volume] == v {
		delete(s.services, v.Service.Volume)
	}
	s.begun--
	v.r.open--
	s.Report(v, Report{Kind: ReportEnded}, cause)
}

// Report sends the leader a report of a service, with the error that belongs to it. A Notice or a Point carries its own
// error. The number of queued notices is limited, because they pile up while there is no leader.
func (s *ServerCore) Report(v *Served, r Report, err error) {
	if r.Kind != ReportNotice || len(v.r.out.items) < maxReports {
		r.Service = v.Service
		v.r.add(r.packed(err))
	}
}

// Propose asks the leader to propose a command, after all earlier ones of the service. A ProposalOutcome with the
// number follows, unless the leader is out of reach or has ended the service. So the caller has to limit its wait.
func (s *ServerCore) Propose(v *Served, b catalog.Body) (number uint64, err error) {
	command, err := catalog.Encode(catalog.Command{Body: b})
	switch {
	case err != nil:
		return 0, fmt.Errorf("%w: %w", catalog.ErrRejected, err)
	case len(v.r.out.items) >= maxReports:
		return 0, fmt.Errorf("%w: the leader is not in reach", catalog.ErrUnknown)
	}
	return v.r.add(Report{Service: v.Service, Kind: ReportProposed, Proposal: command}), nil
}

// decided handles a TaskDecided, in which the leader returns the outcome of a catalog proposal. It notes the Raft index
// of a committed proposal, and passes the outcome on to the proposer.
func (s *ServerCore) decided(v *Served, t Task) {
	e := ProposalOutcome{Served: v, Number: t.Proposal, Err: t.Failure.unpack()}
	if t.Result != nil {
		e.Result = *t.Result
	}
	if e.Err == nil {
		v.committed = max(v.committed, e.Result.Index)
	}
	if v.stage != queued {
		s.emit(e)
	}
}
