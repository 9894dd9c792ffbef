package cli

import (
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type volumeRenameCmd struct {
	Volume string `arg:"" help:"The volume's name."`
	Name   string `arg:"" help:"Its new name: letters, digits, and - _ . between them."`
}

func (volumeRenameCmd) examples() []example {
	return []example{{line: "pmsapp volume rename vm1 web1"}}
}

func (cmd volumeRenameCmd) Run(e *env, c *api.Client) error {
	v, err := c.RenameVolume(e.ctx, cmd.Volume, api.Rename{Name: cmd.Name})
	if err != nil {
		return err
	}
	return e.show(v, func(w io.Writer) {
		fmt.Fprintf(w, "%s is %s now.\n", cmd.Volume, v.Name)
		if v.Hint != "" {
			fmt.Fprintln(w, v.Hint)
		}
		fmt.Fprint(w, effectLines(v.Effects))
	})
}

// effectLines returns a line for each effect of a new name.
func effectLines(effects []api.RenameEffect) (lines string) {
	for _, x := range effects {
		lines += x.Text + "\n"
	}
	return lines
}
