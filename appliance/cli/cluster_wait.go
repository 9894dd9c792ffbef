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
	lack, wait, pace := "", clusterWait{}, waiter{pause: time.Second}
	err := pace.until(ctx, func() (bool, string, error) {
		c, err := e.client() // a new client each time, because a node that restarts gets a new token
		if err != nil {
			return false, "", err
		}
		defer c.Close()
		waitsFor, text, err := wait.poll(ctx, c)
		switch {
		case err == nil && waitsFor == "":
			return true, "", e.show(waitAnswer{true, wait.cautions}, func(w io.Writer) {
				fmt.Fprintln(w, strings.Join(text, "\n"))
			})
		case err == nil:
			lack = waitsFor
		case ctx.Err() == nil:
			lack = err.Error()
		}
		return false, "", nil
	})
	if e.ctx.Err() != nil { // the user, or timeout(1), has interrupted the command
		return ifStopped(err, fmt.Errorf("interrupted: %s", cmp.Or(lack, "no node has answered yet")))
	}
	return ifStopped(err, fmt.Errorf("after %v: %s", cmd.For, lack))
}

// waitAnswer is what `cluster wait` prints with --json.
type waitAnswer struct {
	Done     bool           `json:"done"`
	Cautions []api.Obstacle `json:"cautions,omitempty"` // non-blocking risks of restarting a node
}

// clusterWait is the state of `cluster wait` between polls. It tracks the rebuilds and moves that the leader is
// expected to start.
type clusterWait struct {
	copies pendingReplicas
	moves  pendingMoves
	drain  pendingDrain

	cautions []api.Obstacle // from the last poll
}

// poll queries the cluster once, and returns what `cluster wait` still has to wait for. If waitsFor is empty, the wait
// is over, and the result text contains the command's final output.
func (w *clusterWait) poll(ctx context.Context, c *api.Client) (waitsFor string, text []string, err error) {
	// Fetch the status before the readiness. A rebuild that starts between the two calls is then seen by one of them:
	// as a missing replica in the status, or as an out-of-sync replica in the readiness.
	s, err := c.Status(ctx, false)
	if err != nil {
		return "", nil, err
	}
	r, err := readiness(ctx, c, s, api.WhatIf{Command: api.IfRestart})
	if err != nil {
		return "", nil, err
	}
	w.cautions = r.Cautions
	var joined []api.TokenUse
	if r.Ready {
		joined = joinedMachines(ctx, c, s)
	}
	now := time.Now()
	waitsFor = cmp.Or(refusal(r), w.moves.awaited(s, now), describeStarting(joined, now), w.copies.awaited(s, now),
		w.drain.awaited(s, r.Ready, now))
	text = []string{"All nodes are online, and every replica is in sync."}
	return waitsFor, slices.Concat(text, unfinishedDrain(s), notStarted(joined), withoutCopies(s), restartStops(r)), nil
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
