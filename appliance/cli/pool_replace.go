package cli

import (
	"errors"
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/input"
)

type poolReplaceCmd struct {
	Node   string  `arg:"" help:"The node's name."`
	Old    string  `arg:"" help:"The path of the pool that is to go; its disk may be dead."`
	New    *string `arg:"" optional:"" help:"An empty directory, a blank block device or another pool on that node. Without it, the pools that the cluster has get the replicas."`
	NoWait bool    `help:"Begin, and do not wait until all copies are made. The same command ends it later."`
	Detach bool    `help:"Begin, and let the leader finish it."`
	lossOption
}

func (poolReplaceCmd) examples() []example {
	return []example{{line: "pmsapp pool replace node2 /srv/pool1 /srv/pool2"}}
}

// Help implements kong.HelpProvider.
func (poolReplaceCmd) Help() string {
	return "With --yes, volumes in the trash whose last copy cannot be saved are purged.\n\n" +
		"If the old disk comes back, any of its replicas that were rebuilt elsewhere are deleted. The cluster does " +
		"not accept a copy of a pool's disk in place of the original. Only pmsapp pool extract can read such a copy."
}

func (cmd poolReplaceCmd) Run(e *env) error {
	w := api.ReplacePool{Pool: cmd.Old, Yes: e.Yes, Finish: cmd.Detach || !cmd.NoWait, AcceptLoss: cmd.AcceptLoss}
	if cmd.New != nil {
		if w.By = *cmd.New; w.By == "" {
			return usageError{error: errors.New("the path of the new pool is empty")}
		}
	}
	return cmd.accepting(e, cmd.Node, api.PlanQuery{Pool: cmd.Old}, func(c *api.Client) error {
		what := drainTarget{cmd.Node, cmd.Old}
		out, err := e.replace(what, cmd.NoWait || cmd.Detach, func() (api.Emptying, error) {
			return c.ReplacePool(e.ctx, cmd.Node, w)
		})
		if err != nil {
			return err
		}
		if w.By != "" {
			defer e.noteFindingsOfPool(c, cmd.Node, w.By)
		}
		return e.show(out, func(text io.Writer) {
			printDrain(text, cmd.Old+" on "+cmd.Node, out)
			switch {
			case out.Finishes:
				what.printLeaderContinues(text)
			case !out.Done:
				fmt.Fprintf(text, "The replacement has begun. The same command goes on with it, and ends it.\n")
			case len(out.Fewer)+len(out.OutOfSync) > 0, cmd.AcceptLoss != "":
				fmt.Fprintf(text, "%s on %s is replaced.\n", cmd.Old, cmd.Node)
			default:
				fmt.Fprintf(text, "%s on %s is replaced: all its copies are complete again, with their snapshots.\n",
					cmd.Old, cmd.Node)
			}
			if out.Configured && input.DiskPath(w.By) != input.DiskPath(cmd.Old) {
				fmt.Fprintf(text, "Take it out of pools in the configuration file of %s, too.\n", cmd.Node)
			}
		})
	})
}
