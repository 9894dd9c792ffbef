package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// taskCmds are the commands about long-running tasks.
type taskCmds struct {
	List   taskListCmd   `cmd:"" help:"List all long-running tasks, also those that wait: resyncs, moves, scrubs, backups, replacements and more."`
	Show   taskShowCmd   `cmd:"" help:"Show how far a task is, or how it has ended."`
	Wait   taskWaitCmd   `cmd:"" help:"Wait until a task has ended. The status is 0 only if it is done."`
	Cancel taskCancelCmd `cmd:"" help:"Stop a task, if its kind allows that."`
}

type taskListCmd struct{}

func (taskListCmd) Run(e *env, c *api.Client) error {
	all, err := c.AllTasks(e.ctx)
	if err != nil {
		return err
	}
	return e.show(all, func(w io.Writer) { showTasks(w, all) })
}

// taskArg names a task.
type taskArg struct {
	ID string `arg:"" help:"The id, from the command that began the task or from pmsapp task list."`
}

type taskShowCmd struct{ taskArg }

func (taskShowCmd) examples() []example {
	return []example{{line: "pmsapp task show scrub-17"}}
}

func (cmd taskShowCmd) Run(e *env, c *api.Client) error {
	t, err := c.Task(e.ctx, cmd.ID, api.TaskQuery{})
	if err != nil {
		return err
	}

	return e.show(t, func(w io.Writer) { showTasks(w, []api.Task{t}) })
}

type taskWaitCmd struct {
	taskArg
	For time.Duration `help:"How long to wait at most; by default there is no limit." placeholder:"1h"`
}

func (taskWaitCmd) examples() []example {
	return []example{{line: "pmsapp task wait replace-18"}}
}

// Help implements kong.HelpProvider.
func (taskWaitCmd) Help() string {
	return "The command also fails if the task cannot go on without you, or has kept failing for three minutes."
}

func (cmd taskWaitCmd) Run(e *env) error {
	look := e.lookAtTask(cmd.ID)
	err := e.call(func(c *api.Client) error { // A wrong address or token is not worth waiting for.
		_, err := look(c)
		return err
	})
	if err != nil && !errors.Is(err, api.ErrNoLeader) {
		return err
	}

	ctx, cancel := context.WithTimeout(e.ctx, cmp.Or(cmd.For, math.MaxInt64))
	defer cancel()

	t, err := e.await(watch{look, ctx})
	if err != nil {
		return err
	}

	return e.show(t, func(w io.Writer) {
		fmt.Fprintf(w, "The %s is done.\n", t.Title)
		if t.Emptying != nil {
			printDrain(w, t.Title, *t.Emptying)
		}
	})
}

type taskCancelCmd struct{ taskArg }

func (taskCancelCmd) examples() []example {
	return []example{{line: "pmsapp task cancel scrub-17"}}
}

func (cmd taskCancelCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error {
		t, _ := c.Task(e.ctx, cmd.ID, api.TaskQuery{}) // CancelTask says what is wrong.
		if err := c.CancelTask(e.ctx, cmd.ID); err != nil {
			return err
		}

		return e.done("%s", strings.TrimSpace("The task is cancelled. "+t.AfterCancel))
	})
}

func showTasks(w io.Writer, all []api.Task) {
	if len(all) == 0 {
		fmt.Fprintln(w, "No task runs or waits.")
		return
	}
	row(w, "ID", "TASK", "STATE", "DONE", "LEFT", "NOTE")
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
		row(w, t.ID, t.Title, state, done, left, t.Why)
	}
}
