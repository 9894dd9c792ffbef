package health

import (
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/backupstatus"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// backedUp returns a state with a volume that a nightly schedule sends to a repository. Nothing is wrong there until
// change has changed it.
func backedUp(name string, change func(s *site, r *catalog.Repository, last *catalog.LastBackup)) troubled {
	return troubled{"backups: " + name, func(s *site) {
		v := s.volume("vm1", InSync, InSync).ID
		r := catalog.Repository{ID: ids.ID{1}, Added: s.Now.AddDate(0, -1, 0),
			Upkeep: catalog.RepositoryUpkeep{CleanedFully: s.Now},
			Name:   "offsite", Address: "/mnt/nas", Confirmed: true}
		s.State.Schedules = map[ids.ID]catalog.Schedule{{2}: {Name: "nightly", Volumes: []string{"vm*"}, BackupTo: r.ID,
			Times: schedule.Times{Every: schedule.Day}}}
		var last catalog.LastBackup
		change(s, &r, &last)
		r.Last = map[ids.Volume]catalog.LastBackup{v: last}
		s.State.Repositories = map[ids.ID]catalog.Repository{r.ID: r}
	}}
}

func backupStates() []troubled {
	type repository = catalog.Repository
	type last = catalog.LastBackup
	const day = 24 * time.Hour
	failure := func(job catalog.JobKind, cause catalog.FailureCause) catalog.JobFailure {
		return catalog.JobFailure{Job: job, Cause: cause, Text: "ERROR", Count: 1}
	}
	away := func(days time.Duration, removable bool) func(*site, *repository, *last) {
		return func(s *site, r *repository, l *last) {
			r.Node, r.Removable, l.DueSince = s.node(1).Name, removable, s.Now.Add(-days*day)
			r.Failures = []catalog.JobFailure{failure(catalog.JobBackup, catalog.CauseNotThere)}
		}
	}
	return []troubled{
		backedUp("a backup is under way", func(s *site, _ *repository, l *last) { l.DueSince = s.Now.Add(-time.Hour) }),
		backedUp("a guest would not come back", func(s *site, _ *repository, _ *last) {
			s.volume("db", InSync, InSync)
			v, _ := s.State.VolumeNamed("vm1")
			v.Guest = &catalog.Guest{ID: "100", Name: "web", Disks: []catalog.GuestDisk{{Key: "scsi0", Volume: "vm1"},
				{Key: "scsi1"}, {Key: "scsi2", Volume: "db"}, {Key: "scsi3", Optional: true}},
				BootTest: catalog.BootTest{Result: catalog.BootTestFailed, Why: "its guest agent did not answer"}}
			s.State.Volumes[v.ID] = v
		}),
		backedUp("guests that the runs lack", func(s *site, _ *repository, _ *last) {
			s.volume("pms-vm-100-disk-0", InSync, InSync).Guest = backupstatus.Owner{Prefix: "pms-", ID: "100"}
			s.volume("vms-vm-101-disk-0", InSync, InSync).Guest = backupstatus.Owner{Prefix: "vms-", ID: "101",
				Name: "erp"}
		}),
		backedUp("the NAS is away", away(2, false)),
		backedUp("the disk is unplugged for a week", away(7, true)),
		backedUp("the disk is unplugged for a month", away(30, true)),
		backedUp("the node was removed", func(_ *site, r *repository, _ *last) { r.Node = "c" }),
		backedUp("the restored catalog lacks the secrets", func(s *site, r *repository, _ *last) {
			s.State.Base, r.Address = 1, "s3://s3.example.com/bucket"
		}),
		backedUp("a new repository", func(s *site, r *repository, _ *last) {
			r.Confirmed, r.Added, r.LockDays, r.Upkeep = false, s.Now, 30, catalog.RepositoryUpkeep{}
			s.volume("db", InSync, InSync)
			s.record(s.volume("swap", InSync, InSync), func(v *catalog.Volume) {
				v.Labels = map[string]string{"backup": "none"}
			})
		}),
		backedUp("it is only read", func(s *site, r *repository, _ *last) {
			r.Confirmed, r.ReadOnly, r.LockDays, r.Upkeep, s.State.Schedules = false, true, 30,
				catalog.RepositoryUpkeep{}, nil
		}),
		backedUp("no upkeep", func(s *site, r *repository, _ *last) {
			r.LockDays, r.Upkeep = 30, catalog.RepositoryUpkeep{LockedUntil: s.Now.Add(29 * day)}
		}),
		backedUp("another writer", func(s *site, r *repository, _ *last) {
			r.Writer.Other = &catalog.OtherWriter{Token: catalog.WriterToken{Number: 5, ID: ids.ID{5}}, Cluster: "east",
				Lineage: ids.Lineage{7}, Time: s.Now}
		}),
		backedUp("a bad backup", func(_ *site, _ *repository, l *last) {
			l.Bad, l.Failure = true, failure(catalog.JobBackup, catalog.CauseCrashed)
		}),
		backedUp("no lifecycle rule", func(_ *site, r *repository, _ *last) { r.Upkeep.Unexpired = 50 << 30 }),
		backedUp("a rule expires all objects", func(s *site, r *repository, _ *last) {
			r.Upkeep.Expires = s.Now.Add(37 * day)
		}),
		backedUp("unreadable bytes", func(_ *site, _ *repository, l *last) { l.Figures.Damaged = 4096 }),
		backedUp("an older backup is damaged", func(_ *site, r *repository, _ *last) {
			r.CorruptMarks = []catalog.CorruptMark{{Snapshot: ids.ID{3}}}
		}),
		backedUp("a restore has stopped", func(s *site, r *repository, _ *last) {
			s.record(s.volume("old", InSync, InSync), func(v *catalog.Volume) {
				v.Restoring = &catalog.RestoreState{Repository: r.ID,
					Failure: failure(catalog.JobRestore, catalog.CauseDamaged)}
			})
		}),
	}
}
