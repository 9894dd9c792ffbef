package cli

import (
	"cmp"
	"fmt"
	"io"
	"net"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type shareExportCmd struct {
	Share    string   `arg:"" help:"The share's name."`
	Client   []string `required:"" sep:"none" help:"An address, a network (192.0.2.0/24, 192.0.2.*) or a host's name, which this machine looks up now; repeat it, or separate several by commas. The most specific one that has a client's address counts." placeholder:"CLIENT"`
	ReadOnly bool     `xor:"writes" help:"Clients may not change anything."`
	Writable bool     `xor:"writes" help:"Let them change files again."`
	Squash   *string  `help:"Root squash, or whose identity is replaced by the anonymous one: nobody's, root's (the default) or everybody's. ESXi and Proxmox need none." enum:"none,root,all" placeholder:"none|root|all"`
	AnonUID  *uint32  `help:"The anonymous user; by default 65534." placeholder:"UID"`
	AnonGID  *uint32  `help:"The anonymous group; by default 65534." placeholder:"GID"`
	Secure   bool     `xor:"ports" help:"Deny calls from ports of 1024 and above, as a new rule does."`
	Insecure bool     `xor:"ports" help:"Allow those ports, as macOS' Finder and QEMU without root need. Any user of a client can then claim to be another."`

	ManageGIDs *bool `name:"manage-gids" negatable:"" help:"Look up the groups of users who are in more than 16, on the node that serves."`
}

func (shareExportCmd) examples() []example {
	return []example{{line: "pmsapp share export images --client 192.168.1.0/24 --squash none"}}
}

// Help implements kong.HelpProvider.
func (shareExportCmd) Help() string {
	return "A host's name in a rule is resolved only once, so a host with a new address needs a new rule. If a " +
		"host is also a node, the rule needs the host's own address in the network of the virtual address.\n\n" +
		"With --manage-gids, the nodes look up each user's groups themselves, and cache them for 5 minutes. The " +
		"nodes then need the same numeric user and group IDs as the clients.\n\n" +
		"If a client has a rule already, what you do not name stays."
}

func (cmd shareExportCmd) Run(e *env) error {
	clients, err := clientsOf(e.ctx, cmd.Client, net.DefaultResolver.LookupNetIP)
	if err != nil {
		return err
	}

	return e.call(func(c *api.Client) error {
		s, err := c.SetShareRule(e.ctx, cmd.Share, cmd.request(prefixes(clients)))
		if err != nil {
			return err
		}
		return e.show(s, func(w io.Writer) {
			for _, c := range clients {
				if c.typed != c.is {
					fmt.Fprintf(w, "%s is open to %s (%s).\n", s.Name, c.is, c.typed)
				}
			}
			for _, warning := range s.Warnings {
				fmt.Fprintf(w, "Warning: %s\n", warning)
			}
			for _, at := range s.Servers {
				fmt.Fprintln(w, at.MountCommand(s.Path))
			}
			e.mentionScript(w, s.Name)
		})
	})
}

// request returns the request for some clients of a share. It names only what was typed.
func (cmd shareExportCmd) request(clients []string) api.NewShareRule {
	r := api.NewShareRule{Clients: clients, Squash: *cmp.Or(cmd.Squash, new("")), AnonUID: cmd.AnonUID,
		AnonGID: cmd.AnonGID, ManageGIDs: cmd.ManageGIDs}

	if cmd.ReadOnly || cmd.Writable {
		r.ReadOnly = &cmd.ReadOnly
	}

	if cmd.Secure || cmd.Insecure {
		r.Secure = &cmd.Secure
	}

	isRoot := func(id *uint32) bool { return id != nil && *id == 0 }
	r.AnonRoot = isRoot(r.AnonUID) || isRoot(r.AnonGID)

	return r
}
