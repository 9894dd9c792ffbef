// Package backupstatus tells how well the volumes are protected by backups, and finds the warnings about them. It does
// no I/O, and reads only the catalog. So every node can compute the status without contacting a repository.
package backupstatus

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/private"
)

// OtherWriter describes, for a message, the other writer that was detected in repository r: for example another
// cluster, or a copy of this one.
func OtherWriter(st *catalog.State, r catalog.Repository) string {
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

// JobFailure returns why jobs in a repository fail, if they do. An unplugged removable disk is not a failure, and
// neither is a node that is offline for maintenance.
func JobFailure(st *catalog.State, r catalog.Repository) (warning.JobFailure, bool) {
	if st.Base != 0 && r.Secrets.AreMissing() {
		return warning.MissingSecrets(r), true
	}

	n, ok := st.RepositoryNode(r.RepositorySettings)
	if r.Node != "" && (!ok || n.Witness) {
		return warning.JobFailure{Repository: r.Name, NodeGone: r.Node}, true
	}
	if len(r.Failures) == 0 || IsDetached(r) {
		return warning.JobFailure{}, false
	}
	f := r.Failures[len(r.Failures)-1]
	return jobFailureOf(r, f), f.Cause != catalog.CauseUnreachable || !st.InMaintenanceWindow(n.ID)
}

// OlderCorrupt counts the backups and backup runs in a repository that have failed an integrity check. It does not
// count the latest backup of each volume, or backups that are going to be made again.
func OlderCorrupt(r catalog.Repository) (n int) {
	for _, m := range r.CorruptMarks {
		if _, isWanted := r.WantedOf(m.Snapshot); !isWanted && r.Last[m.Volume].BackupID != m.BackupID {
			n++
		}
	}
	return n
}

func jobFailureOf(r catalog.Repository, f catalog.JobFailure) warning.JobFailure {
	return warning.JobFailure{Repository: r.Name, Job: f.Job, Cause: f.Cause, Error: private.HideStored(f.Text),
		Missing: MissingDirectory(r)}
}

// MissingDirectory returns the directory of a repository, if the latest job has failed because the repository was not
// there. Otherwise it returns nil.
func MissingDirectory(r catalog.Repository) *warning.Directory {
	if n := len(r.Failures); n == 0 || r.Failures[n-1].Cause != catalog.CauseNotThere || r.Node == "" ||
		!strings.HasPrefix(r.Address, "/") {
		return nil
	}
	return &warning.Directory{Node: r.Node, Path: r.Address}
}

// Unprotected returns the names of the volumes that no running schedule backs up. It leaves out those that need no
// backup: scratch volumes, those with the label backup=none, and those that are being restored.
func Unprotected(st *catalog.State) []string {
	running := backupSchedules(st)
	names := []string{}
	for v := range st.VisibleVolumes() {
		if !v.NeedsNoBackup() && v.Usable() == nil && !isScheduled(running, v) {
			names = append(names, v.Name)
		}
	}
	return names
}

// PausedScheduleFor names a paused schedule that would back up one of these volumes, or returns "".
func PausedScheduleFor(st *catalog.State, volumes []string) string {
	for _, x := range coverageOf(st).paused {
		for _, name := range volumes {
			if v, ok := st.VolumeNamed(name); ok && x.Covers(v) {
				return x.Name
			}
		}
	}
	return ""
}

// isScheduled tells whether one of the schedules includes a volume.
func isScheduled(all []catalog.Schedule, v catalog.Volume) bool {
	return slices.ContainsFunc(all, func(x catalog.Schedule) bool { return x.Covers(v) })
}

// backupSchedules returns the schedules that make backups now.
func backupSchedules(st *catalog.State) []catalog.Schedule {
	return slices.DeleteFunc(st.SchedulesByName(), func(x catalog.Schedule) bool {
		return x.Paused || x.BackupTo.IsZero()
	})
}
