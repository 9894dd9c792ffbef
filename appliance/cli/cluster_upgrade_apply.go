package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

type upgradeApplyCmd struct {
	Cancel bool `xor:"mode" help:"Skip the nodes whose turn has not begun, or give up an update that has failed."`
	NoWait bool `xor:"mode" help:"Return once the update has begun. pmsapp status shows its progress."`
}

// Help implements kong.HelpProvider.
func (upgradeApplyCmd) Help() string {
	return "Packages come only from each machine's own apt sources, and all of these must be signed. While a source " +
		"other than Debian's cannot be read, only Debian is updated. A node whose encrypted disks would stay locked " +
		"after a reboot is not updated."
}

func (cmd upgradeApplyCmd) Run(e *env) error {
	if cmd.Cancel {
		if err := e.call(func(c *api.Client) error { return c.CancelUpdates(e.ctx) }); err != nil {
			return err
		}
		return e.done("No further node is updated. One that has begun its turn finishes it.")
	}

	if err := e.call(func(c *api.Client) error { return cmd.begin(e, c) }); err != nil {
		return err
	}
	if cmd.NoWait {
		return e.done("The update has begun. pmsapp status shows its progress.")
	}
	e.printProgress("The update has begun. It goes on if this command ends, or this machine reboots.")

	s, err := awaitStatus(e.ctx, e, func(_ *api.Client, s api.Status) string { return updateWaitsFor(s) })
	if err != nil {
		return fmt.Errorf("the update goes on, but %w", err)
	}
	if len(s.Updates.Failure) > 0 {
		return updateError(*s.Updates)
	}
	if _, err := e.awaitTask(e.task()); err != nil { // Only the task tells whether the update was cancelled.
		return err
	}

	return e.done("%s", describeFinishedUpdate(s))
}

func (cmd upgradeApplyCmd) begin(e *env, c *api.Client) error {
	err := e.confirm("Update all appliances?", func() (string, error) {
		s, err := c.Status(e.ctx, false)
		if err != nil || s.Updates == nil || s.Updates.Running {
			return "", err
		}
		return strings.Join(append(updateLines(s), "One appliance after the other enters maintenance, is updated, "+
			"and restarts. Guests keep running."), "\n"), nil
	})
	if err != nil {
		return err
	}

	return c.ApplyUpdates(e.ctx)
}

// updateError returns the error of an update that has stopped, with apt's lines.
func updateError(u api.Updates) error {
	where := ""
	if u.FailedNode != "" {
		where = " at " + u.FailedNode
	}

	return fmt.Errorf("the update has stopped%s:\n  %s", where, strings.Join(u.Failure, "\n  "))
}

// updateWaitsFor returns what a rolling update does at present, or "" if it has ended.
func updateWaitsFor(s api.Status) string {
	switch u := s.Updates; {
	case u == nil:
		return "no appliance answers"
	case u.Running:
		return u.Progress
	}

	return ""
}

// describeFinishedUpdate says how the nodes are after a rolling update that has not failed.
func describeFinishedUpdate(s api.Status) string {
	lines := append([]string{"The update has ended."}, updateLines(s)...)

	var others []string
	for _, n := range s.Nodes {
		if n.Updates == nil {
			others = append(others, n.Name)
		}
	}
	if len(others) > 0 {
		lines = append(lines, "Only appliances are updated, and not "+humanize.Names(others)+".")
	}

	if slices.ContainsFunc(s.Alerts, func(a api.Alert) bool { return a.Kind == string(warning.Upgrade.Kind) }) {
		lines = append(lines, "When you are sure that the new release stays, type: pmsapp cluster upgrade finish")
	}

	return strings.Join(lines, "\n")
}

// updateLines returns a line on the updates of each appliance, and the note on those that update only Debian.
func updateLines(s api.Status) (lines []string) {
	for _, n := range s.Nodes {
		if n.Updates != nil {
			lines = append(lines, "Updates of "+n.Name+": "+n.Updates.Text)
		}
	}
	if s.Updates != nil && s.Updates.Note != "" {
		lines = append(lines, s.Updates.Note)
	}

	return lines
}

// showUpdates prints the part of the status about the updates of appliances.
func showUpdates(w io.Writer, s api.Status) {
	if s.Updates != nil && s.Updates.Running {
		fmt.Fprintf(w, "An update of the appliances is under way: %s.\n", s.Updates.Progress)
	}
	for _, line := range updateLines(s) {
		fmt.Fprintln(w, line)
	}
}
