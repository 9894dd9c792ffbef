package schedules

import (
	"errors"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// takeWherePossible makes the snapshots of d by calling the function take. If the error blames particular volumes, it
// retries at once without them, so that the others still get a consistent snapshot. It returns the volumes that it has
// left out, even if it also returns an error.
func (d dueSnapshot) takeWherePossible(st *catalog.State, take func(dueSnapshot) ([]catalog.Snapshot, error)) (
	made []catalog.Snapshot, failed []skippedVolume, err error) {
	for {
		made, err = take(d)
		named, ok := errors.AsType[*controller.VolumesError](err)
		if !ok {
			return made, failed, err
		}
		var others []ids.Volume
		for _, v := range d.volumes {
			if slices.Contains(named.Volumes, v) {
				failed = append(failed, skippedVolume{st.Volumes[v].Name, textWithHint(err)})
			} else {
				others = append(others, v)
			}
		}
		if len(others)+len(d.frozen) == 0 || len(others) == len(d.volumes) {
			return nil, failed, err
		}
		d.volumes = others
	}
}

// leftOutOfRun returns the volumes that a former leader skipped in the latest backup run of a schedule. It finds only
// volumes that have an earlier backup. A volume without any backup may simply have been created after the run.
func leftOutOfRun(st *catalog.State, x catalog.Schedule) (out []skippedVolume) {
	r := st.Repositories[x.BackupTo]
	if !slices.ContainsFunc(slices.Concat(r.Runs, r.Ended), func(run catalog.BackupRun) bool {
		return run.Schedule == x.ID && run.Time.Equal(x.Done)
	}) {
		return nil
	}
	for v := range st.VisibleVolumes() {
		last := r.Last[v.ID]
		if x.Covers(v) && !last.Snapshot.IsZero() && last.DueSince.IsZero() && last.Time.Before(x.Done) {
			out = append(out, skippedVolume{v.Name, "it could not have one before the leader changed"})
		}
	}
	return out
}

// textWithHint returns the text of an error with its hint.
func textWithHint(err error) string {
	if _, hint := fault.Of(err); hint != "" {
		return fault.ShortMessage(err) + "; " + hint
	}
	return fault.ShortMessage(err)
}

// withoutSkipped returns the volumes that are not in skipped.
func withoutSkipped(st *catalog.State, volumes []ids.Volume, skipped []skippedVolume) []ids.Volume {
	return slices.DeleteFunc(slices.Clone(volumes), func(v ids.Volume) bool {
		return slices.ContainsFunc(skipped, func(l skippedVolume) bool { return l.volume == st.Volumes[v].Name })
	})
}
