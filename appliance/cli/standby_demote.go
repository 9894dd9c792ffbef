package cli

import (
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

type standbyDemoteCmd struct {
	Cancel bool `help:"Undo the demotion. That is possible until the standby has switched."`
	Yes    bool `help:"Do not ask."`
}

func (cmd standbyDemoteCmd) Run(e *env) error {
	return e.callStandby(func(c *api.Client) error {
		err := e.confirmDisruptive(cmd.Yes || cmd.Cancel, "Demote this site?", func() (string, error) {
			d, err := c.DemoteSite(e.ctx, api.DemoteSite{DryRun: true})
			if err != nil || len(d.InUse) > 0 { // the call below is refused, and says why
				return "", err
			}
			return "No host can use these volumes here afterwards: " + humanize.Names(d.Volumes) + ".", nil
		})
		if err != nil {
			return err
		}
		d, err := c.DemoteSite(e.ctx, api.DemoteSite{Cancel: cmd.Cancel})
		if err != nil {
			return err
		}
		return e.show(d, func(w io.Writer) {
			if cmd.Cancel {
				fmt.Fprintln(w, "No volume is demoted any more.")
			} else {
				fmt.Fprintln(w, "This site is demoted. Run pmsapp standby promote at the standby.\n"+
					"If that site has already taken over, run pmsapp standby invite there, and pmsapp standby pair "+
					"here.")
			}
		})
	})
}
