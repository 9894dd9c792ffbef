package cli

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// standbyCmds are the commands about a pair of sites.
type standbyCmds struct {
	Show    standbyShowCmd    `cmd:"" help:"Show the role of this site, and its recovery points."`
	Invite  standbyInviteCmd  `cmd:"" help:"At the primary: make the invitation with which another site becomes the standby."`
	Pair    standbyPairCmd    `cmd:"" help:"Make this site the standby of the site that has made an invitation."`
	Set     standbySetCmd     `cmd:"" help:"Change the rate limit, the retention, the addresses of the primary, or what a cold start does."`
	Demote  standbyDemoteCmd  `cmd:"" help:"At the primary: suspend the exports for a planned move."`
	Promote standbyPromoteCmd `cmd:"" help:"At the standby: make this site the primary."`
	Confirm standbyConfirmCmd `cmd:"" help:"Declare this site the only primary, after a restore of its catalog or the loss of the other site."`
	Delete  standbyDeleteCmd  `cmd:"" help:"Delete a recovery point."`
	Remove  standbyRemoveCmd  `cmd:"" help:"End the pair at this site. The recovery points stay."`
}

type standbyShowCmd struct{}

func (standbyShowCmd) Run(e *env, c *api.Client) error {
	s, err := c.Standby(e.ctx)
	if err != nil {
		return err
	}
	return e.show(s, func(w io.Writer) { showStandby(w, s) })
}

func showStandby(w io.Writer, s api.Standby) {
	if showStandbyStatus(w, &s); s.Role == api.SiteUnpaired {
		fmt.Fprintln(w, "This site is not paired. pmsapp standby invite at the primary site begins a pair.")
	}
	if s.EverySeconds > 0 {
		fmt.Fprintf(w, "Volumes: %s, every %s.\n", strings.Join(s.Volumes, " "), seconds(float64(s.EverySeconds)))
	}
	showOwnVolumes(w, s.OwnVolumes)
	if s.Role == api.SiteStandby {
		limit := "no limit"
		if s.Limit > 0 {
			limit = "at most " + humanize.Size(s.Limit) + " a second"
		}
		fmt.Fprintf(w, "It pulls from %s, with %s.\n", strings.Join(s.Addresses, ", "), limit)
		fmt.Fprintf(w, "It keeps: %s.\n", describeStandbyKeep(s.Keep))
		if s.KeepDeletedDays > 0 {
			fmt.Fprintf(w, "It keeps a deleted volume for %d days.\n", s.KeepDeletedDays)
		}
		if s.ReservePercent > 0 {
			fmt.Fprintf(w, "It leaves %d %% of each pool free.\n", s.ReservePercent)
		}
	}
	showPromotionNotes(w, s)
	if len(s.Points) == 0 {
		return
	}
	fmt.Fprintln(w)
	row(w, "POINT", "TIME", "VOLUMES", "PINNED", "BEHIND", "SIZE")
	for _, p := range s.Points {
		behind := namesBehind(p.Behind)
		if len(p.Only) > 0 {
			behind = "all but " + strings.Join(p.Only, " ")
		}
		row(w, p.Name, p.Time.Local().Format(time.DateTime), fmt.Sprint(p.Volumes), p.Pinned, behind,
			humanize.Size(p.Bytes))
	}
	showNeededSpace(w, s.Points)
}

func showPromotionNotes(w io.Writer, s api.Standby) {
	switch {
	case len(s.NotPromoted) > 0:
		fmt.Fprintf(w, "Only a part of recovery point %s was promoted.\n", s.Promoted)
	case s.Promoted != "":
		fmt.Fprintf(w, "This site was promoted with recovery point %s.\n", s.Promoted)
	}
	for _, line := range describeNotPromoted(s.NotPromoted) {
		fmt.Fprintln(w, line)
	}
	for _, note := range s.Notes {
		fmt.Fprintln(w, "Note:", note)
	}
}

func describeStandbyKeep(k api.StandbyKeep) string {
	var rules []string
	for i, n := range []int{k.Last, k.Hourly, k.Daily, k.Weekly, k.Monthly, k.Yearly} {
		if n > 0 {
			rules = append(rules, fmt.Sprint(n, " ", []string{"last", "hourly", "daily", "weekly", "monthly",
				"yearly"}[i]))
		}
	}
	return strings.Join(rules, ", ")
}

func namesBehind(all []api.VolumeBehind) string {
	var names []string
	for _, b := range all {
		names = append(names, b.Volume)
	}
	return strings.Join(names, " ")
}

// describeInstant returns the time of a recovery point, and its age.
func describeInstant(t time.Time) string {
	age := max(time.Since(t), 0)
	switch minutes := int(age.Minutes()); {
	case minutes == 0:
		return t.Local().Format("15:04") + ", less than a minute ago"
	case minutes == 1:
		return t.Local().Format("15:04") + ", 1 minute ago"
	case minutes < 120:
		return fmt.Sprintf("%s, %d minutes ago", t.Local().Format("15:04"), minutes)
	}
	return fmt.Sprintf("%s, %d hours ago", t.Local().Format("2006-01-02 15:04"), int(age.Hours()))
}

func describeBehind(b api.VolumeBehind) string {
	text := b.Volume + " is missing"
	if b.Unreadable > 0 {
		text = fmt.Sprintf("%s has zeros for up to %s that the primary cannot read", b.Volume,
			humanize.Size(b.Unreadable))
	} else if !b.Time.IsZero() {
		text = b.Volume + " is of " + describeInstant(b.Time)
	}
	if b.Why != "" {
		text += ": " + b.Why
	}
	return text
}

// showStandbyStatus prints the lines that the status has about a pair of sites. s may be nil.
func showStandbyStatus(w io.Writer, s *api.Standby) {
	if s == nil || s.Role == api.SiteUnpaired {
		return
	}
	role := map[string]string{
		api.SiteInvited:     "the primary, and no standby has used its invitation yet",
		api.SitePrimary:     "the primary",
		api.SiteDemoted:     "demoted",
		api.SiteUnconfirmed: "suspended until an admin confirms that it is the primary",
		api.SiteStandby:     "the standby",
		api.SitePromoting:   "being promoted (" + s.Promotion + ")",
		api.SiteDetached:    "not paired, and keeps recovery points",
	}[s.Role]
	if fmt.Fprintf(w, "This site is %s.", cmp.Or(role, s.Role)); s.Peer != "" {
		fmt.Fprintf(w, " The other site is %s.", s.Peer)
	}
	fmt.Fprintln(w)
	switch {
	case !s.Point.IsZero():
		fmt.Fprintf(w, "Recovery point: %s.\n", describeInstant(s.Point))
	case s.Role == api.SiteStandby || s.Role == api.SitePrimary && s.Former == "":
		fmt.Fprintln(w, "Recovery point: none yet. pmsapp task list at the standby shows the first copy.")
	}
	if !s.WholePoint.IsZero() && !s.WholePoint.Equal(s.Point) {
		fmt.Fprintf(w, "Newest whole recovery point: %s.\n", describeInstant(s.WholePoint))
	}
	const most = 5
	for _, b := range s.Behind[:min(len(s.Behind), most)] {
		fmt.Fprintf(w, "Behind: %s.\n", describeBehind(b))
	}
	if len(s.Behind) > most {
		fmt.Fprintf(w, "Behind: %d more volumes.\n", len(s.Behind)-most)
	}
	for _, line := range [][2]string{{"Trouble", s.Trouble}, {"The last promotion was given up", s.Failure},
		{"Not served yet", namesOrNothing(s.Pending)}, {"Not promoted", namesBehind(s.NotPromoted)},
		{"Paused schedules", strings.Join(s.PausedSchedules, ", ")}} {
		if line[1] != "" {
			fmt.Fprintf(w, "%s: %s.\n", line[0], line[1])
		}
	}
	for _, o := range s.Obstacles {
		if o.Kind != api.ObstacleNoPoint { // The line about the recovery point says that.
			fmt.Fprintln(w, describeObstacle(o))
		}
	}
	if s.Former == api.PeerUnreachable {
		fmt.Fprintln(w, "The former primary cannot be asked whether it still serves. If it is gone for good, run "+
			"pmsapp standby confirm.")
	}
}

type standbyConfirmCmd struct{}

func (cmd standbyConfirmCmd) Run(e *env) error {
	if err := e.confirmIrreversible("if the other site serves the same volumes, guests will write at both, "+
		"and one site's writes will be lost", "Is this site the only primary?", nil); err != nil {
		return err
	}
	return e.call(func(c *api.Client) error {
		if err := c.ConfirmPrimary(e.ctx); err != nil {
			return err
		}
		return e.done("This site is the primary.")
	})
}

type standbyDeleteCmd struct {
	Point string `arg:"" help:"The name of the recovery point."`
}

func (standbyDeleteCmd) examples() []example {
	return []example{{line: "pmsapp standby delete before-failback-2026-12-21T08:00:00Z"}}
}

func (cmd standbyDeleteCmd) Run(e *env) error {
	if err := e.confirmReduction("deleting a recovery point destroys the data that only it has",
		"Delete "+cmd.Point+"?"); err != nil {
		return err
	}
	return e.call(func(c *api.Client) error {
		if err := c.DeleteRecoveryPoint(e.ctx, cmd.Point); err != nil {
			return err
		}
		return e.done("Recovery point %s is deleted.", cmd.Point)
	})
}

type standbyRemoveCmd struct{}

func (cmd standbyRemoveCmd) Run(e *env, c *api.Client) error {
	if err := c.RemoveStandby(e.ctx); err != nil {
		return err
	}
	return e.done("The pair has ended at this site. Run the same command at the other one.")
}
