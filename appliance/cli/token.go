package cli

import (
	"fmt"
	"io"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/ownfile"
)

// tokenCmds are the commands about tokens for the API.
type tokenCmds struct {
	List   tokenListCmd   `cmd:"" help:"List the tokens."`
	Add    tokenAddCmd    `cmd:"" help:"Make a token for a program, with a role."`
	Set    tokenSetCmd    `cmd:"" help:"Renew a token, or change the quota or the hosts of a plugin's token."`
	Remove tokenRemoveCmd `cmd:"" help:"Revoke a token, at once and everywhere."`
}

type tokenListCmd struct{}

func (tokenListCmd) Run(e *env, c *api.Client) error {
	all, err := c.Tokens(e.ctx)
	if err != nil {
		return err
	}
	return e.show(all, func(w io.Writer) {
		row(w, "TOKEN", "ROLE", "NAMES", "MADE", "EXPIRES", "MADE BY", "QUOTA", "HOSTS")
		for _, t := range all {
			row(w, t.Name, t.Role, namesOf(t.Prefix), t.Made.Local().Format(time.DateTime), expiryOf(t),
				t.MadeBy, quotaOf(t), hostsOfToken(t))
		}
	})
}

func expiryOf(t api.Access) string {
	if t.Expires.IsZero() {
		return "never"
	}

	return t.Expires.Local().Format(time.DateTime)
}

type tokenAddCmd struct {
	Name string `arg:"" help:"What the token is for: letters, digits and hyphens."`
	roleFlags
	Days int    `help:"For how many days it is good; by default until it is removed." type:"days" placeholder:"DAYS"`
	Out  string `help:"The file that gets it, readable by its owner alone; by default it is printed." type:"path" placeholder:"FILE"`

	Quota sizeWithUnit `help:"For a plugin: how large all volumes and shares with its prefix may be together, as in 2T." placeholder:"SIZE"`
	Host  []string     `help:"For a plugin: a host to which it may map volumes; repeat it for several." placeholder:"HOST"`
}

func (tokenAddCmd) examples() []example {
	return []example{{line: "pmsapp token add prometheus --role read-only --out FILE"}}
}

// Help implements kong.HelpProvider.
func (tokenAddCmd) Help() string {
	return "pmsapp status warns 14 days before a token expires, if it was used in the last five weeks."
}

func (cmd tokenAddCmd) Run(e *env, c *api.Client) error {
	t, err := c.AddToken(e.ctx, api.NewAccess{Name: cmd.Name, Role: cmd.Role, Prefix: cmd.Prefix,
		Valid: int64(cmd.Days) * 24 * 60 * 60, Quota: int64(cmd.Quota), Hosts: api.HostList(cmd.Host)})
	if err != nil {
		return err
	}
	if cmd.Out != "" {
		if err := ownfile.Replace(cmd.Out, []byte(t.Token+"\n")); err != nil {
			return fmt.Errorf("%w: the token was made but not saved, so nobody can use it; pmsapp token remove "+
				"%s deletes it", err, cmd.Name)
		}
		return e.show(t.Access, func(w io.Writer) { fmt.Fprintf(w, "The token is in %s.\n", cmd.Out) })
	}
	return e.show(t, func(w io.Writer) { fmt.Fprintln(w, t.Token) })
}

type tokenRemoveCmd struct {
	Name string `arg:"" help:"The token's name."`
}

func (tokenRemoveCmd) examples() []example {
	return []example{{line: "pmsapp token remove prometheus"}}
}

func (cmd tokenRemoveCmd) Run(e *env, c *api.Client) error {
	if err := c.RemoveToken(e.ctx, cmd.Name); err != nil {
		return err
	}
	return e.done("The token %s has ended.", cmd.Name)
}
