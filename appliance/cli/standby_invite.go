package cli

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type standbyInviteCmd struct {
	Every   *period  `help:"How often the standby gets a recovery point: 1m to 1d; by default 15m." placeholder:"TIME"`
	Volumes []string `help:"Names of volumes, or patterns as in vm-*; by default all that need a backup." placeholder:"PATTERN"`
	Address []string `help:"Where the standby reaches the API of each storage node; by default at the nodes' own addresses." type:"host-port" placeholder:"HOST:PORT,..."`
	Replace bool     `help:"Take the access away from the present standby."`
}

func (standbyInviteCmd) examples() []example {
	return []example{{line: "pmsapp standby invite --every 15m"}}
}

func (cmd standbyInviteCmd) Run(e *env) error {
	n := api.NewInvitation{Volumes: cmd.Volumes, Addresses: cmd.Address, Replace: cmd.Replace}
	if cmd.Every != nil {
		if n.EverySeconds = int64(time.Duration(*cmd.Every).Seconds()); n.EverySeconds == 0 {
			return errors.New("--every is from 1m to 1d")
		}
	}
	return e.call(func(c *api.Client) error {
		g, err := c.InviteStandby(e.ctx, n)
		if err != nil {
			return err
		}
		if e.JSON {
			return writeJSON(e.Out, g)
		}
		fmt.Fprintf(e.Err, "Run pmsapp standby pair at the other site until %s, and give it this invitation.\n"+
			"Whoever has it can copy the volumes (%d now) from %s.\n", g.Expires.Local().Format(time.DateOnly),
			len(g.Volumes), strings.Join(g.Addresses, ", "))
		showOwnVolumes(e.Err, g.OwnVolumes)
		_, err = fmt.Fprintln(e.Out, g.Token)
		return err
	})
}
