package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// addressFlag is the flag of the commands that say from where hosts may log in.
type addressFlag struct {
	Address []string `sep:"none" help:"From where hosts may log in: an address, a network (192.0.2.0/24) or @GROUP; repeat it for several. any allows all." type:"networks" placeholder:"ADDRESS"`
}

// addressGroupCmds are the commands about address groups.
type addressGroupCmds struct {
	List   addressGroupListCmd   `cmd:"" help:"List the address groups and their members."`
	Set    addressGroupSetCmd    `cmd:"" help:"Add a machine to a group, or replace its addresses."`
	Remove addressGroupRemoveCmd `cmd:"" help:"Remove a machine from a group."`
}

type addressGroupListCmd struct{}

func (addressGroupListCmd) Run(e *env, c *api.Client) error {
	all, err := c.AddressGroups(e.ctx)
	if err != nil {
		return err
	}
	return e.show(all, func(w io.Writer) { groupTable(w, all...) })
}

func groupTable(w io.Writer, all ...api.AddressGroup) {
	row(w, "GROUP", "MEMBER", "ADDRESSES", "IQN")
	for _, g := range all {
		for _, m := range g.Members {
			row(w, g.Name, m.Name, strings.Join(m.Addresses, ","), m.Initiator)
		}
	}
}

type addressGroupSetCmd struct {
	Group   string   `arg:"" help:"The group's name. A group begins with its first member."`
	Member  string   `arg:"" help:"A name for the machine."`
	Address []string `arg:"" help:"Its addresses or networks, in place of those that it has." type:"networks"`
}

func (addressGroupSetCmd) examples() []example {
	return []example{{line: "pmsapp address-group set esx esx1 192.168.1.31"}}
}

func (cmd addressGroupSetCmd) Run(e *env, c *api.Client) error {
	g, err := c.SetGroupMember(e.ctx, cmd.Group, cmd.Member, api.NewGroupMember{Addresses: cmd.Address})
	if err != nil {
		return err
	}
	return e.show(g, func(w io.Writer) { groupTable(w, g) })
}

type addressGroupRemoveCmd struct {
	Group  string `arg:"" help:"The group's name."`
	Member string `arg:"" help:"The machine's name in the group."`
}

func (addressGroupRemoveCmd) examples() []example {
	return []example{{line: "pmsapp address-group remove esx esx1"}}
}

func (cmd addressGroupRemoveCmd) Run(e *env, c *api.Client) error {
	g, err := c.RemoveGroupMember(e.ctx, cmd.Group, cmd.Member)
	if err != nil {
		return err
	}
	return e.show(g, func(w io.Writer) { fmt.Fprintf(w, "%s is not in %s any more.\n", cmd.Member, cmd.Group) })
}

// fromText formats the allowed source addresses of an export or a host, to be appended to a sentence. It returns "" if
// all addresses are allowed.
func fromText(addresses []string) string {
	if len(addresses) == 0 {
		return ""
	}
	return " from " + strings.Join(addresses, ",")
}
