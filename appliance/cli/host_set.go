package cli

import (
	"cmp"
	"errors"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type hostSetCmd struct {
	Host   string `arg:"" help:"The host's name."`
	Beside string `placeholder:"NODE|none|auto" name:"local-node" help:"The node that runs on the host's machine; none: no node does; auto: measure it."`
	Paths  string `enum:",virtual,nodes,redirect" default:"" placeholder:"virtual|nodes|redirect" help:"By which portals it comes: virtual (the virtual address), nodes (each node's own, with multipath) or redirect (any node's own, without). Its sessions go on."`
	addressFlag
}

func (hostSetCmd) examples() []example {
	return []example{
		{"Set which node runs on a host's machine:", "pmsapp host set pve1 --local-node node1"},
		{"Let a host with multipath use the portals of all nodes:", "pmsapp host set pve1 --paths nodes"},
		{"Set from where a host may log in:", "pmsapp host set pve1 --address 192.168.1.21"},
	}
}

// Help implements kong.HelpProvider.
func (hostSetCmd) Help() string {
	return "With --paths nodes, a node that has been cut off from all others for 5 s reports its port as " +
		"standby, so that multipath stops using it. It does not do so if it has a volume's only in-sync replica."
}

func (cmd hostSetCmd) Run(e *env) error {
	if cmd.Beside == "" && cmd.Paths == "" && cmd.Address == nil {
		return usageError{error: errors.New("name what is to change: --address, --local-node or --paths")}
	}
	return e.call(func(c *api.Client) error {
		// Validate the settings with a dry run first, so that an invalid setting does not leave the change half
		// applied.
		if hasSeveralSettings(cmd.Address != nil, cmd.Paths != "", cmd.Beside != "") {
			rest := api.Rehearsal{Host: cmd.Host, Paths: cmd.Paths, Beside: cmd.Beside}
			if err := c.Rehearse(e.ctx, rest); err != nil {
				return err
			}
		}
		// With --json only one result is printed: that of the last change.
		if cmd.Address != nil {
			h, err := cmd.setAddresses(e, c)
			if err == nil && (!e.JSON || cmd.Beside == "" && cmd.Paths == "") {
				err = e.done("%s may log in%s.", h.Name, cmp.Or(fromText(h.Addresses), " from any address"))
			}
			if err != nil {
				return err
			}
		}
		if cmd.Paths != "" {
			h, err := c.SetPaths(e.ctx, cmd.Host, cmd.Paths)
			if err == nil && (!e.JSON || cmd.Beside == "") {
				err = e.pathsSet(h)
			}
			if err != nil {
				return err
			}
		}
		if cmd.Beside == "" {
			return nil
		}
		return e.printLeaderAffinity(c.PlaceHost(e.ctx, cmd.Host, cmd.Beside))
	})
}

func (cmd hostSetCmd) setAddresses(e *env, c *api.Client) (api.Host, error) {
	return c.SetHostAddresses(e.ctx, cmd.Host, cmd.Address)
}

// pathsSet prints through which iSCSI portals a host connects from now on.
func (e *env) pathsSet(h api.Host) error {
	const find = "Have it look for its targets again, and log in to them."
	switch h.Paths {
	case "nodes":
		return e.done("%s uses the portals of all nodes now, with multipath. %s", h.Name, find)
	case "redirect":
		return e.done("%s uses the portal of any node now. %s", h.Name, find)
	}
	return e.done("%s uses the virtual address now, if the cluster has one. %s", h.Name, find)
}
