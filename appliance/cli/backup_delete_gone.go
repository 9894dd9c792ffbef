package cli

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

type backupDeleteGoneCmd struct {
	Volumes   []string `arg:"" optional:"" name:"volume" help:"The names or ids of the volumes."`
	All       bool     `help:"All volumes that are gone. Those that only a former cluster has backed up need --older-than."`
	From      string   `help:"The repository, if there are several." placeholder:"REPOSITORY"`
	OlderThan *period  `help:"Only the volumes whose newest backup is older than this, as in 90d." placeholder:"TIME"`
	DryRun    bool     `help:"Show what would be deleted, and change nothing."`
}

func (backupDeleteGoneCmd) examples() []example {
	return []example{{line: "pmsapp backup delete-gone --all --older-than 90d"}}
}

func (cmd backupDeleteGoneCmd) Run(e *env) error {
	if cmd.All == (len(cmd.Volumes) > 0) {
		return usageError{error: errors.New("either name volumes, or use --all")}
	}
	return e.call(func(c *api.Client) error {
		from, err := e.onlyRepository(c, cmd.From)
		if err != nil {
			return err
		}
		list, err := c.DeleteGoneBackups(e.ctx, from, api.DeleteGoneBackups{DryRun: true})
		if err != nil {
			return err
		}
		newest, err := cmd.choose(list.Backups, time.Now())
		if err != nil {
			return err
		}
		if kept := cmd.excludeUnrestored(newest); len(kept) > 0 {
			fmt.Fprintf(e.Err, "Note: the backups of %s stay, because another cluster has made them, and they may not "+
				"be restored yet. To delete them, name the volumes, or add --older-than.\n", listSome(kept))
		}
		list.Backups = slices.DeleteFunc(list.Backups, func(b api.Backup) bool { return newest[b.VolumeID].ID == "" })
		volumes := slices.Sorted(maps.Keys(newest))
		if !cmd.DryRun && len(volumes) > 0 {
			var names []string
			for _, id := range volumes {
				names = append(names, escapeControls(newest[id].Volume))
			}
			slices.Sort(names)
			effect := fmt.Sprintf("nobody can bring %s back, of which %s has %s; --dry-run lists them", listSome(names),
				from, plural(len(list.Backups), "backup"))
			if err := e.confirmReduction(effect, "Delete them?"); err != nil {
				return err
			}
			if list, err = c.DeleteGoneBackups(e.ctx, from, api.DeleteGoneBackups{VolumeIDs: volumes}); err != nil {
				return err
			}
		}
		return e.show(list, func(w io.Writer) { cmd.printChoice(w, from, list.Backups) })
	})
}

// choose returns the newest backup of each volume that the arguments select. The keys are the volumes' ids.
func (cmd backupDeleteGoneCmd) choose(all []api.Backup, now time.Time) (map[string]api.Backup, error) {
	for _, name := range cmd.Volumes {
		if !slices.ContainsFunc(all, func(b api.Backup) bool { return b.Volume == name || b.VolumeID == name }) {
			return nil, api.Errorf(api.ErrNotFound, "pmsapp backup delete-gone --all --dry-run shows the gone ones",
				"%q has no backups there, or is in the cluster or its trash", name)
		}
	}
	newest := map[string]api.Backup{}
	for _, b := range all {
		isMeant := cmd.All || slices.Contains(cmd.Volumes, b.Volume) ||
			slices.Contains(cmd.Volumes, b.VolumeID)
		if isMeant && !b.Time.Before(newest[b.VolumeID].Time) {
			newest[b.VolumeID] = b
		}
	}
	maps.DeleteFunc(newest, func(_ string, b api.Backup) bool {
		return cmd.OlderThan != nil && now.Sub(b.Time) <= time.Duration(*cmd.OlderThan)
	})
	return newest, nil
}

// excludeUnrestored removes from an --all selection the volumes that this cluster has never backed up, and returns
// their names. After a disaster, such volumes were not deleted on purpose: they have not been restored yet, so their
// backups must stay.
func (cmd backupDeleteGoneCmd) excludeUnrestored(newest map[string]api.Backup) (names []string) {
	for id, b := range newest {
		if cmd.All && cmd.OlderThan == nil && b.OtherCluster {
			names = append(names, escapeControls(b.Volume))
			delete(newest, id)
		}
	}
	slices.Sort(names)
	return names
}

func (cmd backupDeleteGoneCmd) printChoice(w io.Writer, from string, all []api.Backup) {
	if len(all) == 0 {
		fmt.Fprintf(w, "%s has no such backups.\n", from)
		return
	}
	row(w, "VOLUME", "BACKUP", "TIME", "SIZE")
	for _, b := range all {
		row(w, b.Volume, b.Name, minute(b.Time), humanize.Size(b.Size))
	}
	if cmd.DryRun {
		fmt.Fprintln(w, "\nNothing was changed.")
		return
	}
	fmt.Fprintf(w, "\nThe cluster deletes %s in %s. pmsapp status warns if that fails.\n", plural(len(all), "backup"),
		from)
}
