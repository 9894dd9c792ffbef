package api

import "context"

// Task is long work that goes on when the leader changes. A task that has ended is removed from the list. Its result
// is shown by the volume, or in the event log.
type Task struct {
	ID     string `json:"id"`     // stays the same as long as the task lasts
	Kind   string `json:"kind"`   // one of the constants below
	Volume string `json:"volume"` // the volume's name
	Node   string `json:"node,omitempty"`
	From   string `json:"from,omitempty"` // for a move: the node whose replica is removed when the new one is in sync
	Pool   string `json:"pool,omitempty"` // for a move within the node: the path of the new pool
	State  string `json:"state"`          // "running", "waiting" or "failed"; Why gives the reason
	Why    string `json:"why,omitempty"`
	Done   int64  `json:"done"` // how many bytes are done, of Total
	Total  int64  `json:"total"`
	// Seconds is about how long the task still takes. It is negative if that is not known.
	Seconds float64 `json:"eta_seconds"`
	// Request is the Idempotency-Key of the call that began the task, if it was recorded.
	Request string `json:"request,omitempty"`
}

// The kinds of tasks.
const (
	TaskResync  = "resync"
	TaskMove    = "move" // moves a replica to another node or pool
	TaskScrub   = "scrub"
	TaskRestore = "restore" // puts a volume back to the content of a snapshot
	TaskFlatten = "flatten" // copies into a clone what it shares with its source
)

// TasksBackend lists the tasks that are under way.
type TasksBackend interface {
	Tasks(ctx context.Context) ([]Task, error)
}

var getTasks = getList(row{"GET /v1/tasks", leader, reader, "?prefix", "lists long work that is under way, by volume"},
	Backend.Tasks, func(t Task) string { return t.Volume }, func(t Task) string { return t.ID })

// Tasks lists long work that is under way, by volume.
func (c *Client) Tasks(ctx context.Context) ([]Task, error) { return getTasks.ask(ctx, c) }
