package cli

import (
	"io"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type userSessionsCmd struct {
	Name string `arg:"" help:"The user's name."`
	End  bool   `help:"End all of them: the user has to log in again everywhere."`
}

func (userSessionsCmd) examples() []example {
	return []example{{line: "pmsapp user sessions anna"}}
}

func (cmd userSessionsCmd) Run(e *env, c *api.Client) error {
	if cmd.End {
		if err := c.EndSessions(e.ctx, cmd.Name); err != nil {
			return err
		}
		return e.done("%s has to log in again everywhere.", cmd.Name)
	}
	all, err := c.UserSessions(e.ctx, cmd.Name)
	if err != nil {
		return err
	}
	return e.show(all, func(w io.Writer) {
		row(w, "LOGGED IN", "FROM", "UNTIL")
		for _, s := range all {
			row(w, s.Made.Local().Format(time.DateTime), s.From, s.Expires.Local().Format(time.DateTime))
		}
	})
}
