package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type nodeReplaceCmd struct {
	Old    string `arg:"" help:"The node that is to go; it may be dead."`
	New    string `arg:"" help:"The node that gets its replicas."`
	Keep   bool   `help:"Only move the replicas: the old node stays in the cluster, drained."`
	NoWait bool   `help:"Begin, and do not wait until all replicas have moved. The same command ends it later."`
	Detach bool   `help:"Begin, and let the leader finish it."`
	lossOption
	adminTokenOption
}

func (nodeReplaceCmd) examples() []example {
	return []example{{line: "pmsapp node replace node2 node4"}}
}

// Help implements kong.HelpProvider.
func (nodeReplaceCmd) Help() string {
	return fewerCopiesHelp +
		"A cluster of seven nodes cannot take an eighth, so there you remove the old node before you add the new " +
		"one, as the guide \"Replace a node\" does."
}

func (cmd nodeReplaceCmd) Run(e *env) error {
	if cmd.Keep && cmd.Detach {
		return usageError{error: errors.New("--detach has the leader remove the node; use --no-wait with --keep")}
	}
	if cmd.Keep && cmd.AcceptLoss != "" {
		return usageError{error: errors.New("--keep gives up no data, so leave out --accept-loss")}
	}
	what, finish := drainTarget{node: cmd.Old}, cmd.Detach || !cmd.NoWait && !cmd.Keep
	return cmd.accepting(e, cmd.Old, api.PlanQuery{}, func(c *api.Client) error {
		if !cmd.Keep { // If this query fails, the next API call reports the error.
			after, _ := c.WhatIf(e.ctx, api.WhatIf{Command: api.IfNodeRemoved, Node: cmd.Old})
			if notice := strings.TrimSpace(after.Locks + " " + after.Bound); notice != "" {
				e.printNotice(escapeControls(notice))
			}
		}
		out, err := e.replace(what, cmd.NoWait || cmd.Detach, func() (api.Emptying, error) {
			out, err := c.ReplaceNode(e.ctx, cmd.Old, api.ReplaceNode{By: cmd.New, Yes: e.Yes, Remove: !cmd.Keep,
				Finish: finish, AcceptLoss: cmd.AcceptLoss, KeepAdminToken: cmd.KeepAdminToken})
			if err != nil && !cmd.Keep && e.isRemovedHere(cmd.Old) { // the old node has stopped before it could answer
				return api.Emptying{Done: true, Removed: true}, nil
			}
			return out, err
		})
		if err != nil {
			return err
		}
		return e.show(out, func(w io.Writer) {
			printDrain(w, cmd.Old, out)
			switch {
			case out.Removed:
				fmt.Fprintf(w, "%s is replaced by %s, and is no longer a node of the cluster. If it runs, stop it "+
					"now. Give its disks away only when status no longer warns of its keys.\n", cmd.Old, cmd.New)
			case out.Done:
				fmt.Fprintf(w, "%s holds nothing any more. Remove it, and stop it afterwards: pmsapp node "+
					"remove %s.\n", cmd.Old, cmd.Old)
			case len(out.Stays) > 0:
				fmt.Fprintf(w, "To do without %s all the same: pmsapp node remove %s. It shows what to do first.\n",
					cmd.Old, cmd.Old)
			case !out.Finishes:
				fmt.Fprintf(w, "The same command shows how far it is, and ends the replacement.\n")
			}
			if out.Finishes {
				what.printLeaderContinues(w)
			}
		})
	})
}
