package cli

import (
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type nodeRejoinCmd struct {
	Node string `arg:"" help:"The node's name."`
}

func (nodeRejoinCmd) examples() []example {
	return []example{{line: "pmsapp node rejoin node2"}}
}

// Help implements kong.HelpProvider.
func (nodeRejoinCmd) Help() string {
	return "Run this on a node of the cluster that serves. The superseded node restarts as a member, and its " +
		"replicas are resynced.\n\n" +
		"If the surviving node dies before the resync ends, force the rejoined node's replicas with pmsapp volume " +
		"force --incomplete."
}

func (cmd nodeRejoinCmd) Run(e *env, c *api.Client) error {
	plan, err := c.RejoinNode(e.ctx, cmd.Node, api.Rejoin{DryRun: true})
	if err != nil {
		return err
	}
	isSplit := len(plan.Kept)+len(plan.Lost)+len(plan.Unknown) > 0
	if isSplit {
		effect := fmt.Sprintf("the rejoin overwrites writes on %s that this cluster lacks (split brain).%s Only "+
			"this cluster's data stays in use", cmd.Node, describeDivergedWrites(plan))
		if err := e.confirmIrreversible(effect, "Let "+cmd.Node+" rejoin?", nil); err != nil {
			return err
		}
	}
	done, err := c.RejoinNode(e.ctx, cmd.Node, api.Rejoin{Overwrite: isSplit})
	if err != nil {
		return err
	}
	return e.show(done, func(w io.Writer) {
		fmt.Fprintf(w, "%s is a member of the cluster; pmsapp cluster wait ends when all replicas are in sync.%s\n",
			escapeControls(done.Node), escapeControls(describeDivergedWrites(done)))
	})
}

// describeDivergedWrites returns sentences about the writes that only a superseded node has, each with a leading space.
func describeDivergedWrites(r api.Rejoined) (text string) {
	if len(r.Kept) > 0 {
		text += fmt.Sprintf(" A snapshot rescued-ID keeps what it has of %s.", and(r.Kept))
	}
	if len(r.Lost) > 0 {
		text += fmt.Sprintf(" What it has of %s cannot be restored afterwards.", and(r.Lost))
	}
	if len(r.Unknown) > 0 {
		text += fmt.Sprintf(" Its replicas of %s stay, for pmsapp volume adopt.", and(r.Unknown))
	}
	return text
}
