package cli

import (
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type nodeSetCmd struct {
	Node  string `arg:"" help:"The node's name."`
	Room  string `required:"" xor:"room" help:"One word for the node's room, rack or building: up to 32 letters, digits, -, _ and dots. Upper and lower case mean the same room." placeholder:"WORD"`
	Clear bool   `required:"" xor:"room" name:"no-room" help:"Clear the room. The node then counts as being alone in its room."`
}

func (nodeSetCmd) examples() []example {
	return []example{{line: "pmsapp node set node1 --room office"}}
}

// Help implements kong.HelpProvider.
func (nodeSetCmd) Help() string {
	return "Rooms are not restored from a backup repository."
}

func (cmd nodeSetCmd) Run(e *env, c *api.Client) error {
	if cmd.Clear {
		if err := c.ClearRoom(e.ctx, cmd.Node); err != nil {
			return err
		}

		return e.done("%s is not in a room.", cmd.Node)
	}

	set, err := c.SetRoom(e.ctx, cmd.Node, api.NodeRoom{Room: cmd.Room})
	if err != nil {
		return err
	}

	return e.show(set, func(w io.Writer) {
		fmt.Fprintf(w, "%s is in room %s. No replica moves by itself: when all nodes have their rooms, "+
			"pmsapp pool rebalance spreads the existing volumes.\n", cmd.Node, set.Room)
	})
}
