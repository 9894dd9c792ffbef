package cli

import (
	"errors"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// lossOption is the option of the commands that may give up a last copy.
type lossOption struct {
	AcceptLoss string `help:"Give up data that only this disk or node has. The command's refusal names that data, and prints the value for this option." placeholder:"IDS"`
}

func (o lossOption) ids() []string { return api.LossQuery{AcceptLoss: o.AcceptLoss}.IDs() }

// accepting runs a command's calls, and tells them whether the cluster checks for last copies. If they have given one
// up, it says what to do with the disk. It asks for that beforehand, because the cluster forgets a pool or a node that
// is removed.
func (o lossOption) accepting(e *env, node string, q api.PlanQuery,
	run func(c *api.Client, isChecked bool) error) error {
	return e.call(func(c *api.Client) error {
		plan, err := c.EvacuationPlan(e.ctx, node, q) // The command's own call reports any other failure.

		isChecked := !errors.Is(err, api.ErrNotFound) || e.knowsLastCopies(c)
		if !isChecked && o.AcceptLoss != "" { // An older leader might ignore it, and give up more than it names.
			return api.Errorf(api.ErrConflict, "upgrade that node and the leader first",
				"a node of an older release has answered, which cannot check --accept-loss")
		}

		if !isChecked {
			e.printNotice("A node of an older release has answered, which does not report what only " +
				escapeControls(node) + " has. That may be snapshots, deleted volumes, or blocks that no other " +
				"replica can read. Keep the disk until you have checked them.")
		}

		if err := run(c, isChecked); err != nil {
			return err
		}

		if slices.ContainsFunc(o.ids(), func(id string) bool { return slices.Contains(plan.AcceptLoss, id) }) {
			e.printNotice(escapeControls(plan.AfterLoss))
		}

		return nil
	})
}

// knowsLastCopies tells whether the cluster has the call EvacuationPlan. It asks about a node that exists, because a
// missing call and a missing node give the same error.
func (e *env) knowsLastCopies(c *api.Client) bool {
	status, err := c.Status(e.ctx, false)
	if err != nil || len(status.Nodes) == 0 {
		return false
	}

	_, err = c.EvacuationPlan(e.ctx, status.Nodes[0].Name, api.PlanQuery{})

	return !errors.Is(err, api.ErrNotFound)
}

// printLastCopies prints what only the node or pool of a drain has, and cannot be moved now.
func (e *env) printLastCopies(d api.Drained) {
	if d.Warning != "" {
		e.printNotice(escapeControls(d.Warning))
	}
}

// printUnmovable prints what only the replica of a volume on a node has, if a move cannot copy all of it.
func (e *env) printUnmovable(c *api.Client, node, volume string) {
	plan, _ := c.EvacuationPlan(e.ctx, node, api.PlanQuery{Volume: volume}) // An older leader has no answer.
	if len(plan.AcceptLoss) > 0 {
		e.printNotice(escapeControls(plan.Warning))
	}
}
