package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// virtualAddressCmds are the commands about the address that follows the leader.
type virtualAddressCmds struct {
	Show   virtualAddressShowCmd   `cmd:"" help:"Show the virtual address, and the hosts that use it."`
	Set    virtualAddressSetCmd    `cmd:"" help:"Set the virtual address. The previous one stays until the change is finished."`
	Finish virtualAddressFinishCmd `cmd:"" help:"Drop the former address, when all hosts use the new one."`
	Cancel virtualAddressCancelCmd `cmd:"" help:"Drop the new address, and return to the former one."`
	Reset  virtualAddressResetCmd  `cmd:"" help:"Let the configuration files decide again. They must name the present address, or none."`
}

type virtualAddressShowCmd struct{}

func (virtualAddressShowCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error { return e.showVirtualAddress(c.VirtualAddress(e.ctx)) })
}

type virtualAddressSetCmd struct {
	Address   string            `arg:"" help:"A free IPv4 address in the hosts' network."`
	Interface map[string]string `help:"The interface of a node; by default the one in the address's network. May be repeated." placeholder:"NODE=NAME"`
}

func (virtualAddressSetCmd) examples() []example {
	return []example{{line: "pmsapp virtual-address set 192.168.1.20"}}
}

// Help implements kong.HelpProvider.
func (virtualAddressSetCmd) Help() string {
	return "If the new address is in another network, give the nodes addresses there, and allow the hosts' new " +
		"addresses in the exports. Move hosts from the home addresses to the virtual address first (on Proxmox " +
		"with pvesm set --portal), and remove the home addresses."
}

func (cmd virtualAddressSetCmd) Run(e *env) error {
	wanted := api.SetVirtualAddress{Address: cmd.Address, Interfaces: cmd.Interface}

	return e.call(func(c *api.Client) error { return e.showVirtualAddress(c.SetVirtualAddress(e.ctx, wanted)) })
}

// dropAddressFlags are the flags of the commands that take a virtual address away.
type dropAddressFlags struct {
	Force bool `help:"Drop the address even if hosts are connected to it."`
}

type virtualAddressFinishCmd struct{ dropAddressFlags }

type virtualAddressCancelCmd struct{ dropAddressFlags }

type virtualAddressResetCmd struct{ dropAddressFlags }

func (cmd virtualAddressFinishCmd) Run(e *env) error {
	return cmd.drop(e, (*api.Client).FinishVirtualAddress)
}

func (cmd virtualAddressCancelCmd) Run(e *env) error {
	return cmd.drop(e, (*api.Client).CancelVirtualAddress)
}

func (cmd virtualAddressResetCmd) Run(e *env) error {
	return cmd.drop(e, (*api.Client).ResetVirtualAddress)
}

type dropAddressCall func(*api.Client, context.Context, api.DropVirtualAddress) (api.VirtualAddress, error)

func (f dropAddressFlags) drop(e *env, send dropAddressCall) error {
	return e.call(func(c *api.Client) error {
		return e.showVirtualAddress(send(c, e.ctx, api.DropVirtualAddress{Force: f.Force}))
	})
}

// showVirtualAddress prints the virtual address. If err is not nil, it only returns err.
func (e *env) showVirtualAddress(v api.VirtualAddress, err error) error {
	if err != nil {
		return err
	}

	hosts := func(all []string) string { return cmp.Or(strings.Join(all, ", "), "none") }

	return e.show(v, func(w io.Writer) {
		if v.Address == "" {
			fmt.Fprintln(w, "There is no virtual address. pmsapp virtual-address set ADDRESS sets one.")

			return
		}

		fmt.Fprintf(w, "The virtual address is %s, set by %s. Connected hosts: %s.\n", v.Address, setBy(v.Source),
			hosts(v.Hosts))

		if !v.Bound {
			fmt.Fprintln(w, "The leader does not have it now. pmsapp status says why.")
		}

		if v.Former != "" {
			fmt.Fprintf(w, "The former address is %s. Connected hosts: %s.\n", v.Former, hosts(v.FormerHosts))
			fmt.Fprintln(w, "When all hosts use the new address, run pmsapp virtual-address finish.")
		}

		row(w, "NODE", "INTERFACE", "FAULT")
		for _, n := range v.Nodes {
			row(w, n.Node, cmp.Or(n.Interface, "-"), n.Fault)
		}
	})
}

// setBy names the source of a setting.
func setBy(source string) string {
	if source == api.SourceCluster {
		return "an admin"
	}

	return "pmsapp.toml"
}
