package health

import (
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/backupstatus"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// This file walks through restores, and through the repair of a corrupt backup.

var (
	offsite    = catalog.RepositoryJob{Epoch: 1, Repository: ids.ID{1}}
	nightlyID  = ids.ID{2}
	oldLineage = ids.Lineage{1}
)

func (s *site) addRepository(isReadOnly bool) {
	s.apply(catalog.TakeOver{Node: s.Self, Epoch: 1}, catalog.AddRepository{ID: offsite.Repository, Unique: "u",
		ReadOnly: isReadOnly, Settings: catalog.RepositorySettings{Name: "offsite", Address: "s3://host/bucket",
			Confirmed: true, Secrets: catalog.Secrets{Passphrase: "secret"}}})
}

func (s *site) putNightly(pattern string, isPaused bool) {
	s.apply(catalog.PutSchedule{Seen: s.State.Schedules[nightlyID].Changed, Schedule: catalog.Schedule{ID: nightlyID,
		Name: "nightly", Volumes: []string{pattern}, Times: schedule.Times{Every: schedule.Day}, Done: s.Now,
		Keep: schedule.Keep{Last: 7}, BackupTo: offsite.Repository, Paused: isPaused}})
}

// beginRestore creates a volume on a and b that is being restored. The volume's id is made from the parameter n.
func (s *site) beginRestore(n byte, name string) *Volume {
	v := Volume{ID: ids.Volume{n}, Name: name, Size: 1 << 30, Wanted: 2, Replicas: []Replica{
		{Node: s.Self, Pool: s.pool(0).ID, State: InSync}, {Place: oldPlace, State: InSync}}}
	s.apply(catalog.CreateVolume{Epoch: 1, Volume: catalog.Volume{ID: v.ID, Name: name, Size: v.Size, Logical: 512,
		Region: 1 << 20, Lineage: oldLineage, Replicas: []catalog.Place{v.Replicas[0].Place, oldPlace},
		Restoring: &catalog.RestoreState{Repository: offsite.Repository, Name: "monday",
			Backup: catalog.BackupID{Volume: v.ID, Snapshot: ids.ID{n}}}}})
	s.serve(&v)
	s.Volumes = append(s.Volumes, v)
	return &s.Volumes[len(s.Volumes)-1]
}

func restoreOf(n byte) catalog.RestoreJob {
	return catalog.RestoreJob{Epoch: 1, Volume: ids.Volume{n}, Lineage: oldLineage}
}

// applying returns a change that commits these commands.
func applying(all ...catalog.Body) func(*site) { return func(s *site) { s.apply(all...) } }

func TestRestoreVolume(t *testing.T) {
	job := restoreOf(2)
	walkRepair(t, []repairStep{
		{func(s *site) { s.addRepository(false); s.putNightly("vm1", false) }, "", "", ""},
		{func(s *site) { s.beginRestore(2, "db") }, "", "", ""},
		{applying(catalog.RestoreFailed{RestoreJob: job, Cause: catalog.CauseUnreachable, Text: "no route to host"}),
			"cannot be restored from offsite at present.", "backup-restore", "no route to host"},
		{applying(catalog.RestoreProgress{RestoreJob: job, Offset: 1 << 20}), "", "", "no longer fails"},
		{applying(catalog.RestoreFailed{RestoreJob: job, Cause: catalog.CauseDamaged, Text: "a chunk is corrupt"}),
			"pmsapp volume show db", "backup-restore", "a chunk is corrupt"},
		{applying(catalog.ResumeRestore{Volume: job.Volume, Incomplete: true}), "", "", "no longer fails"},
		{applying(catalog.RestoreDone{RestoreJob: job, Zeros: 4096}), "pmsapp schedule create NAME --volumes",
			"backup-missing", "Effect on guests: The guest reads zeros"},
		{func(s *site) { s.putNightly("*", false) }, "", "", "No volume waits for a backup schedule any more."},
	})
}

// TestRestoreGuest: a guest is not missed in the backups while its disks are restored, but until its host reports it.
func TestRestoreGuest(t *testing.T) {
	disks := []catalog.GuestDisk{{Key: "scsi0", Volume: "pms-vm-102-disk-0"}, {Key: "scsi1",
		Volume: "pms-vm-102-disk-1"}}
	walkRepair(t, []repairStep{
		{func(s *site) { s.addRepository(false); s.putNightly("*", false) }, "", "", ""},
		{func(s *site) {
			for i, d := range disks {
				v := s.beginRestore(byte(2+i), d.Volume)
				v.Owner, v.Guest = "guest 102", backupstatus.Owner{Prefix: "pms-", ID: "102"}
			}
		}, "", "", ""},
		{applying(catalog.RestoreDone{RestoreJob: restoreOf(2)}), "", "", "restored"},
		{applying(catalog.RestoreDone{RestoreJob: restoreOf(3)}), "guest 102", "guest-backup-missing", "guest 102"},
		{applying(catalog.SetGuest{Volume: ids.Volume{2}, Guest: catalog.Guest{Prefix: "pms-", ID: "102", Type: "qemu",
			Config: "memory: 512", Disks: disks}}), "", "", "has ended"},
	})
}

// TestRestoreSite: the restored schedule is paused. It has to be resumed, and not to be made a second time.
func TestRestoreSite(t *testing.T) {
	walkRepair(t, []repairStep{
		{func(s *site) { clear(s.State.Volumes); s.Volumes = nil; s.addRepository(true) }, "", "", ""},
		{func(s *site) { s.beginRestore(1, "vm1"); s.beginRestore(2, "db") }, "", "", ""},
		{func(s *site) {
			s.apply(catalog.RestoreDone{RestoreJob: restoreOf(1)}, catalog.RestoreDone{RestoreJob: restoreOf(2)})
			s.putNightly("*", true)
		}, "", "", "restored"},
		{applying(catalog.TakeOverRepository{Repository: offsite.Repository}), "pmsapp schedule resume nightly",
			"backup-missing", "pmsapp schedule resume nightly"},
		{func(s *site) { s.putNightly("*", false) }, "", "", "No volume waits for a backup schedule any more."},
	})
}

// backUp makes a full backup of vm1, which passes its check.
func (s *site) backUp(name string, id catalog.BackupID) {
	s.apply(catalog.TakeSnapshot{Epoch: 1, Group: id.Snapshot, Time: time.Now(), Name: name, By: catalog.ByPerson,
		BackupTo: offsite.Repository, Points: []catalog.SettledPoint{{ID: id.Snapshot, Volume: id.Volume,
			Settled: []ids.Pool{s.pool(0).ID, s.pool(1).ID}}}},
		catalog.BackupSaved{RepositoryJob: offsite, Snapshot: id.Snapshot, Figures: catalog.BackupStats{Full: true}},
		catalog.BackupsChecked{RepositoryJob: offsite, Passed: []catalog.BackupID{id}})
}

func TestVerifyFindsCorruption(t *testing.T) {
	first := catalog.BackupID{Volume: ids.Volume{1}, Snapshot: ids.ID{5}}
	second, corrupt := catalog.BackupID{Volume: first.Volume, Snapshot: ids.ID{6}}, []catalog.BackupID{first}
	walkRepair(t, []repairStep{
		{func(s *site) {
			s.addRepository(false)
			s.putNightly("*", false)
			s.serve(&s.Volumes[0])
			s.backUp("monday", first)
		}, "", "", ""},
		{applying(catalog.RequestCheck{Repository: offsite.Repository, AllData: true}), "", "", ""},
		{func(s *site) {
			s.apply(catalog.BackupsChecked{RepositoryJob: offsite, All: true, Failed: corrupt,
				Answers: s.State.Repositories[offsite.Repository].Check.Index})
		}, "pmsapp backup create vm1 --to offsite", "backup-check", "That backup cannot be restored completely."},
		{func(s *site) { s.backUp("tuesday", second) }, "delete the backups that are marked", "backup-older",
			"has corrupt older backups"},
		{applying(catalog.DeleteBackups{Repository: offsite.Repository, Backups: corrupt},
			catalog.BackupsDeleted{RepositoryJob: offsite, Backups: corrupt}), "", "",
			"has no corrupt older backups any more"},
	})
}
