package cli

import (
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type shareExportCmd struct {
	Share    string   `arg:"" help:"The share's name."`
	Client   []string `required:"" sep:"none" help:"An address, a network (192.0.2.0/24, 192.0.2.*) or a host's name, which this machine looks up now; repeat it, or separate several by commas. The most specific one that has a client's address counts." placeholder:"CLIENT"`
	ReadOnly bool     `help:"Clients may not change anything."`
	Squash   string   `help:"Root squash, or whose identity is replaced by the anonymous one: nobody's, root's or everybody's. ESXi and Proxmox need none." enum:"none,root,all" default:"root"`
	AnonUID  uint32   `help:"The anonymous user." default:"65534" placeholder:"UID"`
	AnonGID  uint32   `help:"The anonymous group." default:"65534" placeholder:"GID"`
	Secure   bool     `help:"Deny calls from ports of 1024 and above, which any user of a host may use. macOS then mounts with -o resvport."`

	ManageGIDs bool `name:"manage-gids" help:"Look up the groups of users who are in more than 16, on the node that serves."`
}

func (shareExportCmd) examples() []example {
	return []example{{"Let clients mount a share:", "pmsapp share export images --client 192.168.1.0/24 --squash none"}}
}

// Help implements kong.HelpProvider.
func (shareExportCmd) Help() string {
	return "A host's name in a rule is resolved only once, so a host with a new address needs a new rule. If a " +
		"host is also a node, the rule needs the host's own address in the network of the virtual address.\n\n" +
		"With --manage-gids, the nodes look up each user's groups themselves, and cache them for 5 minutes. The " +
		"nodes then need the same numeric user and group IDs as the clients.\n\n" +
		"With --secure, QEMU's built-in NFS client must run as root."
}

func (cmd shareExportCmd) Run(e *env) error {
	clients, err := clientsOf(e.ctx, cmd.Client, net.DefaultResolver.LookupNetIP)
	if err != nil {
		return err
	}
	rule := api.ShareRule{ReadOnly: cmd.ReadOnly, Squash: cmd.Squash, AnonUID: cmd.AnonUID, AnonGID: cmd.AnonGID,
		Secure: cmd.Secure, ManageGIDs: cmd.ManageGIDs}
	rule.AnonRoot = cmd.Squash != "none" && min(cmd.AnonUID, cmd.AnonGID) == 0

	return e.call(func(c *api.Client) error {
		before, err := c.Share(e.ctx, cmd.Share)
		if err != nil {
			return err
		}
		effect := strings.TrimSpace(describeStricter(before.Rules, prefixes(clients), rule) + " " +
			describeLooser(before.Rules, prefixes(clients), rule))
		s, err := c.ExportShareTo(e.ctx, cmd.Share, prefixes(clients), rule)
		if err != nil {
			return err
		}
		return e.show(s, func(w io.Writer) {
			for _, c := range clients {
				if c.typed != c.is {
					fmt.Fprintf(w, "%s is open to %s (%s).\n", s.Name, c.is, c.typed)
				}
			}
			if effect != "" { // a script got no prompt, so print the effect now
				fmt.Fprintln(w, effect)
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

// describeStricter describes the rights that NFS clients have under the current rules, and would lose under a new rule.
// The text is shown both before and after the change. It is empty if the clients lose nothing.
func describeStricter(rules []api.ShareRule, clients []string, rule api.ShareRule) string {
	var all []string
	for _, client := range clients {
		old, any := ruleOf(rules, client)
		if !any {
			continue
		}
		if rule.ReadOnly && !old.ReadOnly {
			all = append(all, fmt.Sprintf("%s can only read from now on, and could write before.", client))
		}
		if old.Squash == "none" && rule.Squash != "none" || old.Squash == "root" && rule.Squash == "all" {
			all = append(all, fmt.Sprintf("%s gets --squash %s in place of --squash %s: hypervisors, which are root, "+
				"cannot use their disks any more.", client, rule.Squash, old.Squash))
		}
		if rule.Secure && !old.Secure {
			all = append(all, fmt.Sprintf("%s is refused from now on where it calls from ports of 1024 and above.",
				client))
		}
	}
	return strings.Join(all, " ")
}

// describeLooser describes the rights that NFS clients would gain if a new rule replaced their current one. The new
// rule replaces the old one entirely, so omitting a flag may lift a restriction by accident. The result is empty if no
// restriction is lifted.
func describeLooser(rules []api.ShareRule, clients []string, rule api.ShareRule) string {
	strict := map[string]int{"none": 0, "root": 1, "all": 2}
	var all []string
	for _, client := range clients {
		old, _ := ruleOf(rules, client)
		is, err := api.ParseClients(client)
		of, other := api.ParseClients(old.Client)
		if err != nil || other != nil || is != of { // the new rule replaces only a rule for the very same prefix
			continue
		}
		if old.ReadOnly && !rule.ReadOnly {
			all = append(all, fmt.Sprintf("%s may change files from now on: the former rule had --read-only.", client))
		}
		if strict[old.Squash] > strict[rule.Squash] {
			all = append(all, fmt.Sprintf("%s gets --squash %s in place of --squash %s: more of its users have their "+
				"own rights in the share.", client, rule.Squash, old.Squash))
		}
		if old.Secure && !rule.Secure {
			all = append(all, fmt.Sprintf("Any user of %s may call the share from now on: the former rule had "+
				"--secure.", client))
		}
	}
	return strings.Join(all, " ")
}

// ruleOf returns the rule that applies to a client, which is an address or a prefix: the most specific rule that
// covers it. The second result is false if no rule covers the client.
func ruleOf(rules []api.ShareRule, client string) (rule api.ShareRule, any bool) {
	is, err := api.ParseClients(client)
	if err != nil {
		return rule, false // the API refuses such a client later, with a message
	}
	bits := -1
	for _, r := range rules {
		of, err := api.ParseClients(r.Client)
		if err == nil && of.Bits() > bits && of.Bits() <= is.Bits() && of.Contains(is.Addr()) {
			rule, bits = r, of.Bits()
		}
	}
	return rule, bits >= 0
}
