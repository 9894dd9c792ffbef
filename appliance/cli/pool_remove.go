package cli

import (
	"errors"
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

type poolRemoveCmd struct {
	Node   string `arg:"" help:"The node's name."`
	Path   string `arg:"" help:"The pool's path."`
	NoWait bool   `help:"Begin, and do not wait until it is empty. The same command ends it later."`
	Detach bool   `help:"Begin, and let the leader finish it."`
	lossOption
}

func (poolRemoveCmd) examples() []example {
	return []example{{line: "pmsapp pool remove node2 /srv/pool1"}}
}

const fewerCopiesHelp = "With --accept reduces-protection or --yes, replicas for which no other node has space are " +
	"deleted. With --yes, volumes in the trash whose last copy cannot be saved are purged. That covers the " +
	"volumes that are affected when you give the command. For others, give it again.\n\n"

// Help implements kong.HelpProvider.
func (poolRemoveCmd) Help() string {
	return fewerCopiesHelp +
		"A replica stays in the old pool until another pool has space for it. It is deleted instead if you accept " +
		"that, if its volume has three replicas, or if its volume is in the trash. A removed pool stays removed even " +
		"if the configuration file names it.\n\n" +
		"pmsapp pool replace follows the same rules, and its new pool inherits a class that you had set on the old " +
		"one."
}

func (cmd poolRemoveCmd) Run(e *env) error {
	return cmd.accepting(e, cmd.Node, api.PlanQuery{Pool: cmd.Path}, func(c *api.Client) error {
		what, begun := drainTarget{cmd.Node, cmd.Path}, false
		out, err := e.replace(what, cmd.NoWait || cmd.Detach, func() (api.Emptying, error) {
			out, err := c.RemovePool(e.ctx, cmd.Node, api.RemovePool{Pool: cmd.Path, Yes: e.Yes,
				Finish: cmd.Detach || !cmd.NoWait, AcceptLoss: cmd.AcceptLoss})
			if begun && errors.Is(err, api.ErrNotFound) { // an earlier call removed it; its answer was lost
				return api.Emptying{Done: true}, nil
			}
			begun = true
			return out, err
		})
		if err != nil {
			return err
		}
		return e.show(out, func(w io.Writer) {
			printDrain(w, cmd.Path+" on "+cmd.Node, out)
			switch {
			case out.Finishes:
				fmt.Fprintf(w, "%s is still a pool. ", cmd.Path)
				what.printLeaderContinues(w)
			case !out.Done && len(out.Fewer) > 0:
				fmt.Fprintf(w, "%s is still a pool, and is being emptied. The same command removes it when it is "+
					"empty. If you did not mean it: pmsapp pool evacuate %s %s --cancel keeps the pool, and the "+
					"copies that are deleted already are rebuilt.\n", cmd.Path, cmd.Node, humanize.Word(cmd.Path))
			case !out.Done:
				fmt.Fprintf(w, "%s is still a pool. The same command removes it when it is empty; if you did not "+
					"mean it: pmsapp pool evacuate %s %s --cancel.\n", cmd.Path, cmd.Node, humanize.Word(cmd.Path))
			case out.Configured:
				fmt.Fprintf(w, "%s on %s is no pool any more; take it out of pools in its configuration file, "+
					"too.\n", cmd.Path, cmd.Node)
			default:
				fmt.Fprintf(w, "%s on %s is no pool any more; what is on its disk was left as it is.\n", cmd.Path,
					cmd.Node)
			}
		})
	})
}
