package cli

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// lossOption is the option of the commands that may give up a last copy.
type lossOption struct {
	AcceptLoss string `help:"Give up data that only this disk or node has. The command's refusal names that data, and prints the value for this option." placeholder:"IDS"`
}

func (o lossOption) ids() []string { return api.LossQuery{AcceptLoss: o.AcceptLoss}.IDs() }

// accepting runs a command's calls. If they have given up a last copy, it says what to do with the disk. It asks for
// that beforehand, because the cluster forgets a pool or a node that is removed.
func (o lossOption) accepting(e *env, node string, q api.PlanQuery, run func(c *api.Client) error) error {
	return e.call(func(c *api.Client) error {
		plan, _ := c.EvacuationPlan(e.ctx, node, q) // The command's own call reports any failure.

		if err := run(c); err != nil {
			return err
		}

		if slices.ContainsFunc(o.ids(), func(id string) bool { return slices.Contains(plan.AcceptLoss, id) }) {
			e.printNotice(escapeControls(plan.AfterLoss))
		}

		return nil
	})
}

// printLastCopies prints what only the node or pool of a drain has, and cannot be moved now.
func (e *env) printLastCopies(d api.Drained) {
	if d.Warning != "" {
		e.printNotice(escapeControls(d.Warning))
	}
}

// printUnmovable prints what only the replica of a volume on a node has, if a move cannot copy all of it.
func (e *env) printUnmovable(c *api.Client, node, volume string) {
	plan, _ := c.EvacuationPlan(e.ctx, node, api.PlanQuery{Volume: volume}) // The command's own call reports a failure.
	if len(plan.AcceptLoss) > 0 {
		e.printNotice(escapeControls(plan.Warning))
	}
}
