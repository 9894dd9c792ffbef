package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

type standbySetCmd struct {
	standbyFlags
	Prune  bool `help:"Delete the points that the rules do not keep now, and not with the next point."`
	DryRun bool `help:"Change nothing, and only show what --prune would delete."`
}

func (standbySetCmd) examples() []example {
	return []example{
		{line: "pmsapp standby set --keep-daily 30"},
		{"Keep fewer points, and free their space at once:", "pmsapp standby set --keep-weekly 2 --prune"},
	}
}

// Help implements kong.HelpProvider.
func (standbySetCmd) Help() string {
	return "The last point before a volume was deleted or forced is pinned, and so is the last point before a " +
		"failback or a rollback."
}

func (cmd standbySetCmd) Run(e *env, c *api.Client) error {
	change, err := cmd.settings(e, c)
	if err != nil {
		return err
	}

	if cmd.DryRun || cmd.Prune && !e.Yes {
		change.Prune = api.PrunePreview
		preview, err := c.SetStandby(e.ctx, change)
		if err != nil {
			return err
		}

		text := describePruning(*preview.Pruned)
		if cmd.DryRun {
			return e.show(preview.Pruned, func(w io.Writer) { fmt.Fprintln(w, "Pruning "+text+".") })
		}

		if len(preview.Pruned.Deleted)+len(preview.Pruned.Trimmed) > 0 {
			if err := e.confirmReduction("pruning "+text, "Prune now?"); err != nil {
				return err
			}
		}
	}

	if cmd.Prune {
		change.Prune = api.PruneNow
	}

	s, err := c.SetStandby(e.ctx, change)
	if err != nil {
		return err
	}
	return e.show(s, func(w io.Writer) { showStandby(w, s) })
}

// describePruning returns the end of a sentence that begins with "pruning".
func describePruning(p api.PrunedPoints) string {
	var effects []string
	if len(p.Deleted) > 0 {
		effects = append(effects, "deletes "+humanize.Listed(p.Deleted, "and"))
	}
	if len(p.Trimmed) > 0 {
		effects = append(effects, "leaves only the deleted volumes in "+humanize.Listed(p.Trimmed, "and"))
	}
	if len(effects) == 0 {
		return "deletes nothing"
	}

	return strings.Join(effects, ", and ") + ", which frees up to " + humanize.Size(p.Bytes)
}
