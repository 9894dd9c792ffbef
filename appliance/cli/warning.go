package cli

import (
	"fmt"
	"io"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// warningCmds are the commands about warnings.
type warningCmds struct {
	Acknowledge warningAcknowledgeCmd `cmd:"" help:"End a warning that lasts until an admin has seen it, and release the snapshots that it holds."`
	Mute        warningMuteCmd        `cmd:"" help:"Put a known warning about one thing aside for some time, or until it gets worse."`
}

type warningAcknowledgeCmd struct {
	Kind   string `arg:"" help:"The kind of the warning, as in unusual-rewrite or data-unreadable."`
	Volume string `help:"End only the warning of this volume or share." placeholder:"NAME"`
}

func (warningAcknowledgeCmd) examples() []example {
	return []example{
		{"End the warning about an unusual rewrite, after you have checked the guest:",
			"pmsapp warning acknowledge unusual-rewrite --volume vm1"},
	}
}

// Help implements kong.HelpProvider.
func (warningAcknowledgeCmd) Help() string {
	return "The warning unusual-rewrite appears if a fifth of a volume's data, and at least 16 MiB, is overwritten " +
		"five times as fast as before. Discarded data counts as overwritten, and new data does not.\n\n" +
		"After you acknowledge the warning data-unreadable, it returns if more data becomes unreadable."
}

func (cmd warningAcknowledgeCmd) Run(e *env, c *api.Client) error {
	out, err := c.AcknowledgeWarning(e.ctx, cmd.Kind, api.Acknowledgement{Volume: cmd.Volume})
	if err != nil {
		return err
	}

	return e.show(out, func(w io.Writer) {
		names := slices.Clone(out.Volumes)
		for _, p := range out.Pools {
			names = append(names, "pool "+p.Pool+" of "+p.Node)
		}

		if out.Reductions > 0 {
			names = append(names, plural(out.Reductions, "reduction"))
		}

		if len(names) == 0 {
			fmt.Fprintf(w, "No such warning %s is waiting for an acknowledgement.\n", cmd.Kind)
			return
		}

		fmt.Fprintf(w, "The warning %s is acknowledged for %s.\n", cmd.Kind, listSome(names))
	})
}
