package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type userRemoveCmd struct {
	Name       string `arg:"" help:"The user's name."`
	Tokens     bool   `xor:"tokens" help:"Revoke the tokens that the user made, too."`
	KeepTokens bool   `xor:"tokens" help:"Leave those tokens valid, although the user may still have them."`
}

func (userRemoveCmd) examples() []example {
	return []example{{line: "pmsapp user remove anna"}}
}

func (cmd userRemoveCmd) Run(e *env, c *api.Client) error {
	if err := cmd.askAboutLast(e, c); err != nil {
		return err
	}
	out, err := cmd.remove(e, c)
	if err != nil {
		return err
	}
	return e.show(out, func(w io.Writer) { printRemovedUser(w, cmd.Name, out) })
}

func (cmd userRemoveCmd) remove(e *env, c *api.Client) (api.RemovedUser, error) {
	if cmd.KeepTokens {
		return c.RemoveUserKeepingTokens(e.ctx, cmd.Name)
	}

	return c.RemoveUser(e.ctx, cmd.Name, cmd.Tokens)
}

// askAboutLast asks the person at the terminal for confirmation before the last user with the role admin is removed.
func (cmd userRemoveCmd) askAboutLast(e *env, c *api.Client) error {
	t := e.terminal()
	if t == nil || e.Yes {
		return nil
	}
	all, err := c.Users(e.ctx)
	if err != nil {
		return err
	}
	admins, is := 0, false
	for _, u := range all {
		if u.Role == "admin" {
			admins++
			is = is || u.Name == cmd.Name
		}
	}
	if !is || admins > 1 {
		return nil
	}
	sure, err := e.askYesNo(t, cmd.Name+
		" is the last user with the role admin. Only who has the admin token can change "+
		"the cluster then. Remove "+cmd.Name+"?")
	if err == nil && !sure {
		err = errors.New("nothing was done")
	}
	return err
}

func printRemovedUser(w io.Writer, name string, out api.RemovedUser) {
	fmt.Fprintf(w, "%s is no user any more.\n", name)
	if len(out.Tokens) > 0 {
		fmt.Fprintf(w, "These tokens, which %s has made, go on: %s. pmsapp token remove TOKEN ends one.\n", name,
			strings.Join(out.Tokens, ", "))
	}
	for _, site := range out.Pairs {
		fmt.Fprintf(w, "The standby pair with site %s, which %s has made, goes on. pmsapp standby remove ends it.\n",
			escapeControls(site), name)
	}
	if out.WasAdmin {
		fmt.Fprintf(w, "%s was an admin, and may know the admin token, too: pmsapp admin token --new ends it.\n", name)
	}
	if out.NoAdmin {
		fmt.Fprintln(w, "No user is left with the role admin: only who has the admin token can change the cluster.")
	}
}
