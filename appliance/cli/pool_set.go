package cli

import (
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type poolSetCmd struct {
	Node  string `arg:"" help:"The node's name."`
	Path  string `arg:"" help:"The pool's path."`
	Class string `required:"" help:"Its class: ssd, hdd or any other word; auto: as the node's configuration or the disk says. Volumes that name another class move out of it." placeholder:"CLASS|auto"`
}

func (poolSetCmd) examples() []example {
	return []example{{"Change the class of a pool:", "pmsapp pool set node2 /srv/pool2 --class archive"}}
}

// Help implements kong.HelpProvider.
func (poolSetCmd) Help() string {
	return "A class name has up to 32 lower-case letters, digits, - and _."
}

func (cmd poolSetCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error {
		p, err := c.SetPoolClass(e.ctx, cmd.Node, api.PoolClass{Pool: cmd.Path, Class: cmd.Class})
		if err != nil {
			return err
		}
		return e.show(p, func(w io.Writer) {
			if p.Class == "" {
				fmt.Fprintf(w, "%s on %s has no class, because the kind of its disk is not known.\n", p.Path, p.Node)
				return
			}
			fmt.Fprintf(w, "%s on %s has the class %s.\n", p.Path, p.Node, p.Class)
		})
	})
}
