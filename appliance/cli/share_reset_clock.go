package cli

import (
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type shareResetClockCmd struct {
	Share string `arg:"" help:"The share's name. It must not be exported."`
}

func (shareResetClockCmd) examples() []example {
	return []example{
		{"Bring a share back to the present, after the clocks were ahead:", "pmsapp share reset-clock office"},
	}
}

// Help implements kong.HelpProvider.
func (shareResetClockCmd) Help() string {
	return "Files are dated in the future if most nodes' clocks are ahead, or if the only usable clock is ahead. " +
		"A clock that shows a year before 2026 counts as never set, and is ignored. So a storage node has the " +
		"only usable clock if the only other node is a witness whose clock was never set. After a node starts, " +
		"its own clock is the only usable one until another node has answered."
}

func (cmd shareResetClockCmd) Run(e *env, c *api.Client) error {
	if err := c.ResetShareClock(e.ctx, cmd.Share); err != nil {
		return err
	}

	share, err := c.Share(e.ctx, cmd.Share)
	if err != nil {
		return err
	}

	return e.show(share, func(w io.Writer) {
		fmt.Fprintf(w, "The share %s dates its files by the cluster's time.\n", share.Name)
	})
}
