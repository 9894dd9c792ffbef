package cli

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

type standbyPromoteCmd struct {
	Force              bool     `help:"Promote without the primary. What that has written since the recovery point is lost."`
	Point              string   `help:"With --force: the recovery point; by default the newest." placeholder:"NAME"`
	Rollback           bool     `help:"With --point: take the volumes that are promoted already to that point, too. A pinned point keeps their present state."`
	DropNewer          bool     `help:"With --force: delete the later recovery points, whose space may be needed."`
	NoExports          bool     `help:"Add none of the other site's hosts and exports."`
	WidenAccess        bool     `help:"Let the exports that exist here admit all that they admit at the other site. --yes does not."`
	IgnoreWaitingHosts bool     `help:"Promote although hosts still try to reach the suspended exports. Their guests must be off."`
	Address            []string `help:"Where the other site will reach the API of each storage node; by default at the nodes' own addresses." type:"host-port" placeholder:"HOST:PORT,..."`
	DryRun             bool     `help:"Only show what would be promoted, exported and lost."`
	NoWait             bool     `help:"Return once the promotion is recorded."`
}

func (standbyPromoteCmd) examples() []example {
	return []example{
		{"Complete the planned move at the standby:", "pmsapp standby promote"},
		{"Go on at the standby after the primary site was lost:", "pmsapp standby promote --force"},
		{"Take a promoted site to an earlier recovery point:",
			"pmsapp standby promote --force --rollback --point point-2026-12-20T08:00:00Z"},
	}
}

// Help implements kong.HelpProvider.
func (standbyPromoteCmd) Help() string {
	return "If a forced quorum at the standby interrupts a planned move, make sure that the former primary serves no " +
		"volumes. Then run this command with --force. If the site's role is \"unconfirmed\" afterwards, also run " +
		"pmsapp standby confirm.\n\n" +
		"--rollback suspends the volumes that exist only in later points. Volumes that were created since the " +
		"failover stay. --drop-newer deletes the later points only if the rollback then fits, and its data is " +
		"readable. It does not delete clones, points whose names begin with \"before-\", or a pinned point with the " +
		"only copy of a deleted volume.\n\n" +
		"A promotion applies the other site's revocations here, and adds its new mappings, its new rules, and its " +
		"exports of volumes that have none here. Wider access to an existing export or rule needs --widen-access, " +
		"and so does access that this site has revoked since the failover. CHAP is never dropped.\n\n" +
		"A volume that the other site has deleted goes to the trash, and does not expire there. After a failover, " +
		"such a volume stays suspended. A host or an address group that this site's own volumes use is not changed. " +
		"These volumes join the pair only if pmsapp standby invite --volumes names them, or with a new standby."
}

func (cmd standbyPromoteCmd) Run(e *env) error {
	p := api.PromoteSite{Force: cmd.Force, Point: cmd.Point, DropNewer: cmd.DropNewer, NoExports: cmd.NoExports,
		Rollback:    cmd.Rollback,
		WidenAccess: cmd.WidenAccess, IgnoreWaitingHosts: cmd.IgnoreWaitingHosts, Addresses: cmd.Address, DryRun: true}
	return e.call(func(c *api.Client) error {
		if cmd.DryRun || !e.Yes {
			plan, err := c.PromoteSite(e.ctx, p)
			if err != nil {
				return err
			}
			if cmd.DryRun {
				return e.show(plan, func(w io.Writer) { fmt.Fprintln(w, describePromotion(plan, cmd.Force)) })
			}
			if err := cmd.consent(e, c, plan); err != nil {
				return err
			}
			if p.WidenAccess, err = cmd.consentToWiden(e, plan); err != nil {
				return err
			}
			if cmd.Force { // A run may finish while the admin thinks.
				p.Point = plan.Point.Name
			}
		}
		p.DryRun = false
		if p.DropNewer && !e.JSON {
			fmt.Fprintln(e.Err, "The recovery point is being checked. Nothing is deleted before that has ended.")
		}
		plan, err := c.PromoteSite(e.ctx, p)
		if err != nil {
			return err
		}
		if len(plan.Addresses) > 0 && !e.JSON {
			fmt.Fprintln(e.Err, escapeControls(describeHandover(plan.Addresses)))
		}
		if e.Yes && !e.JSON {
			for _, line := range describeDifferences(plan.Differences) {
				fmt.Fprintln(e.Err, escapeControls(line))
			}
		}
		if cmd.NoWait {
			return e.done("The promotion is recorded. pmsapp standby show says how far it is.")
		}
		if _, err := e.awaitTask(e.task()); err != nil {
			return err
		}

		s, err := c.Standby(e.ctx)
		if err != nil {
			return err
		}

		return e.show(s, func(w io.Writer) { showPromotionNotes(w, s) })
	})
}

func (cmd standbyPromoteCmd) consent(e *env, c *api.Client, plan api.PromotionPlan) error {
	if err := cmd.obstacle(plan); err != nil {
		if s, failed := c.Standby(e.ctx); failed == nil && s.Promotion != "" && !cmd.Force {
			return nil // the command only waits for the promotion that is under way
		}
		return err
	}
	text := describePromotion(plan, cmd.Force)
	if e.promptTerminal() == nil && (cmd.Force || plan.Failback) {
		return fmt.Errorf("%s\nUse --yes if that is what you want", text)
	}
	return e.confirm("Promote this site?", func() (string, error) { return text, nil })
}

// obstacle returns why the promotion would be refused now. That is not left to the call itself: the obstacle may be
// gone by then, and nobody would have been asked.
func (cmd standbyPromoteCmd) obstacle(plan api.PromotionPlan) error {
	switch {
	case len(plan.InUse) > 0:
		return api.Errorf(api.ErrConflict, "shut the guests down, and let their hosts log out",
			"the volumes are in use: %s", strings.Join(plan.InUse, ", "))
	case len(plan.WaitingHosts) > 0 && !cmd.IgnoreWaitingHosts:
		return api.Errorf(api.ErrConflict, "a guest that has hung since the failover would write old data over newer; "+
			"stop the guests there, log the host out, and wait two minutes; if you are sure that they are off, use "+
			"--ignore-waiting-hosts",
			"hosts have just tried to reach a suspended export: %s", strings.Join(plan.WaitingHosts, ", "))
	case cmd.Force || plan.Primary == api.PeerDemoted:
		return nil
	case plan.Primary == api.PeerUnreachable:
		return api.Errorf(api.ErrConflict, "pmsapp standby show says why; if the primary is lost, use --force",
			"the call to the other site has failed")
	}
	return api.Errorf(api.ErrConflict, "shut its guests down, and run pmsapp standby demote there",
		"the primary site is not demoted")
}

func describePromotion(p api.PromotionPlan, force bool) string {
	lines := []string{fmt.Sprintf("This site takes over %d volumes, with the primary's last writes.", len(p.Volumes))}
	add := func(format string, a ...any) { lines = append(lines, fmt.Sprintf(format, a...)) }
	if force {
		lines[0] = fmt.Sprintf("This site takes over %d volumes as they were at %s (%s). All later writes are lost.",
			len(p.Volumes), describeInstant(p.Point.Time), p.Point.Name)
		if p.Point.Pinned == api.PinnedBeforeFailback {
			add("The point has this site's own data. It lacks all that the other site has written since the failover.")
		}
		for _, b := range p.Point.Behind {
			add("The point is partial: %s.", describeBehind(b))
		}
		if p.WholePoint != "" {
			add("The newest whole point is %s.", p.WholePoint)
		}
		lines = append(lines, describeSiteRollback(p)...)
	}
	switch {
	case p.Primary == api.PeerServing:
		add("The primary still serves these volumes. A planned move loses nothing: pmsapp standby demote there.")
	case p.Primary == api.PeerUnreachable:
		add("The primary cannot be reached. Make sure that its guests are off.")
	}
	if len(p.Addresses) > 0 {
		add("%s", describeHandover(p.Addresses))
	}
	if len(p.Dropped) > 0 {
		add("These recovery points are deleted: %s.", humanize.Names(p.Dropped))
	}
	for _, x := range p.NewExports {
		add("New %s: %s to %s.", x.Kind, x.Volume, cmp.Or(strings.Join(x.To, ", "), "every machine"))
	}
	if len(p.NewExports) > 0 {
		add("These names and addresses are those of the other site. --no-exports leaves them out.")
	}
	lines = append(lines, describeDifferences(p.Differences)...)
	if p.Failback {
		add("This site's former exports resume. Its guests from before the move must be off.")
	}
	if len(p.WaitingHosts) > 0 {
		add("These hosts still try to reach them: %s.", strings.Join(p.WaitingHosts, ", "))
	}
	if len(p.WaitingClients) > 0 {
		add("These NFS clients still use former mounts, which become stale: %s.", strings.Join(p.WaitingClients, ", "))
	}
	return strings.Join(lines, "\n")
}

func describeHandover(addresses []string) string {
	return "The other site will pull from " + strings.Join(addresses, ", ") +
		". If it cannot reach that, run pmsapp standby set --address there after the move."
}
