package cli

import (
	"io"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// upsCmds are the commands about the uninterruptible power supplies of the nodes.
type upsCmds struct {
	List   upsListCmd   `cmd:"" help:"List the UPS of each node."`
	Set    upsSetCmd    `cmd:"" help:"Set the UPS of the nodes, after they have tried it."`
	Remove upsRemoveCmd `cmd:"" help:"Let nodes follow no UPS."`
	Reset  upsResetCmd  `cmd:"" help:"Let nodes follow the UPS in their configuration files again."`
}

type upsListCmd struct{}

func (upsListCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error { return e.showUPS(c.UPS(e.ctx)) })
}

type upsSetCmd struct {
	Name         string         `arg:"" help:"The UPS and its NUT server, as in ups@10.0.0.5."`
	Node         string         `help:"Only this node; by default all, the witness included." placeholder:"NODE"`
	User         string         `help:"The user in upsd.users, so that NUT waits for the node. The password is read from standard input." placeholder:"NAME"`
	PasswordFile string         `help:"Read the password from this file." type:"existingfile" placeholder:"FILE"`
	Feeds        string         `help:"What shuts down when the battery is low: cluster or node; by default as before, or cluster." placeholder:"WHAT"`
	Wait         *time.Duration `help:"How long hosts may take to shut down after that; by default as before, or 1m." placeholder:"DURATION"`
}

func (upsSetCmd) examples() []example {
	return []example{
		{line: "pmsapp ups set ups@10.0.0.5 --user pmsapp"},
		{"Give the witness in another room its own UPS:", "pmsapp ups set small@10.0.0.6 --node witness --feeds node"},
	}
}

// Help implements kong.HelpProvider.
func (upsSetCmd) Help() string {
	return "If all nodes share one UPS, new nodes inherit that setting.\n\n" +
		"In NUT's file upsd.users, write a # in the password as \\#."
}

func (cmd upsSetCmd) Run(e *env) error {
	wanted := api.SetUPS{Node: cmd.Node, Name: cmd.Name, User: cmd.User, Feeds: cmd.Feeds}
	if cmd.Wait != nil {
		wanted.Seconds = new(int(cmd.Wait.Seconds()))
	}

	if cmd.User != "" || cmd.PasswordFile != "" {
		lines, err := secretLines(e, "the password", cmd.PasswordFile, 1)
		if err != nil {
			return err
		}

		wanted.Password = lines[0]
	}

	return e.call(func(c *api.Client) error { return e.showUPS(c.SetUPS(e.ctx, wanted)) })
}

// upsRemovalFlags are the flags of the commands that take a UPS away.
type upsRemovalFlags struct {
	Node string `help:"Only this node; by default all." placeholder:"NODE"`
}

type upsRemoveCmd struct{ upsRemovalFlags }

func (upsRemoveCmd) examples() []example {
	return []example{{line: "pmsapp ups remove --node witness"}}
}

type upsResetCmd struct{ upsRemovalFlags }

func (cmd upsRemoveCmd) Run(e *env) error { return cmd.remove(e, api.RemoveUPSQuery{Node: cmd.Node}) }

func (cmd upsResetCmd) Run(e *env) error {
	return cmd.remove(e, api.RemoveUPSQuery{Node: cmd.Node, Reset: true})
}

func (f upsRemovalFlags) remove(e *env, q api.RemoveUPSQuery) error {
	return e.call(func(c *api.Client) error {
		return e.showUPS(c.RemoveUPS(e.ctx, q))
	})
}

// showUPS prints the UPS of each node. If err is not nil, it only returns err.
func (e *env) showUPS(all []api.NodeUPS, err error) error {
	if err != nil {
		return err
	}

	return e.show(all, func(w io.Writer) {
		row(w, "NODE", "UPS", "USER", "FEEDS", "WAIT", "SET BY", "FAULT")
		for _, u := range all {
			name, wait := "-", ""
			if u.Name != "" {
				name, wait = u.Name, (time.Duration(u.Seconds) * time.Second).String()
			}

			row(w, u.Node, name, u.User, u.Feeds, wait, setBy(u.Source), strings.Join(u.Faults, "; "))
		}
	})
}
