package cli

import "github.com/pmsapp/pmsapp/appliance/api"

type volumeResyncCmd struct {
	Volume string `arg:"" help:"The volume's name."`
	Node   string `help:"The node whose replica is meant; by default all that are not in sync." placeholder:"NAME"`
}

func (volumeResyncCmd) examples() []example {
	return []example{{line: "pmsapp volume resync vm1"}}
}

func (cmd volumeResyncCmd) Run(e *env, c *api.Client) error {
	if err := c.Resync(e.ctx, cmd.Volume, api.Resync{Node: cmd.Node}); err != nil {
		return err
	}
	return e.done("The resync of %s begins; pmsapp volume show %s shows how far it is.", cmd.Volume, cmd.Volume)
}
