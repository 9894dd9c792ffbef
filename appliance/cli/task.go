package cli

import (
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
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
		all, err := c.AllTasks(e.ctx)
		if err != nil {
			return err
		}
		return e.show(all, func(w io.Writer) { showTasks(w, all) })
	})
}

func showTasks(w io.Writer, all []api.Task) {
	if len(all) == 0 {
		fmt.Fprintln(w, "No task runs or waits.")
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
		row(w, t.Title, state, done, left, t.Why)
	}
}
