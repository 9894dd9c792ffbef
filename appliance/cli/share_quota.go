package cli

import (
	"errors"
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

type shareQuotaCmd struct {
	Share string  `arg:"" help:"The share's name."`
	Limit string  `arg:"" help:"A size, as in 20G. unlimited exempts a user from the default, and none removes the quota."`
	User  *string `help:"The number of the user. Without it, the default for each user is set." placeholder:"UID"`
}

func (shareQuotaCmd) examples() []example {
	return []example{
		{line: "pmsapp share quota office 20G"},
		{line: "pmsapp share quota office 50G --user 1000"},
	}
}

func (cmd shareQuotaCmd) Run(e *env) error {
	quota := api.SetQuota{Limit: cmd.Limit}
	if cmd.User != nil {
		quota.User = *cmd.User
	}
	if cmd.User != nil && quota.User == "" {
		return usageError{error: errors.New("--user is empty: name a user, or leave it out for the default")}
	}
	if err := settings.CheckQuotaUnit(cmd.Limit); err != nil {
		return usageError{error: err}
	}

	return e.call(func(c *api.Client) error {
		s, err := c.SetQuota(e.ctx, cmd.Share, quota)
		if err != nil {
			return err
		}

		return e.show(s, func(w io.Writer) {
			line := fieldPrinter(w)
			if len(s.Quotas) == 0 {
				line("quota", "none")
			}
			showUsers(line, s)
		})
	})
}

// showUsers prints the quotas of a share, and the space of its users.
func showUsers(line func(k, format string, a ...any), s api.Share) {
	if limit, exists := s.Quotas[api.DefaultUser]; exists {
		line("quota", "%s for each user by default, except root and the anonymous user", limit)
	}

	for _, u := range s.Users {
		text := humanize.Size(u.Used)
		if u.Limit > 0 {
			text += " of " + humanize.Size(u.Limit)
		} else if len(s.Quotas) > 0 {
			text += ", no limit"
		}

		if u.AtLimit {
			text += ", at the limit: writes are refused"
		} else if u.Near {
			text += ", near the limit"
		}

		line(fmt.Sprint("user ", u.UID), "%s", text)
	}
}
