package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type clusterWaitCmd struct {
	For time.Duration `help:"How long at most." default:"10m" placeholder:"10m"`
}

func (cmd clusterWaitCmd) Run(e *env) error {
	ctx, cancel := context.WithTimeout(e.ctx, cmd.For)
	defer cancel()
	lack, copies, moves := "", comingCopies{}, comingMoves{}
	for {
		c, err := e.client() // a new client each time, because a node that restarts gets a new token
		if err != nil {
			return err
		}
		s, err := c.Status(ctx, false)
		var joined []api.TokenUse
		if err == nil && lacking(s) == "" {
			joined = joinedMachines(ctx, c, s)
		}
		c.Close()
		switch {
		case err == nil:
			now := time.Now()
			lack = cmp.Or(lacking(s), moves.awaited(s, now), starting(joined, now), copies.awaited(s, now))
			if lack == "" {
				text := []string{"All nodes are there, and every replica is in sync."}
				text = slices.Concat(text, notStarted(joined), withoutCopies(s), restartStops(s, ""))
				return e.done("%s", strings.Join(text, "\n"))
			}
		case ctx.Err() == nil:
			lack = err.Error()
		}
		select {
		case <-ctx.Done():
			if e.ctx.Err() != nil { // a person, or timeout(1), has ended the command before
				return fmt.Errorf("interrupted: %s", cmp.Or(lack, "no node has answered yet"))
			}
			return fmt.Errorf("after %v: %s", cmd.For, lack)
		case <-time.After(time.Second):
		}
	}
}

// joinStarts is for how long after a machine has joined the command waits for it to start as a node. Somebody may have
// given up the machine.
const joinStarts = 2 * time.Minute

// joinedMachines returns the machines that have joined, and are no nodes yet. Only admins may see them: for others
// there are none.
func joinedMachines(ctx context.Context, c *api.Client, s api.Status) []api.TokenUse {
	tokens, err := c.JoinTokens(ctx)
	if err != nil {
		return nil
	}
	coming := withoutNode(tokens, s.Nodes, nil)
	if len(coming) == 0 {
		return nil
	}
	keys, err := c.Keys(ctx)
	if err != nil {
		return nil
	}
	return withoutNode(tokens, s.Nodes, keys.Exposed)
}

// withoutNode returns who has used join tokens and is no node. Machines that were removed from the cluster are left
// out, and so are those that are nodes under the same name, with a newer identity.
func withoutNode(tokens []api.JoinToken, nodes []api.Node, removed []string) (all []api.TokenUse) {
	for _, t := range tokens {
		u := t.Used
		if u == nil || u.Node != "" || u.Name == "" || slices.Contains(removed, u.Name) ||
			slices.ContainsFunc(nodes, func(n api.Node) bool { return n.Name == u.Name }) {
			continue
		}
		all = append(all, *u)
	}
	return all
}

// starting says which machine has joined a short time ago, and is to start as a node. It is empty if there is none.
func starting(joined []api.TokenUse, now time.Time) string {
	for _, u := range joined {
		if now.Sub(u.Time).Abs() < joinStarts { // the clocks of machines may differ
			return fmt.Sprintf("%s has joined, and has not started as a node yet", u.Name)
		}
	}
	return ""
}

// notStarted names the machines that have joined, and for which the command does not wait any more.
func notStarted(joined []api.TokenUse) (text []string) {
	for _, u := range joined {
		text = append(text, fmt.Sprintf("%s has joined, but has not started as a node: start pmsapp there if it is "+
			"to be one.", u.Name))
	}
	return text
}

// restartStops says what stops while a node is restarted: everything, or the volumes whose only copy is there. A
// volume may have one copy by choice, or because no other node has room. If node is empty, it says so for every node.
func restartStops(s api.Status, node string) (text []string) {
	for _, d := range s.Safety.IfDies {
		switch {
		case node != "" && node != d.Node:
		case d.Everything:
			text = append(text, fmt.Sprintf("While %s is restarted everything stops.", d.Node))
		case len(d.Volumes) > 0:
			text = append(text, fmt.Sprintf("While %s is restarted hosts that use %s wait: no other node has a copy.",
				d.Node, and(d.Volumes)))
		}
	}
	for _, why := range lostAddress(s) {
		if node == "" || node == s.Leader {
			text = append(text, fmt.Sprintf("While %s is restarted hosts may lose their storage: %s.", s.Leader, why))
		}
	}
	return text
}

// lacking returns the first reason why no node should be restarted now, such as another node or a replica that is
// missing already. It is empty if there is no such reason.
func lacking(s api.Status) string {
	if s.Leader == "" {
		return "there is no leader"
	}
	for _, n := range s.Nodes {
		if lack := lackOfNode(n); lack != "" {
			return lack
		}
	}
	for _, v := range s.Volumes {
		for _, r := range v.Replicas {
			if r.State != api.ReplicaInSync {
				return fmt.Sprintf("the replica of %s on %s: %s", v.Name, r.Node, r.State)
			}
			if r.Missed > 0 {
				return fmt.Sprintf("the replica of %s on %s has yet to get %d of its snapshots", v.Name, r.Node,
					r.Missed)
			}
		}
		if !v.Served {
			return fmt.Sprintf("%s is not served", v.Name)
		}
	}
	return ""
}

// lackOfNode returns why the cluster cannot count on a node. It is empty if the cluster can.
func lackOfNode(n api.Node) string {
	switch {
	case n.State != api.NodeAlive:
		return fmt.Sprintf("node %s is %s", n.Name, n.State)
	case n.Fault != "":
		return fmt.Sprintf("the cluster cannot count on node %s: %s", n.Name, n.Fault)
	case !n.Voter && n.Maintenance:
		return fmt.Sprintf("node %s has no vote until its maintenance is ended", n.Name)
	case !n.Voter:
		return fmt.Sprintf("node %s does not vote yet", n.Name)
	}
	return ""
}
