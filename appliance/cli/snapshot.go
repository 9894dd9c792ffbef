package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/input"
)

// snapshotCmds are the subcommands of `pmsapp snapshot` that make, show, change and delete snapshots.
type snapshotCmds struct {
	Create snapshotCreateCmd `cmd:"" help:"Take snapshots of volumes, all at one instant."`
	List   snapshotListCmd   `cmd:"" help:"List the snapshots of a volume, or of all."`
	Show   snapshotShowCmd   `cmd:"" help:"Show a snapshot."`
	Set    snapshotSetCmd    `cmd:"" help:"Change a snapshot's name, its note and labels, and for how long it is kept."`
	Delete snapshotDeleteCmd `cmd:"" help:"Delete a snapshot; all others stay."`
}

// period is a duration on the command line, as in 7d or 12h.
type period time.Duration

// UnmarshalText reads a period, which must be a whole number of seconds.
func (p *period) UnmarshalText(b []byte) error {
	d, err := input.Duration(string(b))
	if err == nil && d%time.Second != 0 {
		err = fmt.Errorf("%s is no whole number of seconds", b)
	}
	*p = period(d)
	return err
}

// seconds returns the number of seconds, or nil if the flag was not given.
func (p *period) seconds() *int64 {
	if p == nil {
		return nil
	}
	return new(int64(time.Duration(*p) / time.Second))
}

// date is a point in time on the command line. A date without a time means midnight in the time zone of this machine.
type date struct{ time.Time }

// UnmarshalText reads 2027-01-31, "2027-01-31 18:00", or a time in the form of RFC 3339.
func (d *date) UnmarshalText(b []byte) (err error) {
	text := strings.TrimSpace(string(b))
	for _, form := range []string{time.RFC3339, "2006-01-02 15:04:05", "2006-01-02 15:04", time.DateOnly} {
		if d.Time, err = time.ParseInLocation(form, text, time.Local); err == nil {
			return nil
		}
	}
	return fmt.Errorf("%q is no date, as in 2027-01-31 or \"2027-01-31 18:00\"", text)
}

type snapshotCreateCmd struct {
	Volumes   []string `arg:"" name:"volume" help:"The volumes' names: all are kept as they are at one instant."`
	Name      string   `help:"Letters, digits and _ - . :, at most 128; by default the time." placeholder:"NAME"`
	Expire    *period  `help:"Delete it after that time, as in 7d or 12h." placeholder:"TIME"`
	LockUntil *date    `help:"It cannot be deleted before that day, and the lock cannot be lifted." placeholder:"DATE"`
	Scheduled bool     `help:"A schedule makes it, not a person: it is given up where a pool becomes full."`
	labelFlags
}

func (snapshotCreateCmd) examples() []example {
	return []example{
		{line: "pmsapp snapshot create vm1 --name before-upgrade"},
		{line: "pmsapp snapshot create db log --expire 7d"},
	}
}

// Help implements kong.HelpProvider.
func (snapshotCreateCmd) Help() string {
	return "A full pool deletes the snapshots of schedules, and those made with --scheduled. It begins with the " +
		"volume whose snapshots take the most space. The newest snapshots, and those of other volumes, stay if " +
		"together they take less than 5 % of the pool.\n\n" +
		"A snapshot also stays while it is being exported, cloned or backed up. The warning unusual-rewrite holds " +
		"the last ones from before the rewrite, except those made with --expire."
}

func (cmd snapshotCreateCmd) Run(e *env) error {
	n := api.NewSnapshot{Volumes: cmd.Volumes, Name: cmd.Name, Note: cmd.Note, Labels: cmd.Label,
		Scheduled: cmd.Scheduled}
	if s := cmd.Expire.seconds(); s != nil {
		n.Seconds = *s
	}
	if cmd.LockUntil != nil {
		n.LockedUntil = cmd.LockUntil.Time
	}
	if err := e.confirmLock(cmd.LockUntil); err != nil {
		return err
	}
	return e.call(func(c *api.Client) error {
		made, err := c.CreateSnapshots(e.ctx, n)
		if err != nil {
			return err
		}
		return e.printNewSnapshots(made)
	})
}

// printNewSnapshots prints the names of new snapshots. If space is short, it says so on standard error.
func (e *env) printNewSnapshots(made []api.Snapshot) error {
	for _, s := range made {
		if s.Hint != "" {
			fmt.Fprintln(e.Err, escapeControls(s.Hint))
		}
	}
	return e.show(made, func(w io.Writer) {
		for _, s := range made {
			fmt.Fprintf(w, "%s has the snapshot %s\n", s.Volume, s.Name)
		}
	})
}

type snapshotListCmd struct {
	Volume string `arg:"" optional:"" help:"The volume's name; by default all."`
	Prefix string `help:"Only snapshots whose names have this prefix." placeholder:"NAME"`
}

func (snapshotListCmd) examples() []example {
	return []example{{line: "pmsapp snapshot list vm1"}}
}

func (cmd snapshotListCmd) Run(e *env, c *api.Client) error {
	list, err := c.Snapshots(e.ctx, cmd.Volume, api.Page{Prefix: cmd.Prefix})
	if err != nil {
		return err
	}
	defer noteAlerts(e, list, alertsOfSnapshot)
	return e.show(list, func(w io.Writer) {
		with := consistencyColumn(list, func(s api.Snapshot) string { return s.Consistency })
		row(w, with("CONSISTENCY", "VOLUME", "SNAPSHOT", "AGE", "SIZE", "WHOLE ON", "KEPT FOR", "USED", "NOTE")...)
		for _, s := range list {
			row(w, with(s.Consistency, s.Volume, s.Name, seconds(time.Since(s.Time).Seconds()),
				humanize.Size(s.Size), placesOf(s), describeRetention(s), usedBytes(s.Used), s.Note)...)
		}
	})
}

// placesOf names the nodes that have a complete copy of a snapshot, and those to which it is being copied.
func placesOf(s api.Snapshot) string {
	var all []string
	for _, p := range s.Places {
		name := p.Node
		if !p.Reached {
			name += " (away)"
		}
		all = append(all, name)
	}
	for _, c := range s.Coming {
		left := ""
		if c.Left >= 0 {
			left = ", " + humanize.Size(c.Left) + " left"
		}
		all = append(all, fmt.Sprintf("%s (comes%s)", c.Node, left))
	}
	if len(all) == 0 {
		return "none"
	}
	return strings.Join(all, ", ")
}

// describeRetention says when a snapshot is deleted automatically, and until when it is locked. It is empty for a
// snapshot that stays until somebody deletes it.
func describeRetention(s api.Snapshot) string {
	text := ""
	switch {
	case s.Left >= 0:
		text = seconds(float64(s.Left))
	case s.Schedule != "":
		text = fmt.Sprintf("as schedule %s says", s.Schedule)
	}
	if s.LockedUntil.After(time.Now()) {
		text = strings.TrimPrefix(text+", locked until "+s.LockedUntil.Local().Format("2006-01-02 15:04"), ", ")
	}
	if s.Held {
		text = strings.TrimPrefix(text+", held until the warning is acknowledged", ", ")
	}
	return text
}

type snapshotShowCmd struct {
	Volume   string `arg:"" help:"The volume's name."`
	Snapshot string `arg:"" help:"The snapshot's name."`
}

func (snapshotShowCmd) examples() []example {
	return []example{{line: "pmsapp snapshot show vm1 before-upgrade"}}
}

// Help implements kong.HelpProvider.
func (snapshotShowCmd) Help() string {
	return "Snapshots that you take in Proxmox always count as crash-consistent."
}

func (cmd snapshotShowCmd) Run(e *env, c *api.Client) error {
	s, err := c.Snapshot(e.ctx, cmd.Volume, cmd.Snapshot)
	return e.printSnapshot(s, err)
}

// printSnapshot prints one snapshot. If err is not nil, it only returns err.
func (e *env) printSnapshot(s api.Snapshot, err error) error {
	if err != nil {
		return err
	}
	return e.show(s, func(w io.Writer) {
		line := fieldPrinter(w)
		line("name", "%s", s.Name)
		line("volume", "%s, of %s then", s.Volume, humanize.Size(s.Size))
		line("of", "%s", s.Time.Local().Format("2006-01-02 15:04:05.000 MST"))
		line("made by", "%s", s.By)
		if s.Consistency != "" {
			line("consistency", "%s", s.Consistency)
		}
		line("whole on", "%s", placesOf(s))
		showAlerts(line, s.Alerts)
		if s.Files != "" {
			line("files", "clients of the share find them in %s/", s.Files)
		}
		if s.Used != nil {
			line("used", "%s, for what was changed between it and the next snapshot", humanize.Size(*s.Used))
		}
		for _, p := range s.Places {
			if p.Frees != nil {
				line("keeps", "%s on %s, which its deletion frees", humanize.Size(*p.Frees), p.Node)
			}
		}
		if s.Unreadable > 0 {
			line("lost", "%s cannot be read from any node", humanize.Size(s.Unreadable))
			showLostPlaces(line, s.UnreadableData)
		}
		if kept := describeRetention(s); kept != "" {
			line("kept for", "%s", kept)
		}
		if l := s.Export; l != nil {
			line("read by", "%s, as LUN %d of %s", cmp.Or(l.Host, "the hosts that the volume is exported to"), l.Number,
				l.Target)
		}
		for _, r := range s.Readers {
			line("clone", "%s shares its data", r.Volume)
		}
		showLabels(line, s.Note, s.Labels)
	})
}

type snapshotSetCmd struct {
	Volume    string            `arg:"" help:"The volume's name."`
	Snapshot  string            `arg:"" help:"The snapshot's name."`
	Name      *string           `help:"Its name from then on." placeholder:"NAME"`
	Expire    *period           `help:"Delete it after that time from now, as in 7d; 0: keep it." placeholder:"TIME"`
	LockUntil *date             `help:"It cannot be deleted before that day. A lock is only ever made longer." placeholder:"DATE"`
	Note      *string           `help:"Any text." placeholder:"TEXT" xor:"note"`
	NoNote    bool              `help:"Remove its note." xor:"note"`
	Label     map[string]string `help:"A name and any text; repeat it for several: those are all that it has then." mapsep:"none" placeholder:"NAME=TEXT"`
}

func (snapshotSetCmd) examples() []example {
	return []example{{line: "pmsapp snapshot set vm1 before-upgrade --expire 30d"}}
}

// Help implements kong.HelpProvider.
func (snapshotSetCmd) Help() string {
	return "Time during which the cluster is down does not count towards a snapshot's expiry."
}

func (cmd snapshotSetCmd) Run(e *env) error {
	if cmd.NoNote {
		cmd.Note = new(string)
	}
	s := api.SetSnapshot{Name: cmd.Name, Seconds: cmd.Expire.seconds(), Note: cmd.Note, Labels: cmd.Label}
	if cmd.LockUntil != nil {
		s.LockedUntil = &cmd.LockUntil.Time
	}
	if s.Name == nil && s.Seconds == nil && s.LockedUntil == nil && s.Note == nil && s.Labels == nil {
		return usageError{error: errors.New(
			"name what is to change: --name, --expire, --lock-until, --note or --label")}
	}
	if err := e.confirmLock(cmd.LockUntil); err != nil {
		return err
	}
	return e.call(func(c *api.Client) error {
		out, err := c.SetSnapshot(e.ctx, cmd.Volume, cmd.Snapshot, s)
		return e.printSnapshot(out, err)
	})
}

type snapshotDeleteCmd struct {
	Volume   string `arg:"" help:"The volume's name."`
	Snapshot string `arg:"" help:"The snapshot's name."`
}

func (snapshotDeleteCmd) examples() []example {
	return []example{{line: "pmsapp snapshot delete vm1 before-upgrade"}}
}

// Help implements kong.HelpProvider.
func (snapshotDeleteCmd) Help() string {
	return "Up to 1 GiB of deleted snapshots stays allocated for reuse. It becomes free when no snapshot has been " +
		"made for two hours, or when the pool is 75 % full."
}

func (cmd snapshotDeleteCmd) Run(e *env, c *api.Client) error {
	if err := e.confirm("Delete it?", func() (string, error) {
		s, err := c.Snapshot(e.ctx, cmd.Volume, cmd.Snapshot)
		return losesOldState(s, time.Now()), err
	}); err != nil {
		return err
	}
	out, err := c.DropSnapshot(e.ctx, cmd.Volume, cmd.Snapshot)
	if err != nil {
		return err
	}
	return e.show(out, func(w io.Writer) {
		if len(out.Readers) > 0 {
			fmt.Fprintf(w, "Snapshot %s of %s is deleted. %s\n", cmd.Snapshot, cmd.Volume, sharedBy(out.Readers))
			return
		}
		fmt.Fprintf(w, "Snapshot %s of %s is deleted; its space is freed in the background.\n", cmd.Snapshot,
			cmd.Volume)
	})
}

// losesOldState returns the confirmation text for deleting a snapshot. It returns "" for a snapshot that was not
// created manually. It also returns "" for a locked snapshot, whose deletion will be refused anyway.
func losesOldState(s api.Snapshot, now time.Time) string {
	if s.By != "person" || s.LockedUntil.After(now) {
		return ""
	}
	note := ""
	if s.Note != "" {
		note = fmt.Sprintf(" Its note is: %s.", strings.TrimSuffix(s.Note, "."))
	}
	text := fmt.Sprintf("A person has made snapshot %s of %s, %s ago.%s Nobody can bring it back after its deletion.",
		s.Name, s.Volume, age(now.Sub(s.Time)), note)
	return strings.TrimSuffix(text+" "+sharedBy(s.Readers), " ")
}

// age formats a duration in the largest unit that gives a value of at least 2, as in "3 days".
func age(d time.Duration) string {
	for _, u := range []struct {
		length time.Duration
		name   string
	}{{24 * time.Hour, "day"}, {time.Hour, "hour"}, {time.Minute, "minute"}} {
		if d >= 2*u.length {
			return plural(int(d/u.length), u.name)
		}
	}
	return plural(int(max(d, 0)/time.Second), "second")
}
