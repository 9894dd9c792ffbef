package catalog

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// MaxTaskRecords bounds the records of the tasks that calls have begun, and separately those of all other tasks. So a
// node's thousands of resyncs evict no result for which an admin waits.
const MaxTaskRecords = 512

// These are the results of a task.
const (
	TaskDone      = "done"
	TaskFailed    = "failed"
	TaskCancelled = "cancelled"
)

// TaskLog has the results of tasks (docs/adr/one-list-of-tasks.md). Nothing in it is changed in place.
type TaskLog struct {
	Last    uint64       `json:"Last"`              // the number in the newest id
	Records []TaskRecord `json:"Records,omitempty"` // in the order of their latest change
}

// TaskRecord is the place for the result of one task. It is open until it has one. No work depends on it.
type TaskRecord struct {
	ID string `json:"ID,omitempty"` // Apply sets it, and Began
	// Key is the id that the task's source derives. Later work may have the same, but at most one record is open.
	Key    string    `json:"Key"`
	Kind   string    `json:"Kind"`
	Title  string    `json:"Title"`
	Volume string    `json:"Volume,omitempty"` // the name
	Began  time.Time `json:"Began,omitzero"`

	// Request and Call are the Idempotency-Key and the text of the call that has begun the task, if one has.
	Request string `json:"Request,omitempty"`
	Call    string `json:"Call,omitempty"`
	// Audit is logged when the task ends, and Event when it is done.
	Audit *AuditSubmission `json:"Audit,omitempty"`
	Event *Event           `json:"Event,omitempty"`

	State   string `json:"State,omitempty"` // State, Why and Details are those of its EndTask
	Why     string `json:"Why,omitempty"`
	Details string `json:"Details,omitempty"`
}

// IsOpen tells whether the record has no result yet.
func (r TaskRecord) IsOpen() bool { return r.State == "" }

// Newest returns the newest record that has this id or this key.
func (l TaskLog) Newest(name string) (TaskRecord, bool) {
	for _, r := range slices.Backward(l.Records) {
		if r.ID == name || r.Key == name {
			return r, true
		}
	}

	return TaskRecord{}, false
}

// OfRequest returns the records of the tasks that the call with this Idempotency-Key has begun.
func (l TaskLog) OfRequest(request string) []TaskRecord {
	return without(l.Records, func(r TaskRecord) bool { return request == "" || r.Request != request })
}

// Room returns how many more records can be opened, for the tasks of calls or else for the others.
func (l TaskLog) Room(isOfCall bool) int {
	return MaxTaskRecords - len(without(l.Records, func(r TaskRecord) bool {
		return !r.IsOpen() || (r.Request != "") != isOfCall
	}))
}

// TrackTasks opens a record for each task that has no open one, as far as there is room. A call also takes over an open
// record that belongs to no call, and which keeps its id.
type TrackTasks struct {
	Records []TaskRecord `json:"Records"`
}

func (b TrackTasks) apply(s *State, c Command) (Result, error) {
	if len(b.Records) > MaxTaskRecords {
		return Result{}, invalid("one command cannot track %d tasks", len(b.Records))
	}

	for _, r := range b.Records {
		if r.Key == "" || !r.IsOpen() || max(len(r.Key), len(r.Kind), len(r.Volume), len(r.Request)) > MaxText {
			return Result{}, invalid("the task %.100q cannot be tracked", r.Key)
		}

		r.Title, r.Call = cutText(r.Title), cutText(r.Call)
		s.Tasks.open(r, c.Time)
	}

	return Result{}, nil
}

func (l *TaskLog) open(r TaskRecord, now time.Time) {
	isOfCall := r.Request != ""
	was, isKnown := l.Newest(r.Key)
	isOpen := isKnown && was.IsOpen()

	switch {
	case l.Room(isOfCall) <= 0, isOpen && (!isOfCall || was.Request != ""):
		return
	case isOpen:
		r.ID, r.Began = was.ID, was.Began
	default:
		l.Last++
		r.ID, r.Began = fmt.Sprintf("%s-%d", r.Kind, l.Last), now
	}

	l.Records = append(without(l.Records, func(o TaskRecord) bool { return o.ID == r.ID }), r)

	peers := without(l.Records, func(o TaskRecord) bool { return (o.Request != "") != isOfCall })
	if len(peers) > MaxTaskRecords {
		oldest := peers[slices.IndexFunc(peers, func(o TaskRecord) bool { return !o.IsOpen() })]
		l.Records = without(l.Records, func(o TaskRecord) bool { return o.ID == oldest.ID })
	}
}

// EndTask gives an open record its result, and logs the end. The first result stays. The command is never refused, so
// that it can be in one Batch with the last step of the work.
type EndTask struct {
	Key     string `json:"Key"` // the key or the id of the record
	State   string `json:"State"`
	Why     string `json:"Why,omitempty"`
	Details string `json:"Details,omitempty"` // JSON, into which the state machine does not look
}

// AuditFailedChanges is the category of the changes that were refused, or have not reached their end.
const AuditFailedChanges = "failed-changes"

func (b EndTask) apply(s *State, c Command) (Result, error) {
	i := slices.IndexFunc(s.Tasks.Records, func(r TaskRecord) bool {
		return r.IsOpen() && (r.Key == b.Key || r.ID == b.Key)
	})
	if i < 0 || !slices.Contains([]string{TaskDone, TaskFailed, TaskCancelled}, b.State) {
		return Result{}, nil
	}

	r := s.Tasks.Records[i]
	r.State, r.Why = b.State, cutText(b.Why)
	if len(b.Details) <= maxArgs {
		r.Details = b.Details
	}

	s.logEndOf(r, c.Time)
	r.Audit, r.Event = nil, nil

	// The result of a long task would otherwise be the next one to be evicted.
	s.Tasks.Records = slices.Concat(s.Tasks.Records[:i], s.Tasks.Records[i+1:], []TaskRecord{r})

	return Result{}, nil
}

func (s *State) logEndOf(r TaskRecord, now time.Time) {
	if r.Audit != nil {
		entry, category := r.Audit.Entry, r.Audit.Category
		entry.Time = now.Unix()
		if r.State != TaskDone {
			entry.Result, category = r.State, AuditFailedChanges
		}

		s.Audit = s.Audit.clone()
		s.Audit.add(category, entry)
	}

	if r.Event != nil && r.State == TaskDone {
		e := *r.Event
		e.Time = now
		_ = s.addEvents([]Event{e}) // It refuses only too many events.
	}
}

func cutText(text string) string { return strings.ToValidUTF8(text[:min(len(text), MaxText)], "") }
