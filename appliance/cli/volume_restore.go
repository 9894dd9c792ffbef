package cli

import (
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type volumeRestoreCmd struct {
	Volume string `arg:"" help:"The name that the volume had, or its id."`
	As     string `help:"The name that it gets; by default the one that it had." placeholder:"NAME"`

	OverSubscribe bool `help:"Provision more than volumes.over_subscription allows."`
}

func (volumeRestoreCmd) examples() []example {
	return []example{{line: "pmsapp volume restore vm1"}}
}

func (cmd volumeRestoreCmd) Run(e *env, c *api.Client) error {
	v, err := c.RestoreVolume(e.ctx, cmd.Volume, api.Restore{As: cmd.As, OverSubscribe: cmd.OverSubscribe})
	if err != nil {
		return err
	}
	return e.show(v, func(w io.Writer) {
		defer fmt.Fprint(w, effectLines(v.Effects))
		if len(v.ExportAgain) > 0 {
			fmt.Fprintf(w, "%s is back, with its data and without its exports. These commands make them again:\n",
				v.Name)
			for _, command := range v.ExportAgain {
				fmt.Fprintf(w, "  %s\n", command)
			}
			return
		}
		if v.Share {
			fmt.Fprintf(w, "%s is back, with its files. pmsapp share export %s --client PREFIX lets clients use "+
				"it again.\n", v.Name, v.Name)
			return
		}
		fmt.Fprintf(w, "%s is back, with its data and without its exports: no host can use it yet.\n", v.Name)
		fmt.Fprintf(w, mapAdvice, v.Name)
	})
}
