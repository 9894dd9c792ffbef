package cli

import (
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type standbySetCmd struct{ standbyFlags }

func (cmd standbySetCmd) Run(e *env) error {
	return e.callStandby(func(c *api.Client) error {
		change, err := cmd.settings(e, c)
		if err != nil {
			return err
		}
		s, err := c.SetStandby(e.ctx, change)
		if err != nil {
			return err
		}
		return e.show(s, func(w io.Writer) { showStandby(w, s) })
	})
}
