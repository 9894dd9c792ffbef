package cli

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// maxTokenDays is the longest validity that the cluster accepts.
const maxTokenDays = 100 * 365

type tokenSetCmd struct {
	Name       string        `arg:"" help:"The token's name."`
	Days       *int          `help:"Renew it, also after its expiry: it is good for so many days from now on, or with 0 until it is removed." type:"days" placeholder:"DAYS"`
	Quota      *sizeWithUnit `help:"How large all volumes and shares with its prefix may be together, as in 2T." placeholder:"SIZE" xor:"quota"`
	NoQuota    bool          `help:"Remove its quota." xor:"quota"`
	AddHost    []string      `help:"Let it map volumes to this host; repeat it for several." placeholder:"HOST"`
	RemoveHost []string      `help:"Take this host from its list; repeat it for several." placeholder:"HOST"`
}

func (tokenSetCmd) examples() []example {
	return []example{
		{line: "pmsapp token set proxmox --quota 2T"},
		{"Renew a token for a year:", "pmsapp token set proxmox --days 365"},
	}
}

// Help implements kong.HelpProvider.
func (tokenSetCmd) Help() string {
	return "The quota counts all volumes with the token's prefix, whoever has created them. Snapshots and the trash " +
		"do not count. A plugin can neither exceed the limit of over-subscription nor delete scheduled snapshots.\n\n" +
		"A plugin can map volumes to hosts whose names begin with its prefix, and to the hosts in its token's list. " +
		"While that list is empty, it can also use hosts that no other owner uses."
}

func (cmd tokenSetCmd) Run(e *env) error {
	change := api.SetAccess{Quota: (*int64)(cmd.Quota)}
	if cmd.NoQuota {
		change.Quota = new(int64(0))
	}
	if cmd.Days != nil {
		if *cmd.Days < 0 || *cmd.Days > maxTokenDays {
			return usageError{error: fmt.Errorf("--days: %d is not 0 to %d", *cmd.Days, maxTokenDays)}
		}

		change.Valid = new(int64(*cmd.Days) * 24 * 60 * 60)
	}
	withHosts := len(cmd.AddHost)+len(cmd.RemoveHost) > 0
	if change.Quota == nil && change.Valid == nil && !withHosts {
		return errors.New("nothing is to be changed: use --days, --quota, --no-quota, --add-host or --remove-host")
	}
	return e.call(func(c *api.Client) error {
		if withHosts {
			all, err := c.Tokens(e.ctx)
			if err != nil {
				return err
			}
			hosts, err := cmd.hosts(all)
			if err != nil {
				return err
			}
			change.Hosts = &hosts
		}
		t, err := c.SetToken(e.ctx, cmd.Name, change)
		if err != nil {
			return err
		}
		return e.show(t, func(w io.Writer) {
			if change.Valid != nil {
				fmt.Fprintf(w, "The token %s is renewed. Expires: %s.\n", t.Name, expiryOf(t))
			}
			if change.Quota != nil || withHosts {
				row(w, "TOKEN", "QUOTA", "HOSTS")
				row(w, t.Name, quotaOf(t), hostsOfToken(t))
			}
		})
	})
}

// hosts returns the list of hosts that the token is to have.
func (cmd tokenSetCmd) hosts(all []api.Access) ([]string, error) {
	i := slices.IndexFunc(all, func(t api.Access) bool { return t.Name == cmd.Name })
	if i < 0 {
		return nil, fmt.Errorf("there is no token %q: pmsapp token list shows them", cmd.Name)
	}
	hosts := append(append([]string{}, api.HostNames(all[i].Hosts)...), cmd.AddHost...)
	for _, h := range cmd.RemoveHost {
		if !slices.Contains(hosts, h) {
			return nil, fmt.Errorf("%q is not among the hosts of token %s: pmsapp token list shows them", h, cmd.Name)
		}
	}
	slices.Sort(hosts)
	return slices.DeleteFunc(slices.Compact(hosts), func(h string) bool {
		return slices.Contains(cmd.RemoveHost, h)
	}), nil
}

// quotaOf says how much of its quota a token uses.
func quotaOf(t api.Access) string {
	if t.Quota == 0 {
		return "none"
	}
	return humanize.Size(t.QuotaUsed) + " of " + humanize.Size(t.Quota)
}

// hostsOfToken says to which hosts a token may map volumes.
func hostsOfToken(t api.Access) string {
	switch {
	case t.Prefix == "":
		return "any"
	case t.Hosts == nil:
		return t.Prefix + "*, and unused ones"
	}
	return t.Prefix + "*, " + strings.Join(*t.Hosts, ", ")
}
