package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// nodeCableCmds are the commands about direct cables.
type nodeCableCmds struct {
	List   cableListCmd   `cmd:"" help:"List the direct cables that the nodes use, or could use."`
	Add    cableAddCmd    `cmd:"" help:"Copy data over a direct cable, whose ends have their addresses already."`
	Remove cableRemoveCmd `cmd:"" help:"Stop using a direct cable."`
}

type cableListCmd struct{}

func (cableListCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error { return e.showCables(c.Cables(e.ctx)) })
}

type cableAddCmd struct {
	Subnet string `arg:"" help:"The subnet of the cable, as in 10.10.12.0/24." type:"network"`
}

func (cableAddCmd) examples() []example {
	return []example{{line: "pmsapp node cable add 10.10.12.0/24"}}
}

// Help implements kong.HelpProvider.
func (cableAddCmd) Help() string {
	return "In a routed mesh, as with Thunderbolt or Proxmox' fabrics, each host has one /32 address. Name a subnet " +
		"that contains all these addresses.\n\n" +
		"When a link fails, the replicas stay in sync only if peers.noop_timeout and peers.recovery_timeout are at " +
		"least 2 s."
}

func (cmd cableAddCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error { return e.showCables(c.SetCable(e.ctx, cmd.Subnet, true)) })
}

type cableRemoveCmd cableAddCmd

func (cableRemoveCmd) examples() []example {
	return []example{{line: "pmsapp node cable remove 10.10.12.0/24"}}
}

func (cmd cableRemoveCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error { return e.showCables(c.SetCable(e.ctx, cmd.Subnet, false)) })
}

// showCables prints the cables. If err is not nil, it only returns err.
func (e *env) showCables(all []api.Cable, err error) error {
	if err != nil {
		return err
	}
	return e.show(all, func(w io.Writer) {
		if len(all) == 0 {
			fmt.Fprintln(w, "There is no direct cable. Give both of its ends addresses in a subnet of their own first.")
			return
		}
		row(w, "SUBNET", "STATE", "ENDS")
		for _, c := range all {
			state, ends := "unused", []string{}
			if c.Used {
				state = "used"
			}
			for _, end := range c.Ends {
				ends = append(ends, end.Node+" "+end.Address)
			}
			row(w, c.Subnet, state, strings.Join(ends, ", "))
		}
	})
}
