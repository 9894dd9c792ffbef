package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/transfer"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// This file has the one loop in which commands wait for long work.

const (
	// silenceLimit is how long a command waits while its questions fail. A machine can reboot in that time.
	silenceLimit = 30 * time.Minute
	// stallLimit is how long a task may keep failing without any progress, before the command gives up.
	stallLimit = 3 * time.Minute
	// obstacleClearDelay is how long a task must not have failed to count as going on. It is retried in that time.
	obstacleClearDelay = time.Minute
)

// watch says what a command waits for.
type watch struct {
	// look returns the leader's task, or describes as a task the phase of some work for which a command waits.
	look func(*api.Client) (api.Task, error)
	ctx  context.Context // nil: that of the command
}

// task returns the id of the task that the command has last begun. It is empty if the leader has named none.
func (e *env) task() string {
	if len(e.tasks) == 0 {
		return ""
	}

	return e.tasks[len(e.tasks)-1]
}

// awaitTask waits for the task with an id.
func (e *env) awaitTask(id string) (api.Task, error) {
	return e.await(watch{look: e.lookAtTask(id)})
}

func (e *env) lookAtTask(id string) func(*api.Client) (api.Task, error) {
	return func(c *api.Client) (api.Task, error) {
		t, err := c.Task(e.ctx, id, api.TaskQuery{})
		id = cmp.Or(t.ID, id) // A task may get its lasting id only now.

		return t, err
	}
}

// waitingFor returns a task that waits for something, or is done if that is empty.
func waitingFor(what string) api.Task {
	if what == "" {
		return api.Task{Ended: true, State: api.TaskDone}
	}

	return api.Task{State: api.TaskWaiting, Why: what}
}

// await waits across failovers and restarts, and shows the progress. It returns the work as it has last seen it. The
// error is nil only if the work is done, and is errStopped if the context has ended.
func (e *env) await(w watch) (t api.Task, _ error) {
	c, err := e.client()
	if err != nil {
		return t, err
	}
	defer c.Close()

	bar := e.newProgressBar()
	defer bar.clear()

	e.hasWaited = true
	ctx, answered, stall := cmp.Or(w.ctx, e.ctx), time.Now(), stall{}
	pace := waiter{first: 40 * time.Millisecond, pause: 500 * time.Millisecond, quiet: time.Second,
		gap: 3 * time.Second, report: func(line string) {
			bar.clear()
			e.printProgress(line)
		}}

	err = pace.until(ctx, func() (bool, string, error) {
		now, err := w.look(c)
		switch {
		case err == nil:
			t, answered = now, time.Now()
		case ctx.Err() != nil:
			return false, "", errStopped
		case isRefusal(err), time.Since(answered) > silenceLimit,
			errors.Is(err, api.ErrToken) && time.Since(answered) > stallLimit:
			return false, "", err
		default:
			t.Why = escapeControls(err.Error())
		}

		if t.Total > 0 && !t.Ended {
			bar.update(transfer.Phase(t.Title), min(t.Done, t.Total), t.Total)
		}

		return t.Ended, progressLine(t), failureOf(t, stall.isLong(t, time.Now()))
	})
	if errors.Is(err, errStopped) {
		err = fmt.Errorf("%w, and the %s goes on: %s", err, titleOf(t), cmp.Or(t.Why, "pmsapp task list shows it"))
	}

	return t, err
}

func titleOf(t api.Task) string { return cmp.Or(t.Title, "work") }

func progressLine(t api.Task) string {
	if t.Why == "" {
		return ""
	}

	return humanize.Capital(cmp.Or(t.Title, "waiting")) + ": " + t.Why + "."
}

// errHeldUp is returned when a command gives up waiting for a task that has not ended.
var errHeldUp = errors.New("is not finished")

// failureOf returns nil if a task is done, or is worth waiting for.
func failureOf(t api.Task, isStalled bool) error {
	switch {
	case t.State == api.TaskCancelled:
		return errors.New(strings.TrimSuffix("the "+titleOf(t)+" was cancelled: "+t.Why, ": "))
	case t.Ended && t.State != api.TaskDone:
		return fmt.Errorf("the %s has failed: %s", titleOf(t), t.Why)
	case !t.Ended && (t.Blocked || isStalled):
		return fmt.Errorf("the %s %w: %s. The cluster goes on with it when that is fixed", titleOf(t), errHeldUp, t.Why)
	}

	return nil
}

// stall notices a task that keeps failing without progress.
type stall struct {
	since, failed time.Time // its first and its latest failure
	done          int64
}

func (s *stall) isLong(t api.Task, now time.Time) bool {
	if t.Done > s.done || now.Sub(s.failed) >= obstacleClearDelay {
		s.since = now
	}
	if t.State == api.TaskFailed || t.Retrying {
		s.failed = now
	}
	s.done = max(s.done, t.Done)

	return now.Sub(s.since) >= stallLimit
}
