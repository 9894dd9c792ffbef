// Package task defines the common type in which each subsystem describes its long-running work, so that one list can
// show all of it (docs/adr/one-list-of-tasks.md). A Source derives its tasks again for each request, and an
// Outcome tells how one has ended.
package task

import (
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// Source returns the tasks of one subject. It derives them from st and from what this node has in memory, and waits
// for no other node and no disk. It is called on the leader, and must be safe for concurrent use.
type Source func(st *catalog.State) []Task

// Kind is the type of a long-running task, such as api.TaskResync. Package api lists them.
type Kind string

// Task is a long-running operation. api.Task describes the fields.
type Task struct {
	ID    string // its key (see Key): unique among the tasks of all sources, and the same under every leader
	Kind  Kind
	Title string // names the task for people, without an article: "scrub of vm1"
	State State
	Why   string
	Progress

	Volume, Node, From, Pool, Repository string // names of what it is about, as far as they apply
	Job, Request                         string
	Retrying, Ended, Blocked             bool
	Emptying                             *api.Emptying

	Intended bool      // the leader has not begun it yet
	Stop     *api.Call // the call that cancels it; nil: there is none
}

// State tells whether a task is running, is waiting, or has failed.
type State string

// The states of tasks.
const (
	Running State = api.TaskRunning
	Waiting State = api.TaskWaiting
	Failed  State = api.TaskFailed
)

// Progress is how far a piece of work is. The zero value says that this is not known.
type Progress struct {
	Done, Total int64   // bytes; Total is 0 while it is not known
	Seconds     float64 // the estimated remaining time; unknown if it is negative, or if Total is 0
}

// Estimate returns the progress of a task, and extrapolates its remaining time from its average speed. That speed is
// the parameter recent (bytes) divided by the parameter took.
func Estimate(done, total, recent int64, took time.Duration) Progress {
	if recent <= 0 {
		return Progress{Done: done, Total: total, Seconds: -1}
	}
	return Progress{Done: done, Total: total, Seconds: took.Seconds() * float64(total-done) / float64(recent)}
}

// OfScan returns the progress of work that goes through a volume and skips its holes. It has handled some bytes of data
// so far, and the rest of the volume may all be data.
func OfScan(handled, rest int64) Progress {
	return Progress{Done: handled, Total: handled + rest, Seconds: -1}
}

// Within returns a progress whose Total is the volume's data instead of its size. The figure for the data is up to a
// minute old, so the new Total stays a little above Done, and a figure below half of Done is ignored.
func (p Progress) Within(data int64) Progress {
	total := max(data, p.Done+p.Done/20+1)
	if data == 0 || p.Done > 2*data || total >= p.Total {
		return p
	}

	if p.Seconds > 0 {
		p.Seconds *= float64(total-p.Done) / float64(p.Total-p.Done)
	}
	p.Total = total

	return p
}

// ToAPI returns the task as the API has it.
func (t Task) ToAPI() api.Task {
	if t.Total == 0 && t.Seconds == 0 {
		t.Seconds = -1
	}
	return api.Task{ID: t.ID, Kind: string(t.Kind), Title: t.Title, State: string(t.State), Why: t.Why, Done: t.Done,
		Total: t.Total, Seconds: t.Seconds, Volume: t.Volume, Node: t.Node, From: t.From, Pool: t.Pool,
		Repository: t.Repository, Job: t.Job, Request: t.Request, Retrying: t.Retrying, Ended: t.Ended,
		Blocked: t.Blocked, Cancellable: t.Stop != nil, AfterCancel: t.afterCancel(), Emptying: t.Emptying}
}
