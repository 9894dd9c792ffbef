package cli

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/volumes/reexport"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

type volumeDeleteCmd struct {
	Volume string `arg:"" help:"The volume's name."`
	Purge  bool   `help:"Delete it permanently, without the trash."`

	Unexport bool `help:"End its exports, and the sessions of the hosts that use it, before that."`
}

func (volumeDeleteCmd) examples() []example {
	return []example{{line: "pmsapp volume delete vm1"}}
}

func (cmd volumeDeleteCmd) Run(e *env) error {
	if cmd.Purge && !e.Yes && e.promptTerminal() == nil {
		return errPurge(cmd.Volume)
	}
	return e.call(func(c *api.Client) error {
		was, scratch := e.scratch(c, cmd.Volume)
		if cmd.Purge {
			if err := e.confirm("Delete it?", func() (string, error) { return cmd.effect(e, c) }); err != nil {
				return err
			}
		}
		remove, exports := c.DeleteVolume, []string(nil)
		if cmd.Unexport {
			v, err := findVolume(e, c, cmd.Volume)
			if err != nil {
				return err
			}
			remove, exports = c.EndVolume, reexport.Commands(v, nil)
		}
		if err := remove(e.ctx, cmd.Volume, cmd.Purge); err != nil {
			return err
		}
		if cmd.Purge || scratch && e.skippedTrash(c, was) {
			return e.printPurged(c, cmd.Volume)
		}
		return e.show(doneAnswer{true}, func(w io.Writer) {
			fmt.Fprintf(w, "%s is in the trash: pmsapp volume restore %s brings it back, pmsapp volume list --trash "+
				"shows for how long.\n", cmd.Volume, cmd.Volume)
			if len(exports) > 0 {
				fmt.Fprintln(w, "It comes back without its exports. These commands make them again after that:")
			}
			for _, command := range exports {
				fmt.Fprintf(w, "  %s\n", command)
			}
		})
	})
}

// effect says what data a purge destroys.
func (cmd volumeDeleteCmd) effect(e *env, c *api.Client) (string, error) {
	if _, err := findVolume(e, c, cmd.Volume); err != nil {
		return "", err
	}

	snapshots, clones := e.snapshotsOf(c, cmd.Volume)
	text := strings.TrimSpace("Purging " + cmd.Volume + " destroys its data" + snapshots + ". " + clones)

	return text, c.MayDeleteVolume(e.ctx, cmd.Volume, true, cmd.Unexport)
}

// snapshotsOf returns two texts about a volume that is being deleted. The result count is the end of a sentence, and
// says how many snapshots are deleted with the volume. The result clones says what the deletion means for the clones of
// these snapshots. Each text is empty if there is nothing to report, or if the query fails.
func (e *env) snapshotsOf(c *api.Client, volume string) (count, clones string) {
	all, err := c.Snapshots(e.ctx, volume, api.Page{})
	if err != nil || len(all) == 0 {
		return "", ""
	}
	var readers []api.Reader
	for _, s := range all {
		readers = append(readers, s.Readers...)
	}
	return " and its " + plural(len(all), "snapshot"), sharedBy(readers)
}

func trashTable(w io.Writer, all []api.Trashed) {
	table := guestTable{head: []string{"VOLUME", "SIZE", "DELETED", "PURGED IN", "REPLICAS", "USED", "ID"}}
	for _, t := range all {
		left, deleted := "by command", ""
		switch {
		case t.Purged:
			left = "with its " + plural(len(t.Readers), "clone")
		case t.Left >= 0:
			left = seconds(float64(t.Left))
		}
		if !t.Deleted.IsZero() {
			deleted = t.Deleted.Local().Format(time.DateTime)
		}
		table.add(t.Guest, t.Name, humanize.Size(t.Size), deleted, left,
			describeReplicas(api.Volume{Replicas: t.Replicas}),
			freedByPurge(t),
			t.ID)
	}
	table.print(w)
}

// freedByPurge returns how much space is freed when a volume leaves the trash for good: its own, and that of its
// snapshots.
func freedByPurge(t api.Trashed) string {
	if t.Used == nil || t.Snapshots == nil {
		return usedBytes(t.Used)
	}
	return humanize.Size(*t.Used + *t.Snapshots)
}
