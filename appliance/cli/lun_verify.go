package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type lunVerifyCmd struct{}

func (lunVerifyCmd) Run(e *env, c *api.Client) error {
	v, err := c.VerifyLUNs(e.ctx)
	if err != nil {
		return err
	}
	if err := e.show(v, func(w io.Writer) {
		row(w, "VOLUME", "SERIAL", "NAA", "T10")
		for _, l := range v.LUNs {
			row(w, l.Volume, l.Serial, l.NAA, l.T10)
		}
		fmt.Fprintf(w, "\nCompared: %s.\nLogged in to: %s.\n", strings.Join(v.Nodes, ", "),
			strings.Join(v.Portals, ", "))
	}); err != nil {
		return err
	}
	if len(v.Faults) > 0 {
		return fmt.Errorf("hosts do not see the same everywhere: %s", strings.Join(v.Faults, "; "))
	}
	return nil
}
