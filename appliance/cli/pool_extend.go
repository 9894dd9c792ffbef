package cli

import (
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

type poolExtendCmd struct {
	Node  string   `arg:"" help:"The node's name."`
	Pool  string   `arg:"" help:"The path of a joined pool."`
	Disks []string `arg:"" sep:"none" help:"Whole disks, by their names in disk list or their paths. Each is blank, or of a removed pool."`
}

func (poolExtendCmd) examples() []example {
	return []example{{line: "pmsapp pool extend node1 /dev/mapper/pmsapp_3f9a1c-joined sde"}}
}

func (cmd poolExtendCmd) Run(e *env, c *api.Client) error {
	disks, err := e.confirmDisksToJoin(c, cmd.Node, cmd.Disks)
	if err != nil {
		return err
	}

	p, err := c.ExtendPool(e.ctx, api.ExtendPool{Node: cmd.Node, Pool: cmd.Pool, Disks: disks})
	if err != nil {
		return err
	}

	defer e.noteFindings(p.Path, p.AllFindings())

	return e.show(p, func(w io.Writer) {
		fmt.Fprintf(w, "%s on %s has %s now (%s free).\n", p.Path, p.Node, humanize.Size(p.Size),
			humanize.Size(p.Free))
	})
}
