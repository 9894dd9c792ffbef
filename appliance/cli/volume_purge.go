package cli

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

type volumePurgeCmd struct {
	Volume string `arg:"" help:"The name that the volume had, or its id."`

	Flatten bool `help:"For a volume whose disks are lost, and whose data clones share: they copy what is left of it."`
}

func (volumePurgeCmd) examples() []example {
	return []example{{line: "pmsapp volume purge vm1 --yes"}}
}

func (cmd volumePurgeCmd) Run(e *env) error {
	if !e.Yes && e.promptTerminal() == nil {
		return errPurge(cmd.Volume)
	}
	return e.call(func(c *api.Client) error {
		if err := e.confirm("Purge it?", func() (string, error) {
			return cmd.effect(e,
				c)
		}); err != nil {
			return err
		}
		if err := c.PurgeVolume(e.ctx, cmd.Volume, cmd.Flatten); err != nil {
			return err
		}
		return e.printPurged(c, cmd.Volume)
	})
}

// errPurge is returned if a script does not confirm that a volume is to be deleted for good.
func errPurge(volume string) error {
	return fmt.Errorf("purging %s destroys its data: use --yes if that is what you want; its snapshots are "+
		"destroyed, too", volume)
}

// printPurged says that a volume was deleted for good, and which clones still need some of its data.
func (e *env) printPurged(c *api.Client, volume string) error {
	all, err := c.Trash(e.ctx)
	i := slices.IndexFunc(all, func(t api.Trashed) bool {
		return t.Purged && len(t.Readers) > 0 && (t.Name == volume || t.ID == volume)
	})
	if err != nil || i < 0 {
		return e.done("%s and its data are deleted.", volume)
	}
	return e.done("%s is purged. %s", volume, sharedBy(all[i].Readers))
}

// effect says what is destroyed, and which clones share some of it. It returns an error if there is no such volume in
// the trash, or if it cannot be purged now.
func (cmd volumePurgeCmd) effect(e *env, c *api.Client) (string, error) {
	all, err := c.Trash(e.ctx)
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(all, func(t api.Trashed) bool { return t.Name == cmd.Volume || t.ID == cmd.Volume })
	if i < 0 {
		return "", api.Errorf(api.ErrNotFound, "pmsapp volume list --trash shows what is there",
			"there is no volume %q in the trash", cmd.Volume)
	}
	s, err := c.Status(e.ctx, false)
	if err != nil {
		return "", err
	}
	return purgeEffect(cmd.Volume, all[i], s.Volumes), c.MayPurgeVolume(e.ctx, cmd.Volume)
}

// purgeEffect says what is destroyed with a volume in the trash, which the user has named by its name or its id. If a
// live volume has the same name, the text also makes clear that only the deleted one is purged.
func purgeEffect(named string, t api.Trashed, present []api.Volume) string {
	text := []string{"Purging " + named + " destroys its data."}
	if clones := sharedBy(t.Readers); clones != "" {
		text = append(text, clones)
	}
	if t.Snapshots != nil && *t.Snapshots > 0 {
		text = append(text, "Its snapshots, which take "+humanize.Size(*t.Snapshots)+", are destroyed, too.")
	} else { // it may still have snapshots that use no space of their own
		text = append(text, "If it has snapshots, they are destroyed, too.")
	}
	if slices.ContainsFunc(present, func(v api.Volume) bool { return v.Name == t.Name }) {
		text = append(text, fmt.Sprintf("This is the %s that was deleted on %s. The present %s stays.", t.Name,
			t.Deleted.Local().Format(time.DateTime), t.Name))
	}
	return strings.Join(text, " ")
}
