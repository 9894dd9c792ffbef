package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type clusterWaitCmd struct {
	For time.Duration `help:"How long to wait at most." default:"10m" placeholder:"10m"`
}

func (cmd clusterWaitCmd) Run(e *env) error {
	ctx, cancel := context.WithTimeout(e.ctx, cmd.For)
	defer cancel()

	var answer waitAnswer
	t, err := e.await(watch{ctx: ctx, look: func(c *api.Client) (api.Task, error) {
		waitsFor, err := answer.poll(ctx, c)
		if err != nil && ctx.Err() == nil { // Even a refusal may pass, as while a node joins again.
			return waitingFor(err.Error()), nil
		}

		return waitingFor(waitsFor), err
	}})

	switch lack := cmp.Or(t.Why, "no node has answered yet"); {
	case err == nil:
		return e.show(answer, func(w io.Writer) { fmt.Fprintln(w, strings.Join(answer.text, "\n")) })
	case e.ctx.Err() != nil: // the user, or timeout(1), has interrupted the command
		return ifStopped(err, fmt.Errorf("interrupted: %s", lack))
	default:
		return ifStopped(err, fmt.Errorf("after %v: %s", cmd.For, lack))
	}
}

// waitAnswer is what `cluster wait` prints with --json.
type waitAnswer struct {
	Done     bool           `json:"done"`
	Cautions []api.Obstacle `json:"cautions,omitempty"` // non-blocking risks of restarting a node

	text []string // what it prints otherwise
}

// poll queries the cluster once, and returns what `cluster wait` still has to wait for. If that is empty, the wait is
// over, and the answer is complete.
func (a *waitAnswer) poll(ctx context.Context, c *api.Client) (waitsFor string, err error) {
	s, err := c.Status(ctx, false)
	if err != nil || s.Leader == "" {
		return "there is no leader", err
	}

	// The order of the calls follows the work: a machine first joins and is then a node, and a copy is first intended
	// and then not in sync. So work that advances between two calls is seen by one of them.
	tasks, err := c.AllTasks(ctx)
	if err != nil {
		return "", err
	}

	r, err := readiness(ctx, c, s, api.WhatIf{Command: api.IfRestart})
	if err != nil {
		return "", err
	}

	awaited, notes := placementWork(tasks)
	*a = waitAnswer{true, r.Cautions, slices.Concat([]string{"All nodes are online, and every replica is in sync."},
		notes, withoutCopies(s), restartStops(r))}

	return cmp.Or(refusal(r), awaited), nil
}

// placementWork describes a task that is going to add a node, or to make or move replicas. It returns a note for
// each that is held up.
func placementWork(tasks []api.Task) (awaited string, notes []string) {
	kinds := []string{api.TaskJoin, api.TaskResync, api.TaskMove, api.TaskDrain, api.TaskReplace}

	for _, t := range tasks {
		switch {
		case !slices.Contains(kinds, t.Kind):
		case t.Blocked || (t.Kind == api.TaskMove && t.State == api.TaskFailed):
			notes = append(notes, "But the "+t.Title+" is held up: "+t.Why+".")
		case awaited == "":
			awaited = strings.TrimSuffix("the "+t.Title+" has not ended: "+t.Why, ": ")
		}
	}

	return awaited, notes
}

// withoutCopies returns a sentence for each volume that has fewer replicas than configured.
func withoutCopies(s api.Status) (text []string) {
	for _, v := range s.Volumes {
		if missing := v.Missing(); missing > 0 {
			text = append(text, fmt.Sprintf("%s has %d of %d copies, and no other is being made: pmsapp status shows "+
				"what to do.", v.Name, v.Wanted-missing, v.Wanted))
		}
	}
	return text
}
