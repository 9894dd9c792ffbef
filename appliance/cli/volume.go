package cli

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// volumeCmds are the commands about volumes.
type volumeCmds struct {
	List     volumeListCmd     `cmd:"" help:"List the volumes."`
	Show     volumeShowCmd     `cmd:"" help:"Show a volume."`
	Create   volumeCreateCmd   `cmd:"" help:"Create a volume, empty or from a disk image."`
	Download volumeDownloadCmd `cmd:"" help:"Write a volume into a disk image."`
	Copy     volumeCopyCmd     `cmd:"" help:"Create a copy of what a volume is now. Both can be used at once."`
	Delete   volumeDeleteCmd   `cmd:"" help:"Move a volume to the trash, or purge it."`
	Restore  volumeRestoreCmd  `cmd:"" help:"Bring a deleted volume back from the trash."`
	Adopt    volumeAdoptCmd    `cmd:"" group:"For repairs:" alias:"import" help:"Import a volume whose replicas exist, but which a restored catalog does not know."`
	Withdraw volumeWithdrawCmd `cmd:"" group:"For repairs:" name:"force-unexport" help:"Force the end of all exports of a volume that is unavailable."`
	Force    volumeForceCmd    `cmd:"" group:"For repairs:" alias:"force-online" help:"Force a volume online with one replica, even a stale one, when those in sync are out of reach."`
	Keep     volumeKeepCmd     `cmd:"" name:"make-permanent" help:"Make a scratch volume an ordinary one, which goes to the trash when it is deleted."`
	Purge    volumePurgeCmd    `cmd:"" help:"Purge a volume in the trash: it cannot be restored afterwards."`
	Replica  replicaCmd        `cmd:"" help:"Change where a volume's replicas are."`
	Resize   volumeResizeCmd   `cmd:"" help:"Make a volume larger while it is in use."`
	Set      volumeSetCmd      `cmd:"" help:"Change the class, the durability, the serving node, the note or the labels of a volume while it is in use."`
	Rename   volumeRenameCmd   `cmd:"" help:"Give a volume another name."`
	Resync   volumeResyncCmd   `cmd:"" group:"For repairs:" help:"Retry a failed resync now."`
	Scrub    volumeScrubCmd    `cmd:"" help:"Read all of a volume's replicas, verify their checksums, compare them, and repair what is corrupt."`

	TakeKeptBlocks volumeTakeKeptBlocksCmd `cmd:"" group:"For repairs:" help:"Replace unreadable blocks by the versions that a returning replica had."`
}

type volumeListCmd struct {
	Trash  bool   `help:"The deleted volumes that can be restored."`
	Prefix string `help:"Only volumes whose names have this prefix." placeholder:"NAME"`
}

func (volumeListCmd) examples() []example {
	return []example{
		{line: "pmsapp volume list"},
		{line: "pmsapp volume list --trash"},
	}
}

func (cmd volumeListCmd) Run(e *env, c *api.Client) error {
	if cmd.Trash {
		t, err := c.Trash(e.ctx)
		if err != nil {
			return err
		}
		name := func(t api.Trashed) string { return t.Name }
		t = api.PageOf(api.Page{Prefix: cmd.Prefix}, t, name, name)
		return e.show(t, func(w io.Writer) { trashTable(w, t) })
	}
	if cmd.Prefix != "" {
		list, err := c.Volumes(e.ctx, api.Page{Prefix: cmd.Prefix})
		if err != nil {
			return err
		}
		defer noteAlerts(e, list, alertsOfVolume)
		return e.show(list, func(w io.Writer) { volumeTable(w, list) })
	}
	s, err := e.lastKnownStatus(c)
	if err != nil {
		return err
	}
	defer noteAlerts(e, s.Volumes, alertsOfVolume)
	return e.show(s.Volumes, func(w io.Writer) { volumeTable(w, s.Volumes) })
}

func volumeTable(w io.Writer, volumes []api.Volume) {
	head, isServed := []string{"VOLUME", "SIZE", "STATE", "REPLICAS", "USED"}, hasServers(volumes)
	if isServed {
		head = append(head, "SERVED BY")
	}
	t := guestTable{head: append(head, "WHY")}
	for _, v := range volumes {
		state, why := v.State, v.Reason
		if v.Served && v.Holding != "" {
			state += ", I/O waits"
		}
		// Show why I/O waits (v.Holding). But keep v.Reason if it contains that text, because v.Reason also names the
		// nodes.
		if v.Holding != "" && !strings.Contains(why, v.Holding) {
			why = v.Holding
		}
		if v.Restoring != nil {
			why = cmp.Or(why, "its restore from a backup "+jobProgress(*v.Restoring))
		}
		if v.Importing != nil {
			why = cmp.Or(why, describeImport(v))
		}
		if v.StandbyOf != "" {
			why = strings.TrimSuffix("the standby of "+v.StandbyOf+"; "+why, "; ")
		} else if v.Demoted {
			why = cmp.Or(why, "it is demoted")
		}
		why = cmp.Or(why, describeCritical(v.Alerts))
		cells := []string{v.Name, humanize.Size(v.Size), state, describeReplicas(v), usedBytes(v.Used)}
		if isServed {
			cells = append(cells, v.ServedBy)
		}
		t.add(api.GuestColumn(v.Labels, v.Guests), append(cells, why)...)
	}
	t.print(w)
}

// describeReplicas describes all replicas of a volume, for one cell of a table.
func describeReplicas(v api.Volume) (s string) {
	for i, r := range v.Replicas {
		if i > 0 {
			s += ", "
		}
		s += r.Node + " " + r.State
		if r.State == api.ReplicaRunning {
			s += " a resync"
		}
		if r.Leaves != "" {
			s += ", " + r.Leaves
		}
		if r.Move != nil {
			s += ", " + moveProgress(r.Move)
		}
		if (r.State == api.ReplicaRunning || r.State == api.ReplicaResync) && r.Total > 0 {
			s += fmt.Sprintf(" %d%%, %s to go", 100*r.Done/r.Total, seconds(r.Seconds))
		}
	}
	return s
}

type volumeShowCmd struct {
	Volume string `arg:"" help:"The volume's name."`
}

func (volumeShowCmd) examples() []example {
	return []example{{line: "pmsapp volume show vm1"}}
}

// Help implements kong.HelpProvider.
func (volumeShowCmd) Help() string {
	return "If the volume has a SCSI reservation, the output names its holder, and each registered key with its " +
		"paths."
}

func (cmd volumeShowCmd) Run(e *env, c *api.Client) error {
	v, err := findVolume(e, c, cmd.Volume)
	if err != nil {
		return err
	}
	if v.LUN != nil && v.Use != "" && !e.JSON { // fetch the sessions, to show which nodes relay them
		if with, err := c.VolumeWithSessions(e.ctx, v.Name); err == nil {
			v.Sessions = with.Sessions
		}
	}
	return e.show(v, func(w io.Writer) { showVolume(w, v, roomsForRelays(e.ctx, c, v)) })
}

func showVolume(w io.Writer, v api.Volume, rooms map[string]string) {
	line := fieldPrinter(w)
	line("name", "%s", v.Name)
	line("id", "%s", v.ID)
	line("size", "%s (%d bytes)", humanize.Size(v.Size), v.Size)
	if v.Logical != 0 && !v.Share {
		line("sector size", "%d bytes", v.Logical)
	}
	if v.Used != nil {
		more := ""
		if v.Snapshots != nil && *v.Snapshots > 0 {
			more = fmt.Sprintf(", and %s for its snapshots", humanize.Size(*v.Snapshots))
		}
		line("used", "%s in the pool of each replica%s", humanize.Size(*v.Used), more)
	}
	showSource(line, v)
	line("state", "%s", v.State)
	if v.Reason != "" {
		line("why", "%s", v.Reason)
	}
	if v.Holding != "" {
		line("I/O waits", "%s", v.Holding)
	}
	showAlerts(line, v.Alerts)
	if text := describeServer(v); text != "" {
		line("served by", "%s", text)
	}
	showRelays(line, v, rooms)
	switch v.Use {
	case api.UseExclusive:
		line("use", "exclusive: one host at a time")
	case api.UseShared:
		line("use", "shared: several hosts may use it at once")
	}
	line("served last", "in epoch %d", v.Epoch)
	showSettings(line, v)
	if v.Dirty > 0 {
		line("to reconcile", "%d regions", v.Dirty)
	}
	showScrub(line, v.Scrub)
	showVolumeLoss(line, v)
	if v.Importing != nil {
		line("importing", "no host can use it yet: %s", describeImport(v))
	}
	showBackups(line, v)
	for _, r := range v.Replicas {
		line("replica", "on %s in pool %s: %s%s", r.Node, r.Pool, r.State, describeResync(r))
		if m := r.Move; m != nil && m.Why != "" {
			line("", "it %s: %s", moveProgress(m), m.Why)
		} else if m != nil {
			line("", "it %s, %s", moveProgress(m), moveReason(m))
		}
		if r.Leaves != "" {
			line("", "%s", map[string]string{"moving": "it leaves when the one that takes its place is in sync",
				"leaving": "it is to leave"}[r.Leaves])
		}
	}
	if n := v.Missing(); n > 0 {
		line("missing", "%d of %d: made as soon as a node has space (pmsapp volume replica remove %s --missing does "+
			"without)", n, v.Wanted, v.Name)
	}
	for _, g := range v.Gone {
		line("was", "on %s in pool %s: its data is deleted when that is reachable", g.Node, g.Pool)
	}
	if len(v.Guests) > 0 {
		line("guests", "%s", strings.Join(v.Guests, ", "))
	}
	showLabels(line, v.Note, v.Labels)
	switch {
	case v.Share:
		line("exported", "it is a share: pmsapp share show %s", v.Name)
	case v.LUN == nil && len(v.Maps) == 0:
		line("exported", "no")
	default:
		showExports(w, v)
	}
	showReservation(line, v.Reservation)
}

// showExports prints at which targets hosts find a volume.
func showExports(w io.Writer, v api.Volume) {
	for _, m := range v.Maps {
		fmt.Fprintf(w, "exported\tto host %s, as LUN %d of %s\n", m.Host, m.LUN, m.Target)
	}
	if v.LUN != nil {
		for _, p := range v.LUN.HostPortals {
			fmt.Fprintf(w, "exported\t%s\n", api.ISCSIURL(p, v.LUN.Target, v.LUN.Number))
		}
		if len(v.LUN.Addresses)+len(v.LUN.Hosts) > 0 || v.LUN.ReadOnly {
			fmt.Fprintf(w, "exported\tfor %s\n", describeAccess(*v.LUN))
		}
		proposeHosts(w, *v.LUN)
	}
}

// describeResync says how far the resync of a replica is or why it failed, and which snapshots the replica still lacks.
func describeResync(r api.Replica) string {
	switch {
	case r.Error != "":
		return ": " + r.Error
	case r.Total > 0 && r.State != api.ReplicaInSync:
		return fmt.Sprintf(": %s of %s done, %s copied, %s to go", humanize.Size(r.Done), humanize.Size(r.Total),
			humanize.Size(r.Copied),
			seconds(r.Seconds))
	case r.Missed > 0 && r.MissedLeft != nil:
		return fmt.Sprintf("; snapshots that it has missed come: %d, %s left of this one", r.Missed,
			humanize.Size(*r.MissedLeft))
	case r.Missed > 0:
		return fmt.Sprintf("; snapshots that it has missed are to come: %d", r.Missed)
	}
	return ""
}

// findVolume returns the state of the volume that has this name or ID.
func findVolume(e *env, c *api.Client, name string) (api.Volume, error) {
	s, err := e.lastKnownStatus(c)
	if err != nil {
		return api.Volume{}, err
	}
	for _, v := range s.Volumes {
		if v.Name == name || v.ID == name {
			return v, nil
		}
	}
	return api.Volume{}, api.Errorf(api.ErrNotFound, "pmsapp volume list shows them", "there is no volume %q", name)
}
