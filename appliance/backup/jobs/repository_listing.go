package jobs

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/backup/jobs/child"
	"github.com/pmsapp/pmsapp/appliance/backup/plan"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// listing has the contents of a repository, both in the form that package plan needs and as full manifests.
type listing struct {
	plan.Listing
	manifests map[string]repository.Backup // of backups and checkpoints, by id
	runs      map[string]repository.Run    // by the id of the manifest
}

// listRepository asks a child what its repository has.
func listRepository(c *child.Child) (*listing, error) {
	backups, err := c.List()
	if err != nil {
		return nil, err
	}
	checkpoints, err := c.Checkpoints()
	if err != nil {
		return nil, err
	}
	runs, err := c.Runs()
	if err != nil {
		return nil, err
	}
	l := &listing{manifests: map[string]repository.Backup{}, runs: map[string]repository.Run{}}
	for _, b := range slices.Concat(backups, checkpoints) {
		l.add(b)
	}
	for _, r := range runs {
		run := plan.Run{ID: r.ID, Run: r.Run, Order: r.Order}
		for _, b := range r.Of {
			run.Backups = append(run.Backups, catalog.BackupID(b))
		}
		l.Runs, l.runs[r.ID] = append(l.Runs, run), r
	}
	return l, nil
}

func (l *listing) add(m repository.Backup) {
	l.manifests[m.ID] = m
	b := plan.Backup{ID: m.ID, Volume: m.Volume, Snapshot: m.Snapshot,
		Lineage: m.Lineage, Run: m.Run, Schedule: m.ScheduleID, Time: m.Due, Order: m.Order,
		Damaged: len(m.Unreadable) > 0}
	if m.Checkpoint {
		l.Checkpoints = append(l.Checkpoints, b)
	} else {
		l.Backups = append(l.Backups, b)
	}
}

// manifestsOf returns the ids of those manifests in a list that belong to these backups.
func manifestsOf(list []plan.Backup, of ...catalog.BackupID) (all []string) {
	isMeant := map[catalog.BackupID]bool{}
	for _, id := range of {
		isMeant[id] = true
	}
	for _, b := range list {
		if isMeant[b.BackupID] {
			all = append(all, b.ID)
		}
	}
	return all
}

// cachedListing returns what the repository has. The backups of a run share one listing, which would otherwise be read
// once for each volume. Reusing it is safe: these jobs use only its list of backups, and nobody else creates or deletes
// backups while this cluster holds the writer token.
func (w *worker) cachedListing() (l *listing, err error) {
	if w.listing == nil {
		w.listing, err = listRepository(w.child)
	}
	return w.listing, err
}
