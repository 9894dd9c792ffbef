package schedules

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/backup/plan"
	"github.com/pmsapp/pmsapp/appliance/health/backupstatus"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file has the backups of an agingSite. It carries out the planner's jobs as the table at plan.Job says, in a
// repository that has only manifests.

const objectLock = (siteLockDays + 7) * oneDay

// addRepository adds a bucket with object locks, and a second schedule that backs up to it.
func (s *agingSite) addRepository() {
	r := catalog.Repository{ID: ids.New(), Added: s.now,
		RepositorySettings: catalog.RepositorySettings{Name: "offsite", LockDays: siteLockDays, VerifyData: 100}}
	r.Confirmed = true
	s.st.Repositories = map[ids.ID]catalog.Repository{r.ID: r}

	x := s.st.Schedules[s.id]
	x.ID = ids.New()
	x.Name = "nightly"
	x.LockDays = 0
	x.BackupTo = r.ID
	s.st.Schedules[x.ID] = x
}

func (s *agingSite) repository() catalog.Repository { return s.st.RepositoriesByName()[0] }

func (s *agingSite) runBackupJobs() {
	clock := plan.Clock{Now: s.dates.Now(), StableFor: s.dates.SteadyFor()}
	of := catalog.RepositoryJob{Epoch: s.st.Epoch, Repository: s.repository().ID}

	if plan.LocksDue(s.repository(), clock) {
		until := clock.Now.Add(objectLock)
		s.apply(catalog.LocksExtended{RepositoryJob: of, Until: until})
		if until.After(s.objectsLockedUntil) {
			s.objectsLockedUntil = until
		}
	}
	if repeat, isDue := plan.DueFullBackup(s.st, s.repository(), clock); isDue {
		s.apply(repeat)
	}

	for range 50 {
		job, isDue := plan.Next(s.repository(), clock)
		if !isDue {
			return
		}

		if job.Writes() {
			token := catalog.WriterToken{Number: s.repository().Writer.Saved.Number + 1, ID: ids.New()}
			s.apply(catalog.NextToken{RepositoryJob: of, Token: token})
			s.apply(catalog.TokenSaved{RepositoryJob: of, Token: token})
		}
		s.apply(s.runJob(job, of))
	}

	s.t.Fatalf("%v: expected the jobs to end, got %+v", s.now, s.repository())
}

// runJob returns the command that records the job.
func (s *agingSite) runJob(job plan.Job, of catalog.RepositoryJob) catalog.Body {
	r, l := s.repository(), &s.listing

	switch job.Kind {
	case catalog.JobBackup:
		return s.saveBackup(job.Backup, of)

	case catalog.JobCheck:
		return job.Check.Outcome(of, nil)

	case catalog.JobRun:
		run := plan.Run{ID: ids.New().String(), Run: job.Run.ID, Order: r.Writer.Saved.Number}
		for _, b := range plan.BackupsOfRun(s.st, r, *l, run.Run) {
			run.Backups = append(run.Backups, b.BackupID)
		}
		l.Runs = append(l.Runs, run)

		return catalog.RunSaved{RepositoryJob: of, Run: run.Run, Volumes: len(run.Backups)}

	case catalog.JobPrune:
		gone := plan.Leftovers(s.st, r, *l)
		l.Runs = slices.DeleteFunc(l.Runs, func(run plan.Run) bool { return slices.Contains(gone, run.ID) })

		return catalog.PruneBackups{RepositoryJob: of, Backups: plan.Outdated(s.st, r, *l, s.dates.Trust())}

	case catalog.JobDelete:
		s.deletions += len(job.Deletions)
		s.removeBackups(job.Deletions...)

		return catalog.BackupsDeleted{RepositoryJob: of, Backups: job.Deletions}
	}

	return catalog.RepositoryCleaned{RepositoryJob: of, Full: job.Full}
}

func (s *agingSite) saveBackup(w catalog.WantedBackup, of catalog.RepositoryJob) catalog.Body {
	s.apply(catalog.BackupProgress{RepositoryJob: of, Snapshot: w.Snapshot})

	_, hasBase := plan.BaseOf(s.st, s.repository(), w, s.listing)
	backup := plan.Describe(s.st, s.repository(), w, s.listing)
	s.removeBackups(w.BackupID)
	s.listing.Backups = append(s.listing.Backups, backup)
	if w.Redo == "" {
		s.madeAt[w.Snapshot] = s.now
	}

	saved := catalog.BackupSaved{RepositoryJob: of, Snapshot: w.Snapshot}
	saved.Figures.Full = !hasBase

	return saved
}

func (s *agingSite) removeBackups(gone ...catalog.BackupID) {
	s.listing.Backups = slices.DeleteFunc(s.listing.Backups, func(b plan.Backup) bool {
		return slices.Contains(gone, b.BackupID)
	})
}

// checkBackupsGoOn is for a site whose clocks have been right for some days.
func (s *agingSite) checkBackupsGoOn() {
	r := s.repository()

	for what, date := range map[string]time.Time{
		"backup":       s.madeAt[r.Last[s.named("vm-1")].Snapshot],
		"run":          r.LastRun.Time,
		"cleaning":     r.Upkeep.Cleaned,
		"verification": r.Upkeep.Verified,
	} {
		if s.now.Sub(date).Abs() > siteEvery+quickStep {
			s.t.Fatalf("%v: expected a %s within the last day, got the last at %v", s.now, what, date)
		}
	}

	if warnings := backupstatus.Warnings(s.st, nil, s.now); len(warnings) > 0 {
		s.t.Fatalf("%v: expected no warning about backups, got %+v", s.now, warnings)
	}
}

func (s *agingSite) checkObjectLocks() {
	if s.objectsLockedUntil.Sub(s.now) > objectLock {
		s.t.Fatalf("%v: expected no object lock beyond %v, got one until %v", s.now, objectLock, s.objectsLockedUntil)
	}
}
