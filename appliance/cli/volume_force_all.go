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

// forceAll implements `volume force --all`.
func (cmd volumeForceCmd) forceAll(e *env) error {
	if cmd.Volume != "" || cmd.Replica != "" || cmd.Pool != "" || cmd.Incomplete || cmd.KeepContent {
		return usageError{error: errors.New("--all chooses the volumes and their replicas itself, so it takes only " +
			"--dry-run and --yes")}
	}

	return e.call(func(c *api.Client) error {
		plan, err := c.ForceAll(e.ctx, api.ForceAll{})
		if err != nil {
			return err
		}

		if cmd.DryRun || len(plan.Agreed) == 0 {
			return e.show(plan, func(w io.Writer) { fmt.Fprintln(w, describeForcedAll(plan)+"Nothing was changed.") })
		}

		if !e.Yes {
			err := layOut(e.Err, describeForcedAll(plan), widthOf(e.Err))
			if err != nil {
				return err
			}
		}

		err = e.confirmIrreversible(forceAllChecklist(plan), "Force them?", nil)
		if err != nil {
			return err
		}

		var confirmed api.ForceAll
		for _, v := range plan.Agreed {
			confirmed.Confirm = append(confirmed.Confirm, v.ID)
		}

		out, err := c.ForceAll(e.ctx, confirmed)
		if err != nil {
			return err
		}

		err = e.show(out, func(w io.Writer) { fmt.Fprint(w, describeForcedAll(out)) })
		if err == nil && len(out.Agreed) < len(plan.Agreed) {
			return fmt.Errorf("only %d of the %d volumes were forced", len(out.Agreed), len(plan.Agreed))
		}

		return err
	})
}

// forceAllChecklist returns the confirmation text.
func forceAllChecklist(plan api.ForcedAll) string {
	text := "this forces the volumes whose replicas agree"
	if len(plan.Absent) > 0 {
		text += ". Make sure that " + and(plan.Absent) + humanize.Plural(plan.Absent, " is", " are") + " off"
	}

	return text
}

// describeForcedAll lists the volumes that are or would be forced, and says what to do about the others.
func describeForcedAll(f api.ForcedAll) string {
	if len(f.Agreed)+len(f.Left) == 0 {
		return "No volume waits for volume force.\n"
	}

	var text strings.Builder
	switch {
	case len(f.Agreed) == 0:
	case f.Done:
		text.WriteString("These volumes were forced. Start their guests, and have them check their file systems:\n")
	default:
		text.WriteString("The replicas of these volumes all answer and agree, so they have all flushed writes:\n")
	}

	for _, v := range f.Agreed {
		fmt.Fprintf(&text, "  %s: the replica on %s\n", v.Volume, v.Replica)
	}

	if slices.ContainsFunc(f.Agreed, func(v api.AgreedVolume) bool { return v.Share }) {
		text.WriteString("Shares have the files that the survivor's catalog lists. If that lacks the last changes, " +
			"newer files are gone, and older ones that may contain their data give I/O errors.\n")
	}

	if len(f.Left) == 0 {
		return text.String()
	}

	text.WriteString("These volumes still wait:\n")
	for _, v := range f.Left {
		fmt.Fprintf(&text, "  %s: %s\n", v.Volume, v.Why)
	}

	if len(f.Absent) > 0 {
		fmt.Fprintf(&text, "If %s can be started, let it rejoin (pmsapp node rejoin NODE), and repeat this command.\n",
			humanize.Listed(f.Absent, "or"))
	}
	fmt.Fprintf(&text, "Choose a replica for each volume that is left, beginning with: pmsapp volume force %s\n",
		f.Left[0].Volume)

	return text.String()
}
