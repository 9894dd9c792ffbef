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
	return []example{{line: "pmsapp share reset-clock office"}}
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
