package api

import "context"

// Task is long-running work, which continues when the leader changes. A task that has ended leaves the list, and
// GET /v1/tasks/ID has its result.
type Task struct {
	ID     string `json:"id"`
	Kind   string `json:"kind"`   // such as "resync", "move" or "scrub"; GET /v1/task-kinds lists all
	Volume string `json:"volume"` // the volume's name
	Node   string `json:"node,omitempty"`
	From   string `json:"from,omitempty"` // for a move: the node whose replica is removed when the new one is in sync
	Pool   string `json:"pool,omitempty"` // for a move within the node: the path of the new pool
	// State is "running", "waiting" or "failed" and, once the task has ended, "done", "failed" or "cancelled". Only
	// "done" is a success. The field Why gives the reason.
	State string `json:"state"`
	Why   string `json:"why,omitempty"`
	Done  int64  `json:"done"` // how many bytes are done, of Total
	Total int64  `json:"total"`
	// Seconds is about how long the task still takes. It is negative if that is not known.
	Seconds float64 `json:"eta_seconds"`
	// Request is the Idempotency-Key of the call that began the task, if it was recorded.
	Request string `json:"request,omitempty"`

	// Title names the task for people, as in "backup of vm1 to offsite". This field and the following ones are set only
	// if the query has all=1, or if the task is read by its id.
	Title      string `json:"title,omitempty"`
	Repository string `json:"repository,omitempty"`
	Job        string `json:"job,omitempty"` // the id under /v1/backup-jobs, if the task is such a job
	// Retrying is for tasks that work on a backup repository. It says that the last attempt has failed, and that the
	// task waits for the next attempt.
	Retrying bool `json:"retrying,omitempty"`
	// Ended says that State is final. A failed task that has not ended is tried again.
	Ended bool `json:"ended,omitempty"`
	// Blocked says that the task cannot go on until somebody removes the obstacle in Why.
	Blocked     bool `json:"blocked,omitempty"`
	Cancellable bool `json:"cancellable,omitempty"` // DELETE /v1/tasks/ID can stop it
	// AfterCancel says for people what a cancel of the task leaves.
	AfterCancel string `json:"after_cancel,omitempty"`
	// Emptying is the outcome of the latest step of a removal or a replacement, if it is known.
	Emptying *Emptying `json:"emptying,omitempty"`
}

// The kinds of tasks.
const (
	TaskResync  = "resync"
	TaskMove    = "move" // moves a replica to another node or pool
	TaskScrub   = "scrub"
	TaskRestore = "restore" // rolls a volume back to a snapshot
	TaskFlatten = "flatten" // copies into a clone what it shares with its source
)

// These kinds of tasks appear only in the full list (AllTasks).
const (
	TaskSnapshotCopy  = "snapshot-copy" // gives an in-sync replica the snapshots that it has missed
	TaskBackup        = "backup"
	TaskBackupRestore = "backup-restore" // fills a new volume from a backup
	TaskBackupCheck   = "backup-check"
	TaskBackupDelete  = "backup-delete" // deletes backups, for an admin or by the rules of a schedule
	TaskBackupClean   = "backup-clean"  // removes the data that no backup needs
	TaskBackupLocks   = "backup-locks"  // extends the locks of the objects in a bucket
	TaskDrain         = "drain"         // empties a pool or a node
	TaskReplace       = "replace"       // empties a pool or a node, and then removes it
	TaskMaintenance   = "maintenance"
	TaskJoin          = "join"       // waits for a machine that has joined to start as a node
	TaskRekey         = "rekey"      // gives all nodes new keys
	TaskEncryption    = "encryption" // reconnects replication sessions after their encryption or keys change

	TaskDiskEncryption = "disk-encryption" // encrypts the disks, or changes their keys

	TaskSiteRestore = "site-restore" // restores a whole site from a repository

	TaskUpdate = "update" // updates the appliances, one after the other

	TaskStandbyCopy = "standby-copy" // copies volumes from the primary site
	TaskPromotion   = "promotion"    // makes this site the primary
)

// TaskKinds returns all kinds of tasks that this version knows.
func TaskKinds() []string {
	return []string{TaskResync, TaskMove, TaskScrub, TaskRestore, TaskFlatten, TaskSnapshotCopy, TaskBackup,
		TaskBackupRestore, TaskBackupCheck, TaskBackupDelete, TaskBackupClean, TaskBackupLocks, TaskDrain, TaskReplace,
		TaskMaintenance, TaskRekey, TaskEncryption, TaskDiskEncryption, TaskStandbyCopy, TaskPromotion, TaskUpdate,
		TaskSiteRestore, TaskJoin}
}

// The states of tasks.
const (
	TaskRunning   = "running"
	TaskWaiting   = "waiting"
	TaskFailed    = "failed"
	TaskDone      = "done"
	TaskCancelled = "cancelled"
)

// tasksQuery is the query of GET /v1/tasks.
type tasksQuery struct {
	Page
	All bool `query:"all"` // list all kinds of work, and what the leader intends to do; not for plugins
}

var GetTasksEndpoint = adapt(row{
	pattern: "GET /v1/tasks", at: leader, may: reader, names: "?prefix",
	does: "lists long work that is under way, by volume",
}, tasksOf)

// taskLister lists the basic tasks of volumes or, if `all` is set, the tasks of all subsystems.
type taskLister func(ctx context.Context, all bool) ([]Task, error)

// tasksOf answers GET /v1/tasks.
func tasksOf(ctx context.Context, in Input[tasksQuery, None], list taskLister) ([]Task, error) {
	if who := CallerOf(ctx); in.Query.All && who.Role == pluginRole {
		return nil, Errorf(ErrRole, "without all=1 the call lists the tasks of the plugin's volumes",
			"%s may not do this: plugins may not see the tasks of repositories and nodes", who.Name)
	}

	tasks, err := list(ctx, in.Query.All)
	if err != nil {
		return nil, err
	}

	volume := func(t Task) string { return t.Volume }
	id := func(t Task) string { return t.ID }

	return PageOf(in.Query.Page, tasks, volume, id), nil
}

// TaskQuery is the query of GET /v1/tasks/{id}.
type TaskQuery struct {
	Wait uint64 `query:"wait"` // answer when the task has ended, or after so many seconds; 60 is the most
}

// The handlers of these two calls show a plugin only the tasks of its own volumes.

// GetTaskEndpoint returns a task that is under way, or the result of one that has ended.
var GetTaskEndpoint = declare[TaskQuery, None, Task](row{
	pattern: "GET /v1/tasks/{id}", at: leader, may: reader, names: "*",
	does:   "shows how far a task is, or how it has ended",
	client: "Task",
})

var CancelTaskEndpoint = act(row{
	pattern: "DELETE /v1/tasks/{id}", at: leader, may: operator, names: "*",
	does:   "cancels a task by the call that stops such work, with the role and the harms of that call",
	client: "CancelTask",
	audit:  []string{"cancelled the {id}"},
})

var GetTaskKindsEndpoint = get[[]string](row{
	pattern: "GET /v1/task-kinds", at: leader, may: reader, names: "-",
	does:   "lists the kinds of tasks that the leader's release knows",
	client: "TaskKinds",
})

// Tasks lists long-running work that is under way, sorted by volume.
func (c *Client) Tasks(ctx context.Context) ([]Task, error) { return ask(ctx, c, GetTasksEndpoint) }

// AllTasks lists all long-running work, also backups, replacements and maintenance.
func (c *Client) AllTasks(ctx context.Context) ([]Task, error) {
	return ask(ctx, c, with(GetTasksEndpoint, tasksQuery{All: true}))
}

// OnTask sets a function that is called with the id of each task that a call of this client begins. It must be called
// before the client is used.
func (c *Client) OnTask(f func(id string)) { c.onTask = f }
