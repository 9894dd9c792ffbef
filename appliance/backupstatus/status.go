// Package backupstatus tells how well the volumes are protected by backups: the part of pmsapp status about them, and
// its warnings. It is pure, and reads only the catalog. So every node can answer, and no repository is asked.
package backupstatus

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/repository/address"
	"github.com/pmsapp/pmsapp/appliance/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// Of returns the part of the status about backups, without the jobs. It is nil if the cluster has no repository.
func Of(st *catalog.State) *api.BackupStatus {
	if len(st.Repositories) == 0 {
		return nil
	}
	out := &api.BackupStatus{Unprotected: Unprotected(st), Jobs: []api.BackupJob{}}
	for _, r := range st.RepositoriesByName() {
		out.Repositories = append(out.Repositories, Repository(st, r))
	}
	return out
}

// Repository describes a repository, without its secrets and without the public key that belongs to one of them.
func Repository(st *catalog.State, r catalog.Repository) api.Repository {
	out := api.Repository{Name: r.Name, Address: r.Address, Node: r.Node, Removable: r.Removable, LockDays: r.LockDays,
		LockedUntil: r.Upkeep.LockedUntil, Limit: r.Limit, VerifyData: r.VerifyData, ReadOnly: r.MayWrite() != nil,
		AsOf: r.AsOf, Confirmed: r.Confirmed, Fingerprint: r.Fingerprint, Schedules: []string{},
		LastRun: r.LastRun.Time, LastRunName: r.LastRun.Name, LastCleaned: r.Upkeep.Cleaned}
	if a, err := address.Parse(r.Address); err == nil {
		out.Kind = string(a.Kind)
	}
	for _, x := range st.SchedulesByName() {
		if x.BackupTo == r.ID {
			out.Schedules = append(out.Schedules, x.Name)
		}
	}
	if r.Writer.Other != nil {
		out.Writer = writer(st, r)
	}
	bad := 0
	for _, last := range r.Last {
		if last.Bad {
			bad++
		} else if last.Checked.After(out.LastCheck) {
			out.LastCheck = last.Checked
		}
	}
	if t, ok := trouble(st, r); ok {
		out.Trouble = t.Trouble()
	} else if bad > 0 {
		out.Trouble = fmt.Sprintf("%d of the last backups have failed a check: check the disks of the repository", bad)
	}
	return out
}

// writer says who has written to a repository in place of this cluster.
func writer(st *catalog.State, r catalog.Repository) string {
	o := r.Writer.Other
	at := o.Time.UTC().Format(", at 2006-01-02 15:04 UTC")
	switch {
	case o.Token.ID.IsZero():
		return "somebody who has deleted the tokens of this cluster"
	case o.Lineage == st.Lineage && o.Token.Number < r.Writer.Saved.Number:
		return "this cluster in an earlier state of the place, which somebody has brought back" + at
	case o.Lineage == st.Lineage:
		return "a copy of this cluster" + at
	case o.Cluster != "" && strings.HasPrefix(st.Cluster.String(), o.Cluster) || o.Token == r.Writer.Saved:
		return "this cluster in another history of its catalog, which was restored" + at
	}
	return fmt.Sprintf("the cluster %.64q%s", o.Cluster, at)
}

// trouble returns why jobs in a repository fail, if they do.
func trouble(st *catalog.State, r catalog.Repository) (warning.JobTrouble, bool) {
	if n, ok := st.RepositoryNode(r.RepositorySettings); r.Node != "" && (!ok || n.Witness) {
		return warning.JobTrouble{Repository: r.Name, NodeGone: r.Node}, true
	}
	if len(r.Failures) == 0 {
		return warning.JobTrouble{}, false
	}
	return troubleOf(r, r.Failures[len(r.Failures)-1]), true
}

func troubleOf(r catalog.Repository, f catalog.Failure) warning.JobTrouble {
	return warning.JobTrouble{Repository: r.Name, Job: f.Job, Cause: f.Cause, Error: f.Text}
}

// LastBackups returns the newest backup of a volume in each repository that has one.
func LastBackups(st *catalog.State, v ids.Volume) (out []api.LastBackup) {
	for _, r := range st.RepositoriesByName() {
		if last := r.Last[v]; !last.Snapshot.IsZero() {
			out = append(out, api.LastBackup{Repository: r.Name, Name: last.Name, Time: last.Time, Checked: !last.Bad,
				Damaged: last.Figures.Damaged > 0})
		}
	}
	return out
}

// Unprotected returns the names of the volumes that no running schedule backs up. It leaves out those that need no
// backup: scratch volumes, those with the label backup=none, and those that are being restored.
func Unprotected(st *catalog.State) []string {
	running := slices.DeleteFunc(st.SchedulesByName(), func(x catalog.Schedule) bool {
		return x.Paused || x.BackupTo.IsZero()
	})
	names := []string{}
	for _, v := range st.VolumesByName() {
		if !v.Scratch && v.Labels["backup"] != "none" && v.Restoring == nil && shortestInterval(running, v) == 0 {
			names = append(names, v.Name)
		}
	}
	return names
}

// shortestInterval returns how often the most frequent of the schedules takes a volume, or 0 if none takes it.
func shortestInterval(all []catalog.Schedule, v catalog.Volume) (shortest time.Duration) {
	for _, x := range all {
		every := time.Duration(x.Times.Every) * time.Second
		if (shortest == 0 || every < shortest) && schedule.Matches(x.Volumes, v.Name) {
			shortest = every
		}
	}
	return shortest
}
