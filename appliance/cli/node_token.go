package cli

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type nodeTokenCmd struct {
	Witness bool   `help:"The machine is to be a witness: it votes and has no pools."`
	List    bool   `help:"List the join tokens and who has used them, instead of making one."`
	End     string `name:"revoke" former:"end" help:"Revoke the join token with this ID, instead of making one. A machine that has used it and is no node yet does not become one." placeholder:"ID"`
}

func (nodeTokenCmd) examples() []example {
	return []example{{"Let one more machine join:", "pmsapp node token"}}
}

func (cmd nodeTokenCmd) Run(e *env) error {
	if cmd.List && cmd.End != "" || cmd.Witness && (cmd.List || cmd.End != "") {
		return usageError{error: errors.New("give only one of --witness, --list and --revoke ID")}
	}
	return e.call(func(c *api.Client) error {
		switch {
		case cmd.List:
			all, err := c.JoinTokens(e.ctx)
			if err != nil {
				return err
			}
			return e.show(all, func(w io.Writer) { joinTokenTable(w, all, time.Now()) })
		case cmd.End != "":
			if err := c.EndJoinToken(e.ctx, cmd.End); err != nil {
				return err
			}
			return e.done("Nobody can join with the token %s any more.", cmd.End)
		}
		t, err := c.NewToken(e.ctx, cmd.Witness)
		if err != nil {
			return err
		}
		return e.show(t, func(w io.Writer) { fmt.Fprintln(w, t.Token) })
	})
}

func joinTokenTable(w io.Writer, all []api.JoinToken, now time.Time) {
	row(w, "ID", "FOR", "EXPIRES", "USED", "BY", "FROM")
	for _, t := range all {
		role := "storage node"
		if t.Witness {
			role = "witness"
		}
		expires := t.Expires.Local().Format(time.DateTime)
		if t.Expires.Before(now) {
			expires = "expired"
		}
		used, by, from := "no", "", ""
		if u := t.Used; u != nil {
			used, by, from = "yes", u.Node, u.From
			if !u.Time.IsZero() {
				used = u.Time.Local().Format(time.DateTime)
			}
			if u.Node == "" {
				by = fmt.Sprintf("%q, no node", u.Name)
			}
		}
		row(w, t.ID, role, expires, used, by, from)
	}
}
