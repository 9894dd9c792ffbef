package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// homeAddressCmds are the commands about home addresses.
type homeAddressCmds struct {
	List   homeAddressListCmd   `cmd:"" help:"List the home addresses, and which nodes have them now."`
	Add    homeAddressAddCmd    `cmd:"" help:"Give storage nodes home addresses."`
	Remove homeAddressRemoveCmd `cmd:"" help:"Remove a home address that no host uses."`
}

type homeAddressListCmd struct{}

func (homeAddressListCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error { return e.showHomes(c.HomeAddresses(e.ctx)) })
}

type homeAddressAddCmd struct {
	Node     string `arg:"" optional:"" help:"The storage node."`
	Address  string `arg:"" optional:"" help:"A free address in the network of the virtual address."`
	Proposed bool   `help:"Find a free address for each storage node that has none."`
}

func (homeAddressAddCmd) examples() []example {
	return []example{
		{line: "pmsapp home-address add --proposed"},
		{line: "pmsapp home-address add node2 192.168.1.22"},
	}
}

func (cmd homeAddressAddCmd) Run(e *env) error {
	if cmd.Proposed && cmd.Node != "" || !cmd.Proposed && cmd.Address == "" {
		return usageError{error: errors.New("name a node and its address, or use --proposed")}
	}
	return e.call(func(c *api.Client) (err error) {
		n := api.NewHomeAddresses{Addresses: []api.NewHomeAddress{{Node: cmd.Node, Address: cmd.Address}}}
		if cmd.Proposed {
			if n, err = c.ProposeHomeAddresses(e.ctx); err != nil {
				return err
			}
		}
		if len(n.Addresses) == 0 {
			return e.showHomes(c.HomeAddresses(e.ctx))
		}
		if cmd.Proposed {
			if err := e.confirm("Add them?", func() (string, error) { return describeProposal(n), nil }); err != nil {
				return err
			}
		}
		return e.showHomes(c.AddHomeAddresses(e.ctx, n))
	})
}

// describeProposal returns the confirmation text that lists the free IP addresses proposed as home addresses.
func describeProposal(n api.NewHomeAddresses) string {
	var all []string
	for _, a := range n.Addresses {
		all = append(all, a.Address+" for "+a.Node)
	}
	return "No machine answers at these addresses now: " + strings.Join(all, ", ") + ". No DHCP server may give them " +
		"out, and no machine that is switched off may have them."
}

type homeAddressRemoveCmd struct {
	Address string `arg:"" help:"The home address." type:"ip"`
}

func (homeAddressRemoveCmd) examples() []example {
	return []example{{line: "pmsapp home-address remove 192.168.1.22"}}
}

func (cmd homeAddressRemoveCmd) Run(e *env, c *api.Client) error {
	if err := c.RemoveHomeAddress(e.ctx, cmd.Address); err != nil {
		return err
	}
	return e.showHomes(c.HomeAddresses(e.ctx))
}

// showHomes prints the home addresses. If err is not nil, it only returns err.
func (e *env) showHomes(x api.HomeAddresses, err error) error {
	if err != nil {
		return err
	}
	return e.show(x, func(w io.Writer) {
		if len(x.Addresses) == 0 {
			fmt.Fprintln(w, "There are no home addresses.")
		} else {
			row(w, "ADDRESS", "NODE", "NOW AT", "FAULT")
		}
		for _, a := range x.Addresses {
			row(w, a.Address, cmp.Or(a.Node, "(removed)"), cmp.Or(a.At, "no node"), a.Fault)
		}
		if len(x.Lacking) > 0 {
			fmt.Fprintf(w, "Volumes cannot follow their hosts to %s. To change that, run pmsapp home-address add "+
				"--proposed.\n", humanize.Names(x.Lacking))
		}
	})
}
