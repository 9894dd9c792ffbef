package catalog

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// withNightly returns a cluster in which a schedule has wanted the backup of a volume.
func withNightly(t *testing.T) (*machine, Volume, Schedule) {
	m, _, v, j := withRepository(t)
	m.do(FinishUpgrade{To: CorruptMarksSince})
	x := m.hourly("nightly")
	x.Volumes, x.BackupTo = []string{v.Name[:1] + "*"}, j.Repository
	x.Keep = schedule.Keep{Last: 2, Hourly: 2, Daily: 2, Weekly: 2, Monthly: 2, Yearly: 2}
	m.do(PutSchedule{Schedule: x})
	cut := m.cut("s", v.ID)
	cut.Due = &ScheduleSlot{Schedule: x.ID, At: m.at}
	m.do(cut)
	return m, v, m.s.Schedules[x.ID]
}

// warned carries a command out, and returns the cases of its warnings about backups.
func (m *machine) warned(b Body) (cases []event.Case) {
	m.do(b)
	for _, e := range m.s.Events {
		if e.Index == m.s.Index && e.Kind == string(event.BackupsReduced) {
			cases = append(cases, event.Decode(e.Args).Case)
		}
	}
	return cases
}

// TestEveryReductionEmitsEvent goes through the commands that can touch backups. Each is tried, or is listed with the
// reason why it cannot lose a backup unnoticed.
func TestEveryReductionEmitsEvent(t *testing.T) {
	m, v, x := withNightly(t)
	before, wanted := m.s, m.offsite().Wanted[0]
	none := SetLabels{Volume: v.ID, Labels: map[string]string{"backup": "none"}}
	known := map[Kind]bool{}
	for _, c := range []struct {
		b          Body
		want       event.Case
		incidental bool
	}{
		{DeleteBackups{x.BackupTo, []BackupID{wanted.BackupID}}, event.Deleted, false},
		{DropSchedule{x.ID}, event.Ended, false},
		{none, event.NotTaken, false},
		{Batch{none}, event.NotTaken, false},
		{CancelBackups{Repository: x.BackupTo, Run: wanted.Run}, event.GivenUp, false},
		{RenameVolume{Epoch: 1, Volume: v.ID, Name: "0ther"}, event.NotTaken, true},
		{DropSnapshot{Epoch: 1, Volume: v.ID, Snapshot: wanted.Snapshot}, event.GivenUp, true},
		{PutSchedule{Schedule: x, Seen: x.Changed}, "", false},
		{SetLabels{Volume: v.ID, Labels: map[string]string{"owner": "anna"}}, "", false},
		{RenameVolume{Epoch: 1, Volume: v.ID, Name: v.Name + "2"}, "", false},
		{CancelBackups{Repository: x.BackupTo, Check: true}, "", false},
	} {
		m.s, known[kindOf(c.b)] = before, true
		losses, got := m.s.BackupReductions(c.b), m.warned(c.b)
		if c.want == "" && len(losses)+len(got) > 0 ||
			c.want != "" && (!slices.Equal(got, []event.Case{c.want}) || losses[0].Incidental != c.incidental) {
			t.Errorf("%+v: %v, %+v", c.b, got, losses)
		}
	}
	for _, names := range map[string]string{
		"only admins may, and it has its own warning": "set-repository remove-repository take-over-repository",
		"it adds something":                           "add-repository want-check",
		"it never deletes a snapshot for backups":     "prune-snapshots",
		"it is a report of the leader": `next-token token-saved writer-found backup-progress backup-saved
			repeat-backup run-saved backups-checked prune-backups backups-deleted repository-cleaned locks-extended
			job-failed repository-used`,
		"it is about a restore": `restore-progress restore-failed resume-restore switch-restore restore-done
			set-restore-mode begin-site-restore advance-site-restore`,
		"it is about an import": "open-import checkpoint-import finish-import",
	} {
		for name := range strings.FieldsSeq(names) {
			known[Kind(name)] = true
		}
	}
	for _, c := range slices.Concat(commandTable["backups"], commandTable["schedules"], commandTable["labels"]) {
		if b, _ := c.read([]byte("{}")); !known[kindOf(b)] {
			t.Errorf("can %s lead to fewer backups?", kindOf(b))
		}
	}
}

// TestWeakerSchedules changes each setting of a schedule that makes backups, and each of its rules in both directions.
func TestWeakerSchedules(t *testing.T) {
	m, v, was := withNightly(t)
	before := m.s
	try := func(what string, want event.Case, change func(*Schedule)) {
		x := was
		change(&x)
		m.s = before
		if got := m.warned(PutSchedule{Schedule: x, Seen: was.Changed}); len(got) > 1 || append(got, "")[0] != want {
			t.Errorf("%s: %v", what, got)
		}
	}
	for i, f := range reflect.VisibleFields(reflect.TypeFor[schedule.Keep]()) {
		for n, want := range map[int64]event.Case{1: event.KeepsLess, 3: ""} {
			try(f.Name, want, func(x *Schedule) { reflect.ValueOf(&x.Keep).Elem().Field(i).SetInt(n) })
		}
	}
	try("Times", event.OtherTimes, func(x *Schedule) { x.Times.Every /= 2 })
	try("Paused", event.Paused, func(x *Schedule) { x.Paused = true })
	try("BackupTo", event.Ended, func(x *Schedule) { x.BackupTo = ids.ID{} })
	try("other volumes", event.NotTaken, func(x *Schedule) { x.Volumes = []string{"0ther"} })
	try("no later volumes", event.NotTaken, func(x *Schedule) { x.Volumes = []string{v.Name} })
	try("all volumes", "", func(x *Schedule) { x.Volumes = []string{"*"} })
	m.s = before
	m.do(FinishUpgrade{To: FreezesSince})
	before = m.s
	try("Freeze", "", func(x *Schedule) { x.Freeze = true })
	// A schedule with backups cannot have LockDays.
	if n := reflect.TypeFor[Schedule]().NumField(); n != 13 { // TestReductionsOfDestinations has AlsoTo.
		t.Errorf("a schedule has %d fields: can the new one lead to fewer backups?", n)
	}
}

func TestChangedScheduleWarnsOnlyWithARecordedReduction(t *testing.T) {
	m, _, x := withNightly(t)
	m.do(FinishUpgrade{To: ReductionsSince})
	before := m.s

	x.Times.Every /= 2
	put := PutSchedule{Schedule: x, Seen: x.Changed}

	if got := m.warned(put); len(got) > 0 {
		t.Errorf("expected no warning about a change without effect, got %v", got)
	}

	m.s = before
	if got := m.warned(Batch{put, RecordReduction{Text: "less"}}); !slices.Equal(got, []event.Case{event.OtherTimes}) {
		t.Errorf("expected a warning about other times, got %v", got)
	}
}

// TestAttachedAgain: the rules of a schedule can be lowered while it has no repository. So it is a reduction when it
// gets one again, but not when it gets its first one.
func TestAttachedAgain(t *testing.T) {
	m, _, nightly := withNightly(t)
	hourly := m.hourly("hourly")
	m.do(PutSchedule{Schedule: hourly})
	for i, c := range []struct {
		schedule, to ids.ID
		keeps        int
		want         []event.Case
	}{
		{nightly.ID, ids.ID{}, 2, []event.Case{event.Ended}},
		{nightly.ID, ids.ID{}, 1, nil},
		{nightly.ID, nightly.BackupTo, 1, []event.Case{event.Attached}},
		{nightly.ID, nightly.BackupTo, 1, nil},
		{hourly.ID, nightly.BackupTo, 1, nil},
	} {
		x := m.s.Schedules[c.schedule]
		x.BackupTo, x.Keep.Last, x.Detached = c.to, c.keeps, false
		if got := m.warned(PutSchedule{Schedule: x, Seen: x.Changed}); !slices.Equal(got, c.want) {
			t.Errorf("step %d: %v", i, got)
		}
	}
}

// TestScheduleCovers: a pattern leaves a volume that needs no backup out of backups, but not out of snapshots.
func TestScheduleCovers(t *testing.T) {
	none := map[string]string{"backup": "none"}
	for _, v := range []Volume{{Name: "cam", Scratch: true}, {Name: "cam", Labels: none}} {
		all, named := Schedule{Volumes: []string{"*"}, BackupTo: ids.ID{1}}, []string{"*", "CAM"}
		if all.Covers(v) || !new(Schedule{Volumes: named, BackupTo: ids.ID{1}}).Covers(v) ||
			!new(Schedule{Volumes: all.Volumes}).Covers(v) {
			t.Errorf("%+v", v)
		}
	}
}

// TestRunHasNoSecrets: the catalog in a run opens no repository, and can still be restored.
func TestRunHasNoSecrets(t *testing.T) {
	m, _, x := withNightly(t)
	var file bytes.Buffer
	if err := WriteBackup(&file, m.s.ForBackupRun()); err != nil || bytes.Contains(file.Bytes(), []byte("hush")) {
		t.Fatal("it has a secret, or:", err)
	}
	s, err := DecodeSnapshot(file.Bytes())
	if err != nil {
		t.Fatal(err)
	}
	if back := RestoredState(s, ids.NewLineage(), nil, m.at); !back.Schedules[x.ID].Paused ||
		m.s.Schedules[x.ID].Paused ||
		m.offsite().Secrets.Key == "" {
		t.Errorf("%+v", back.Schedules)
	}
}
