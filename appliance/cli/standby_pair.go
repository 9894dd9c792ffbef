package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// standbyFlags are the settings of a standby.
type standbyFlags struct {
	Limit       *speed   `help:"Pull at most so many bytes a second, as in 2M; 0: no limit." placeholder:"SIZE"`
	Address     []string `help:"Where this site reaches the API of each storage node of the primary." type:"host-port" placeholder:"HOST:PORT,..."`
	Reserve     *int     `help:"Stop the runs when only so many percent of a pool are free: 6 to 50; at first 15." placeholder:"PERCENT"`
	KeepLast    *int     `help:"Keep the newest N recovery points; at first 4." placeholder:"N"`
	KeepHourly  *int     `help:"Keep the newest point of each of N hours; at first 24." placeholder:"N"`
	KeepDaily   *int     `help:"The same for days; at first 14." placeholder:"N"`
	KeepWeekly  *int     `help:"The same for weeks; at first 8." placeholder:"N"`
	KeepMonthly *int     `help:"The same for months." placeholder:"N"`
	KeepYearly  *int     `help:"The same for years." placeholder:"N"`
	KeepDeleted *int     `help:"Keep the last point of a deleted volume for so many days; at first 0, which is for ever." type:"days" placeholder:"DAYS"`
}

// settings returns the changes that the flags ask for. A rule without a flag keeps its number.
func (f standbyFlags) settings(e *env, c *api.Client) (api.SetStandby, error) {
	now, err := c.Standby(e.ctx)
	out := api.SetStandby{Limit: (*int64)(f.Limit), Addresses: f.Address, ReservePercent: f.Reserve,
		KeepDeletedDays: f.KeepDeleted}
	k := &now.Keep
	for rule, n := range map[*int]*int{&k.Last: f.KeepLast, &k.Hourly: f.KeepHourly, &k.Daily: f.KeepDaily,
		&k.Weekly: f.KeepWeekly, &k.Monthly: f.KeepMonthly, &k.Yearly: f.KeepYearly} {
		if n != nil {
			*rule, out.Keep = *n, k
		}
	}
	return out, err
}

type standbyPairCmd struct {
	standbyFlags
	DryRun bool `help:"Only show the size and the time of the first copy, and what it would overwrite."`
}

func (standbyPairCmd) examples() []example {
	return []example{
		{"Make this site the standby, and pull at most 2 MiB a second; paste the invitation:",
			"pmsapp standby pair --limit 2M"},
	}
}

// Help implements kong.HelpProvider.
func (standbyPairCmd) Help() string {
	return "With --yes, volumes that the primary has, too, are overwritten.\n\n" +
		"The primary keeps up to three snapshots of each volume for the standby. They expire if the standby does not " +
		"connect for 14 days, and a full pool deletes them first. At the standby, a copied volume is named " +
		"standby-ID, and gets its real name at the promotion. If another volume there already has that name, rename " +
		"it."
}

func (cmd standbyPairCmd) Run(e *env) error {
	token, err := readToken(e, "the invitation", "")
	if err != nil {
		return err
	}
	return e.call(func(c *api.Client) error {
		p := api.PairStandby{Token: token, DryRun: true}
		if p.SetStandby, err = cmd.settings(e, c); err != nil {
			return err
		}
		plan, err := c.PairStandby(e.ctx, p)
		if err != nil {
			return err
		}
		text := describePairPlan(plan)
		if cmd.DryRun {
			return e.show(plan, func(w io.Writer) { fmt.Fprintln(w, text) })
		}
		if !e.Yes && e.promptTerminal() == nil && (len(plan.Overwrites) > 0 || plan.Unencrypted) {
			return fmt.Errorf("%s\nUse --yes if that is what you want", text)
		}
		if err := e.confirm("Pair the sites?", func() (string, error) {
			return text, nil
		}); err != nil {
			return err
		}
		p.DryRun, p.Overwrite, p.Unencrypted = false, plan.Overwrites, plan.Unencrypted
		if plan, err = c.PairStandby(e.ctx, p); err != nil {
			return err
		}
		return e.show(plan, func(w io.Writer) {
			fmt.Fprintf(w, "This site is the standby of %s. pmsapp task list shows the first copy.\n", plan.Primary)
			for _, note := range plan.Notes {
				fmt.Fprintln(w, "Note:", note)
			}
		})
	})
}

func describePairPlan(p api.PairPlan) string {
	lines := []string{fmt.Sprintf("Site %s has %d volumes with %s, and this site has space for %s.", p.Primary,
		p.Volumes, humanize.Size(p.Bytes), humanize.Size(p.Free))}
	if len(p.Overwrites) == 0 {
		lines = append(lines,
			fmt.Sprintf("The first copy takes about %s at the limit, or at 20 Mbit/s if there is none.",
				seconds(p.Seconds)))
	} else {
		lines = append(lines, "These volumes of this site are demoted and overwritten: "+
			humanize.Listed(p.Overwrites, "and")+".",
			"A recovery point keeps what they have now. Only what differs is copied.")
	}
	if len(p.Removed) > 0 {
		lines = append(lines, "The primary does not list these any more, so a planned move back puts them into the "+
			"trash: "+humanize.Listed(p.Removed, "and")+".")
	}
	if p.Unencrypted {
		lines = append(lines, "The primary encrypts its disks, but this site does not.")
	}
	return strings.Join(lines, "\n")
}
