package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// taskCmds are the commands about long-running tasks.
type taskCmds struct {
	List taskListCmd `cmd:"" help:"List all long-running tasks, also those that wait: resyncs, moves, scrubs, backups, replacements and more."`
}

type taskListCmd struct{}

func (taskListCmd) examples() []example {
	return []example{{"See all long-running tasks: resyncs, backups, replacements:", "pmsapp task list"}}
}

func (taskListCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error {
		all, missing, err := listTasks(e, c)
		if err != nil {
			return err
		}
		if len(missing) > 0 {
			fmt.Fprintf(e.Err, "Warning: a node has an older release, so tasks of these kinds may be missing: %s. "+
				"pmsapp status shows more.\n", humanize.Listed(missing, "and"))
		}
		return e.show(all, func(w io.Writer) { showTasks(w, all, len(missing) == 0) })
	})
}

// listTasks returns the tasks of the cluster, and the kinds of tasks that are missing from the list because the leader
// runs an older release.
func listTasks(e *env, c *api.Client) (all []api.Task, missing []string, err error) {
	if all, err = c.AllTasks(e.ctx); err != nil {
		return nil, nil, err
	}
	known, err := c.TaskKinds(e.ctx)
	if errors.Is(err, api.ErrNotFound) {
		all, known, err = withBackupJobs(e, c, all)
	}
	for _, k := range api.TaskKinds() {
		if !slices.Contains(known, k) {
			missing = append(missing, k)
		}
	}
	return all, missing, err
}

// withBackupJobs appends the backup jobs to the task list of an older leader, which reports them only in a separate
// list. The result known lists the kinds of tasks that the two lists cover together.
func withBackupJobs(e *env, c *api.Client, tasks []api.Task) (all []api.Task, known []string, err error) {
	jobs, err := c.BackupJobs(e.ctx)
	if err != nil && !errors.Is(err, api.ErrNotFound) { // A release that lacks the call makes no backups.
		return nil, nil, err
	}
	for _, j := range jobs {
		// Avoid duplicates. The leader may already have listed the job, if only the node that forwards our calls has an
		// older release.
		if !slices.ContainsFunc(tasks, func(t api.Task) bool { return t.Job == j.ID }) {
			tasks = append(tasks, task.OfJob(j).ToAPI())
		}
	}
	return tasks, []string{api.TaskResync, api.TaskMove, api.TaskScrub, api.TaskRestore, api.TaskFlatten,
		api.TaskBackup, api.TaskBackupRestore, api.TaskBackupClean}, nil
}

// showTasks prints the table of tasks. isComplete is false if the leader's release does not report all kinds of tasks.
func showTasks(w io.Writer, all []api.Task, isComplete bool) {
	switch {
	case len(all) == 0 && isComplete:
		fmt.Fprintln(w, "No task runs or waits.")
		return
	case len(all) == 0:
		fmt.Fprintln(w, "The leader lists no task.")
		return
	}
	row(w, "TASK", "STATE", "DONE", "LEFT", "NOTE")
	for _, t := range all {
		state, done, left := t.State, "", ""
		if t.Retrying {
			state = "retrying"
		}
		if t.Total > 0 {
			done = fmt.Sprintf("%s of %s (%d %%)", humanize.Size(t.Done), humanize.Size(t.Total),
				int(100*float64(t.Done)/float64(t.Total)))
		}
		if t.State == api.TaskRunning && t.Seconds > 0 {
			left = seconds(t.Seconds)
		}
		row(w, cmp.Or(t.Title, t.Kind+" of "+t.Volume), state, done, left, t.Why)
	}
}
