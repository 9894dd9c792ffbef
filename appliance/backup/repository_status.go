package backup

import (
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/backup/repository/address"
	"github.com/pmsapp/pmsapp/appliance/health/backupstatus"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// statusOf returns the part of the status about backups, without the jobs. It is nil if the cluster has no repository.
func statusOf(st *catalog.State) *api.BackupStatus {
	if len(st.Repositories) == 0 {
		return nil
	}
	out := &api.BackupStatus{Unprotected: backupstatus.Unprotected(st), Jobs: []api.BackupJob{}}
	for _, r := range st.RepositoriesByName() {
		out.Repositories = append(out.Repositories, summarizeRepository(st, r))
	}
	return out
}

// summarizeRepository describes a repository, without its secrets and without the public half of its SSH key.
func summarizeRepository(st *catalog.State, r catalog.Repository) api.Repository {
	out := api.Repository{Name: r.Name, Address: r.Address, Node: r.Node, Removable: r.Removable, LockDays: r.LockDays,
		LockedUntil: r.Upkeep.LockedUntil, Limit: r.Limit, VerifyData: r.VerifyData, ReadOnly: r.MayWrite() != nil,
		AsOf: r.AsOf, Confirmed: r.Confirmed, Fingerprint: r.Fingerprint, Schedules: []string{},
		LastCleaned: r.Upkeep.Cleaned, Trial: st.IsTrialOf(r)}

	age := backupstatus.AgeOfScheduled(st, r)
	out.LastRun, out.LastRunName, out.WithoutBackup = age.Time, age.Name, age.Lacking

	out.Deleting, out.Away, out.DownloadLimit = len(r.Deletions), backupstatus.IsDetached(r), r.DownloadLimit
	out.NeedsPassphrase, out.RestoreMode = r.Secrets.AreMissing(), string(r.RestoreMode)
	for _, v := range st.WithheldVolumes(r) {
		out.Withheld = append(out.Withheld, v.Name)
	}
	if u := r.Usage.At(time.Now()); r.Usage != (catalog.RepositoryUsage{}) {
		out.Usage = &api.RepositoryUsage{Stored: u.Stored, Sent: u.Sent, Received: u.Received}
	}
	if a, err := address.Parse(r.Address); err == nil {
		out.Kind = string(a.Kind)
	}
	for _, x := range st.SchedulesByName() {
		if x.SendsTo(r.ID) {
			out.Schedules = append(out.Schedules, x.Name)
		}
	}
	if r.Writer.Other != nil {
		out.Writer = backupstatus.OtherWriter(st, r)
	}
	bad := 0
	for _, last := range r.Last {
		if last.Bad {
			bad++
		} else if last.Checked.After(out.LastCheck) {
			out.LastCheck = last.Checked
		}
	}
	if t, ok := backupstatus.JobFailure(st, r); ok {
		out.Trouble = t.Describe()
	} else if out.Away && backupstatus.Overdue(st, r, st.VolumesByName(), time.Now()).Count > 0 {
		out.Trouble = "its backups are overdue: " + r.Failures[len(r.Failures)-1].Text
	} else if bad > 0 {
		out.Trouble = fmt.Sprintf("%d of the last backups have failed a check: check the disks of the repository", bad)
	} else if n := backupstatus.OlderCorrupt(r); n > 0 {
		out.Trouble = fmt.Sprintf("%d of the older backups and runs have failed a check: pmsapp backup list marks them",
			n)
	}
	return out
}

// LastBackups returns the newest backup of a volume in each repository that has one. Until a restored volume has a
// backup of its own, that is the one from which it came.
func LastBackups(st *catalog.State, v ids.Volume) (out []api.LastBackup) {
	for _, r := range st.RepositoriesByName() {
		if last := r.Last[v]; !last.Snapshot.IsZero() {
			out = append(out, api.LastBackup{Repository: r.Name, Name: last.Name, Time: last.Time, Checked: !last.Bad,
				Damaged: last.Figures.Damaged > 0})
		}
	}
	if len(out) > 0 {
		return out
	}

	return restoredBackup(st, st.Volumes[v])
}

// restoredBackup returns the backup from which a volume came, unless that is gone, or belongs to a volume that exists.
func restoredBackup(st *catalog.State, v catalog.Volume) []api.LastBackup {
	b := v.RestoredBackup
	if b == nil || b.Time.IsZero() {
		return nil
	}

	r, hasRepository := st.Repositories[b.Repository]
	original, hasOriginal := st.Volumes[v.Predecessor]
	if !hasRepository || (hasOriginal && original.ID != v.ID && original.Hidden == nil) {
		return nil
	}

	isCorrupt := r.CorruptionTest()(catalog.BackupID{Volume: v.Predecessor, Snapshot: v.RestoredFrom})

	return []api.LastBackup{{Repository: r.Name, Name: b.Name, Time: b.Time, Checked: !isCorrupt, Damaged: b.HasZeros}}
}
