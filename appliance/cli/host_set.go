package cli

import (
	"cmp"
	"errors"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type hostSetCmd struct {
	Host   string   `arg:"" help:"The host's name."`
	Beside string   `placeholder:"NODE|none|auto" name:"local-node" help:"The node that runs on the host's machine; none: no node does; auto: measure it."`
	Paths  string   `enum:",virtual,nodes,redirect" default:"" placeholder:"virtual|nodes|redirect" help:"By which portals it comes: virtual (the virtual address), nodes (each node's own, with multipath) or redirect (any node's own, without). Its sessions go on."`
	IQN    []string `name:"iqn" help:"Its iSCSI name, in place of all that it has; repeat it for several." type:"initiators" placeholder:"IQN"`
	hostCHAPFlags
	NoCHAP   bool `name:"no-chap" help:"Let it log in without CHAP."`
	NoMutual bool `name:"no-mutual" help:"Switch only mutual CHAP off."`
	addressFlag
}

func (hostSetCmd) examples() []example {
	return []example{
		{line: "pmsapp host set pve1 --local-node node1"},
		{line: "pmsapp host set pve1 --paths nodes"},
		{line: "pmsapp host set pve1 --address 192.168.1.21"},
		{"Give a host a new CHAP secret:", "pmsapp host set pve1 --chap-user pve1"},
		{"Give a reinstalled host its LUNs back:", "pmsapp host set pve1 --iqn iqn.1993-08.org.debian:01:def"},
	}
}

// Help implements kong.HelpProvider.
func (hostSetCmd) Help() string {
	return "A new CHAP secret ends no session, but the host needs it at its next login, also after a failover. A new " +
		"CHAP name ends all sessions of the host."
}

func (cmd hostSetCmd) Run(e *env) error {
	chap, mutual, err := cmd.secrets(e)
	if err != nil {
		return err
	}

	login := api.HostLogin{IQNs: cmd.IQN, CHAPUser: cmd.CHAPUser, CHAPSecret: chap, MutualUser: cmd.MutualUser,
		MutualSecret: mutual, NoCHAP: cmd.NoCHAP, NoMutual: cmd.NoMutual, Addresses: cmd.Address}
	hasLogin := cmd.IQN != nil || chap+mutual != "" || cmd.NoCHAP || cmd.NoMutual
	if cmd.Beside == "" && cmd.Paths == "" && cmd.Address == nil && !hasLogin {
		return usageError{error: errors.New("name what is to change: --iqn, --chap-user, --address, --local-node or " +
			"--paths")}
	}

	return e.call(func(c *api.Client) error {
		// Validate the settings with a dry run first, so that an invalid setting does not leave the change half
		// applied.
		if hasSeveralSettings(cmd.Address != nil || hasLogin, cmd.Paths != "", cmd.Beside != "") {
			rest := api.Rehearsal{Host: cmd.Host, Paths: cmd.Paths, Beside: cmd.Beside}
			if err := c.Rehearse(e.ctx, rest); err != nil {
				return err
			}
		}
		// With --json only one result is printed: that of the last change.
		if hasLogin {
			h, err := c.SetHostLogin(e.ctx, cmd.Host, login)
			if err == nil && (!e.JSON || cmd.Beside == "" && cmd.Paths == "") {
				err = e.loginSet(h, chap+mutual != "")
			}
			if err != nil {
				return err
			}
		} else if cmd.Address != nil {
			h, err := c.SetHostAddresses(e.ctx, cmd.Host, cmd.Address)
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

// loginSet prints how a host logs in from now on.
func (e *env) loginSet(h api.Host, hasNewSecret bool) error {
	how := strings.Join(h.IQNs, " or ") + fromText(h.Addresses)
	if h.CHAPUser == "" {
		return e.done("%s logs in as %s, without CHAP.", h.Name, how)
	}

	next := ""
	if hasNewSecret {
		next = " Give it the new secret now, and let it log in again: it cannot follow a failover with the old one."
	}

	return e.done("%s logs in as %s, with the CHAP name %s.%s", h.Name, how, h.CHAPUser, next)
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
