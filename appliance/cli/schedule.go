package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// scheduleCmds are the commands about snapshots that are made regularly.
type scheduleCmds struct {
	Create  scheduleCreateCmd  `cmd:"" help:"Create a schedule that takes snapshots, and optionally backups."`
	List    scheduleListCmd    `cmd:"" help:"List the schedules."`
	Show    scheduleShowCmd    `cmd:"" help:"Show a schedule."`
	Set     scheduleSetCmd     `cmd:"" help:"Change a schedule: what you do not name stays as it is."`
	Preview schedulePreviewCmd `cmd:"" help:"Show which snapshots a schedule keeps, or would keep."`
	Run     scheduleRunCmd     `cmd:"" help:"Make the snapshots of a schedule now."`
	Pause   schedulePauseCmd   `cmd:"" help:"Make and delete no snapshots or backups until it is resumed."`
	Resume  scheduleResumeCmd  `cmd:"" help:"Resume a paused schedule."`
	Delete  scheduleDeleteCmd  `cmd:"" help:"Delete a schedule; its snapshots and backups stay."`
}

// scheduleRules are the flags that say when snapshots are made, and which are kept.
type scheduleRules struct {
	Every       *period `help:"How often: 15m, 1h, 1d or 7d. Below a day it is counted from midnight on." placeholder:"TIME"`
	At          *string `help:"The time of day of snapshots that are made once a day or less often; by default 00:00." placeholder:"HH:MM"`
	Zone        *string `help:"The time zone, as in Europe/Berlin." placeholder:"ZONE"`
	KeepLast    *uint64 `help:"Keep the newest N snapshots of each volume." placeholder:"N"`
	KeepHourly  *uint64 `help:"Keep the newest snapshot of each of the last N hours that have one." placeholder:"N"`
	KeepDaily   *uint64 `help:"The same for days." placeholder:"N"`
	KeepWeekly  *uint64 `help:"The same for weeks, which begin on Monday." placeholder:"N"`
	KeepMonthly *uint64 `help:"The same for months." placeholder:"N"`
	KeepYearly  *uint64 `help:"The same for years." placeholder:"N"`
	LockDays    *uint64 `help:"Lock each new snapshot for so many days, against ransomware; 0: do not. Writes fail if locked snapshots fill a pool." type:"days" placeholder:"DAYS"`
}

func (r scheduleRules) api() api.ScheduleRules {
	out := api.ScheduleRules{At: r.At, Zone: r.Zone, KeepLast: r.KeepLast, KeepHourly: r.KeepHourly,
		KeepDaily: r.KeepDaily, KeepWeekly: r.KeepWeekly, KeepMonthly: r.KeepMonthly, KeepYearly: r.KeepYearly,
		LockDays: r.LockDays}
	if s := r.Every.seconds(); s != nil {
		out.Seconds = new(uint64(*s))
	}
	return out
}

// withLocalZone returns the rules for a new schedule: without --zone it gets the time zone of this machine.
func (r scheduleRules) withLocalZone() api.ScheduleRules {
	out := r.api()
	if out.Zone == nil {
		out.Zone = new(localZone("/etc"))
	}
	return out
}

// localZone returns the name of this machine's time zone, or UTC if the zone has no name. etc is the directory of the
// machine's settings: /etc, except in tests.
func localZone(etc string) string {
	name := strings.TrimPrefix(os.Getenv("TZ"), ":")
	if name == "" {
		if to, err := os.Readlink(filepath.Join(etc, "localtime")); err == nil {
			_, name, _ = strings.Cut(to, "/zoneinfo/")
		}
	}
	zone, _ := schedule.Zone(name)
	return zone.String()
}

type scheduleCreateCmd struct {
	Name     string   `arg:"" help:"A name for the schedule, with which the names of its snapshots begin."`
	Volumes  []string `required:"" help:"The volumes' names, or patterns such as 'vm-*'; '*' stands for all." placeholder:"PATTERN"`
	BackupTo string   `help:"Send the snapshots to these repositories, as in nas,usb1,usb2; removable ones take turns. Then the rules say which backups are kept in each." placeholder:"REPOSITORY"`
	Freeze   bool     `help:"Freeze each guest of Proxmox for its snapshots, so that its file systems are clean. Virtual machines need the QEMU guest agent."`
	scheduleRules
}

func (scheduleCreateCmd) examples() []example {
	return []example{{line: "pmsapp schedule create guests --volumes 'vm-*' --every 1h --keep-last 24"}}
}

// windowsFreezeNotice tells of a default of QEMU's guest agent.
const windowsFreezeNotice = "Windows takes each freeze for a full backup, which breaks SQL Server's own differential " +
	"backups. In such guests, set the agent's registry value VssOption to 5 (/usr/share/doc/pmsapp/SNAPSHOTS.md)."

// printLockNotice says what the locks mean, if the rules switch them on.
func (r scheduleRules) printLockNotice(e *env) {
	if r.LockDays == nil || *r.LockDays == 0 {
		return
	}

	e.printProgress(fmt.Sprintf("A new snapshot of this schedule cannot be deleted for %s, not even by a "+
		"full pool. If locked snapshots fill a pool, the writes of all its guests fail until you add space, roll "+
		"back, or the locks end.", plural(int(*r.LockDays), "day")))
}

// Help implements kong.HelpProvider.
func (scheduleCreateCmd) Help() string {
	return "The interval of --every can be 5 minutes to 31 days. Without --zone, the schedule uses the time zone of " +
		"the machine where you type the command.\n\n" +
		"Weekly snapshots are made on Monday. After an outage, a schedule catches up with a single snapshot. If the " +
		"snapshot of all volumes at one instant keeps timing out for 10 minutes, each volume gets its snapshot " +
		"separately."
}

func (cmd scheduleCreateCmd) Run(e *env, c *api.Client) error {
	only, several := backupTo(cmd.BackupTo)
	s, err := c.CreateSchedule(e.ctx, api.NewSchedule{Name: cmd.Name, Volumes: cmd.Volumes,
		ScheduleRules: cmd.withLocalZone(), BackupTo: only, Destinations: several, Freeze: cmd.Freeze})
	if err == nil && cmd.Freeze {
		e.printProgress(windowsFreezeNotice)
	}
	if err == nil {
		cmd.printLockNotice(e)
	}
	return e.printSchedule(s, err)
}

type scheduleSetCmd struct {
	Name     string   `arg:"" help:"The schedule's name."`
	Volumes  []string `help:"The volumes' names, or patterns such as 'vm-*': those are all that it has then." placeholder:"PATTERN"`
	BackupTo string   `help:"Send the snapshots to these repositories, as in nas,usb1,usb2; none: make no more backups." placeholder:"REPOSITORY"`
	Freeze   *bool    `help:"Freeze each guest of Proxmox for its snapshots, so that its file systems are clean." negatable:""`
	scheduleRules
}

func (scheduleSetCmd) examples() []example {
	return []example{
		{line: "pmsapp schedule set hourly --keep-daily 14"},
		{line: "pmsapp schedule set nightly --backup-to offsite"},
		{line: "pmsapp schedule set nightly --freeze"},
		{line: "pmsapp schedule set hourly --lock-days 7"},
	}
}

// Help implements kong.HelpProvider.
func (scheduleSetCmd) Help() string {
	return "A schedule that makes backups cannot lock snapshots. A schedule's lock counts only the time in which the " +
		"cluster runs. So an outage prolongs the lock."
}

func (cmd scheduleSetCmd) Run(e *env) error {
	if cmd.Volumes == nil && cmd.BackupTo == "" && cmd.Freeze == nil && cmd.scheduleRules == (scheduleRules{}) {
		return usageError{error: errors.New("name what is to change, as with --keep-daily 14")}
	}
	return e.call(func(c *api.Client) error {
		only, several := backupTo(cmd.BackupTo)
		out, err := c.SetSchedule(e.ctx, cmd.Name, api.SetSchedule{Volumes: cmd.Volumes, ScheduleRules: cmd.api(),
			BackupTo: only, Destinations: several, Freeze: cmd.Freeze})
		if err == nil && cmd.Freeze != nil && *cmd.Freeze {
			e.printProgress(windowsFreezeNotice)
		}
		if err == nil {
			cmd.printLockNotice(e)
		}
		return e.printSchedule(out, err)
	})
}

// deletedBy says how many snapshots the previewed retention rules would delete that the current rules keep. It returns
// "" if there are none.
func deletedBy(p api.SchedulePreview) string {
	if p.Deletes == 0 {
		return ""
	}
	const form = "2006-01-02 15:04"
	if p.Deletes == 1 {
		return fmt.Sprintf("With these rules, the snapshot of %s will be deleted after the schedule has made the next "+
			"one. Nobody can bring it back.", p.Oldest.Local().Format(form))
	}
	return fmt.Sprintf("With these rules, %d snapshots will be deleted after the schedule has made the next one, the "+
		"oldest of %s. Nobody can bring them back.", p.Deletes, p.Oldest.Local().Format(form))
}

func (e *env) setSchedule(name string, s api.SetSchedule) error {
	return e.call(func(c *api.Client) error {
		out, err := c.SetSchedule(e.ctx, name, s)
		return e.printSchedule(out, err)
	})
}

type schedulePauseCmd struct {
	Name string `arg:"" help:"The schedule's name."`
}

func (schedulePauseCmd) examples() []example {
	return []example{{line: "pmsapp schedule pause hourly"}}
}

func (cmd schedulePauseCmd) Run(e *env) error {
	return e.setSchedule(cmd.Name, api.SetSchedule{Paused: new(true)})
}

type scheduleResumeCmd struct {
	Name string `arg:"" help:"The schedule's name."`
}

func (scheduleResumeCmd) examples() []example {
	return []example{{line: "pmsapp schedule resume hourly"}}
}

func (cmd scheduleResumeCmd) Run(e *env) error {
	return e.setSchedule(cmd.Name, api.SetSchedule{Paused: new(false)})
}

type scheduleListCmd struct{}

func (scheduleListCmd) Run(e *env, c *api.Client) error {
	list, err := c.Schedules(e.ctx, api.Page{})
	if err != nil {
		return err
	}
	return e.show(list, func(w io.Writer) {
		row(w, "SCHEDULE", "VOLUMES", "EVERY", "KEEPS", "SNAPSHOTS", "NEXT", "TROUBLE")
		for _, s := range list {
			keeps := keepsOf(s.ScheduleRules)
			if s.BackupTo != "" {
				keeps += " in " + destinationsOf(s)
			}
			if s.LockDays != nil {
				keeps += ", locked for " + plural(int(*s.LockDays), "day")
			}
			row(w, s.Name, strings.Join(s.Volumes, ","), everyOf(s), keeps, fmt.Sprint(s.Snapshots), nextOf(s),
				s.Trouble)
		}
	})
}

// everyOf describes the interval of a schedule, and its time of day.
func everyOf(s api.Schedule) string {
	if s.Seconds == nil {
		return ""
	}
	text := strings.TrimSuffix((time.Duration(*s.Seconds) * time.Second).String(), "0s")
	if hours, whole := strings.CutSuffix(text, "h0m"); whole {
		text = hours + "h"
	}
	if n := *s.Seconds; n%(24*3600) == 0 {
		text = fmt.Sprintf("%dd", n/(24*3600))
	}
	if s.At != nil {
		text += " at " + *s.At
	}
	return text
}

// keepsOf says how many snapshots each rule keeps, as in "24 hourly, 7 daily".
func keepsOf(r api.ScheduleRules) string {
	var all []string
	for _, x := range []struct {
		n    *uint64
		what string
	}{{r.KeepLast, "last"}, {r.KeepHourly, "hourly"}, {r.KeepDaily, "daily"}, {r.KeepWeekly, "weekly"},
		{r.KeepMonthly, "monthly"}, {r.KeepYearly, "yearly"}} {
		if x.n != nil && *x.n > 0 {
			all = append(all, fmt.Sprintf("%d %s", *x.n, x.what))
		}
	}
	return strings.Join(all, ", ")
}

// nextOf tells when the next snapshot is due.
func nextOf(s api.Schedule) string {
	switch {
	case s.Paused:
		return "paused"
	case s.Next.Before(time.Now()):
		return "now"
	}
	return s.Next.Format("2006-01-02 15:04 MST") // Next is in the time zone of the schedule
}

type scheduleShowCmd struct {
	Name string `arg:"" help:"The schedule's name."`
}

func (scheduleShowCmd) examples() []example {
	return []example{{line: "pmsapp schedule show hourly"}}
}

func (cmd scheduleShowCmd) Run(e *env, c *api.Client) error {
	s, err := c.Schedule(e.ctx, cmd.Name)
	return e.printSchedule(s, err)
}

// printSchedule prints one schedule. If err is not nil, it only returns err.
func (e *env) printSchedule(s api.Schedule, err error) error {
	if err != nil {
		return err
	}
	return e.show(s, func(w io.Writer) {
		line := fieldPrinter(w)
		line("name", "%s", s.Name)
		line("volumes", "%s", strings.Join(s.Volumes, ", "))
		line("now these", "%s", listSome(s.Matching))
		line("every", "%s", everyOf(s))
		if s.Zone != nil {
			line("time zone", "%s", *s.Zone)
		}
		if s.BackupTo != "" {
			line("backups to", "%s", destinationsOf(s))
		}
		if s.Freeze {
			line("guests", "are frozen for their snapshots, one at a time")
		}
		line("keeps", "%s", keepsOf(s.ScheduleRules))
		if s.LockDays != nil {
			line("locks", "each snapshot for %s, also in a full pool", plural(int(*s.LockDays), "day"))
		}
		line("snapshots", "%d", s.Snapshots)
		if !s.Last.IsZero() {
			line("newest", "%s", s.Last.Local().Format("2006-01-02 15:04"))
		}
		if !s.Last.IsZero() && s.BackupTo == "" {
			line("complete", "until %s: a volume that has not changed gets no new snapshot",
				s.CompleteUntil.Local().Format("2006-01-02 15:04"))
		}
		line("next", "%s", nextOf(s))
		if s.Trouble != "" {
			line("trouble", "%s", s.Trouble)
		}
	})
}

// listSome lists names. If there are many, it lists the first few, and counts the others.
func listSome(names []string) string {
	const few = 8
	switch {
	case len(names) == 0:
		return "none"
	case len(names) > few:
		return fmt.Sprintf("%s and %d others", strings.Join(names[:few], ", "), len(names)-few)
	}
	return strings.Join(names, ", ")
}

type schedulePreviewCmd struct {
	Name string `arg:"" optional:"" help:"A schedule that exists: its rules hold where you give none."`
	scheduleRules
}

func (schedulePreviewCmd) examples() []example {
	return []example{{line: "pmsapp schedule preview hourly --keep-daily 14"}}
}

func (cmd schedulePreviewCmd) Run(e *env) error {
	rules := cmd.api()
	if cmd.Name == "" {
		rules = cmd.withLocalZone()
	}
	return e.call(func(c *api.Client) error {
		p, err := c.PreviewSchedule(e.ctx, cmd.Name, rules)
		if err != nil {
			return err
		}
		return e.show(p, func(w io.Writer) {
			const form = "2006-01-02 15:04"
			row(w, "KEPT AS", "SNAPSHOTS", "NEWEST", "OLDEST")
			for i := 0; i < len(p.Kept); {
				end := i + 1
				for end < len(p.Kept) && p.Kept[end].Rule == p.Kept[i].Rule {
					end++
				}
				row(w, p.Kept[i].Rule, fmt.Sprint(end-i), p.Kept[i].Time.Format(form), p.Kept[end-1].Time.Format(form))
				i = end
			}
			fmt.Fprintf(w, "\nEach volume has %s when the schedule has run for long.\n",
				plural(len(p.Kept), "snapshot"))
			if p.Locked > 0 {
				fmt.Fprintf(w, "It also keeps the newest ones while they are locked, up to %d.\n", p.Locked)
			}
			if len(p.Next) > 0 {
				fmt.Fprintf(w, "The next one is due on %s.\n", p.Next[0].Format(form+" MST"))
			}
			if text := deletedBy(p); text != "" {
				fmt.Fprintln(w, text)
			}
		})
	})
}

type scheduleRunCmd struct {
	Name string `arg:"" help:"The schedule's name."`
}

func (scheduleRunCmd) examples() []example {
	return []example{{line: "pmsapp schedule run hourly"}}
}

// Help implements kong.HelpProvider.
func (scheduleRunCmd) Help() string {
	return "A manual run never displaces a scheduled snapshot or backup."
}

func (cmd scheduleRunCmd) Run(e *env, c *api.Client) error {
	made, err := c.RunSchedule(e.ctx, cmd.Name)
	if err != nil {
		return err
	}
	return e.printNewSnapshots(made)
}

type scheduleDeleteCmd struct {
	Name string `arg:"" help:"The schedule's name."`
}

func (scheduleDeleteCmd) examples() []example {
	return []example{{line: "pmsapp schedule delete hourly"}}
}

func (cmd scheduleDeleteCmd) Run(e *env, c *api.Client) error {
	if err := c.DeleteSchedule(e.ctx, cmd.Name); err != nil {
		return err
	}
	return e.done("Schedule %s is deleted. Its backups and snapshots stay until you delete them, but a full "+
		"pool deletes snapshots.", cmd.Name)
}
