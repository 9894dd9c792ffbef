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

func (clusterWaitCmd) examples() []example {
	return []example{{"Know when you may restart the next node:", "pmsapp cluster wait"}}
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

	// The order of the calls follows the work: a machine becomes a node, and a copy is first intended and then not in
	// sync. So work that advances between two calls is seen by one of them.
	joined := joinedMachines(ctx, c, s)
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
		notes, notStarted(joined), withoutCopies(s), restartStops(r))}

	return cmp.Or(refusal(r), describeStarting(joined, time.Now()), awaited, unlistedRebuild(s, tasks)), nil
}

// unlistedRebuild describes a rebuild that has a place, but no task. A leader with the previous release does not list
// what it intends.
func unlistedRebuild(s api.Status, tasks []api.Task) string {
	for _, v := range s.Volumes {
		isListed := func(t api.Task) bool { return t.Volume == v.Name && t.Kind == api.TaskResync }
		if v.Missing() > 0 && len(s.NodesWithRoom(v)) > 0 && !slices.ContainsFunc(tasks, isListed) {
			return fmt.Sprintf("%s is to have %d copies, and the next one is made soon, or by pmsapp volume replica "+
				"add", v.Name, v.Wanted)
		}
	}

	return ""
}

// placementWork describes a task that is going to make or move replicas. It returns a note for each that is held up.
func placementWork(tasks []api.Task) (awaited string, notes []string) {
	for _, t := range tasks {
		switch {
		case !slices.Contains([]string{api.TaskResync, api.TaskMove, api.TaskDrain, api.TaskReplace}, t.Kind):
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

// joinStartTimeout is how long `cluster wait` waits for a machine that has joined to start its node. The wait is
// limited, because the admin may have abandoned the machine.
const joinStartTimeout = 2 * time.Minute

// joinedMachines returns the machines that have joined, but have not started as nodes yet. Only admins may list join
// tokens, so for other roles the result is empty.
func joinedMachines(ctx context.Context, c *api.Client, s api.Status) []api.TokenUse {
	tokens, err := c.JoinTokens(ctx)
	if err != nil {
		return nil
	}
	return withoutNode(tokens, s.Nodes)
}

// withoutNode returns the machines that have used a join token, but have not become nodes. It omits machines that were
// removed from the cluster, or that have since got a newer identity.
func withoutNode(tokens []api.JoinToken, nodes []api.Node) (all []api.TokenUse) {
	for _, t := range tokens {
		u := t.Used
		if u == nil || u.Node != "" || u.Removed || u.Name == "" ||
			slices.ContainsFunc(nodes, func(n api.Node) bool { return n.Name == u.Name }) {
			continue
		}
		all = append(all, *u)
	}
	return all
}

// describeStarting names a machine that joined the cluster less than joinStartTimeout ago, and has not started its node
// yet. It returns "" if there is no such machine.
func describeStarting(joined []api.TokenUse, now time.Time) string {
	for _, u := range joined {
		if now.Sub(u.Time).Abs() < joinStartTimeout { // the clocks of machines may differ
			return fmt.Sprintf("%s has joined, and has not started as a node yet", u.Name)
		}
	}
	return ""
}

// notStarted returns a note for each machine that has joined the cluster, but has not started its node. `cluster wait`
// prints the notes after it has given up waiting for these machines.
func notStarted(joined []api.TokenUse) (text []string) {
	for _, u := range joined {
		text = append(text, fmt.Sprintf("%s has joined, but has not started as a node: start pmsapp there if it is "+
			"to be one.", u.Name))
	}
	return text
}
