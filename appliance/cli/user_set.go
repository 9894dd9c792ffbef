package cli

import (
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type userSetCmd struct {
	Name string `arg:"" help:"The user's name."`
	roleFlags
	KeepTokens bool `help:"Let the tokens stay valid that the user has created as an admin."`
}

func (userSetCmd) examples() []example {
	return []example{{line: "pmsapp user set anna --role operator"}}
}

// Help implements kong.HelpProvider.
func (userSetCmd) Help() string {
	return "The user keeps the password, the second factor and all sessions, which have the new role at once."
}

func (cmd userSetCmd) Run(e *env, c *api.Client) error {
	role := api.NewRole{Role: cmd.Role, Prefix: cmd.Prefix, KeepTokens: cmd.KeepTokens}
	u, err := c.SetRole(e.ctx, cmd.Name, role)
	if err != nil {
		return err
	}

	return e.show(u, func(w io.Writer) { fmt.Fprintf(w, "%s has the role %s now.\n", u.Name, u.Role) })
}
