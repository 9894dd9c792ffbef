package backup

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/appliance/backup/jobs"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/health/backupstatus"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// This file finds out whether another disk is mounted in the place of a repository that is not there. To a job, a new
// and empty disk looks like the mount point of a missing one, but the admin's next step differs.

const (
	otherDisksEvery   = 30 * time.Second
	otherDisksTimeout = 20 * time.Second // for one repository, whose NAS may hang
)

// otherDisks has the names of the repositories in whose place another disk is mounted; nil: this node has not looked.
type otherDisks = atomic.Pointer[[]string]

func (c *Calls) registerRepositoryOtherDisks(r *subject.Registry) {
	r.AddLoops(c.otherDisksLoop(), c.besidePoolLoop())
}

// OnOtherDisks names the repositories in whose place another disk is mounted. Only the leader knows them.
func (c *Calls) OnOtherDisks() []string {
	if names := c.otherDisks.Load(); names != nil {
		return *names
	}
	return nil
}

// otherDisksLoop returns the loop that keeps OnOtherDisks up to date.
func (c *Calls) otherDisksLoop() base.Loop {
	return base.Loop{Name: "backup-disks", Every: otherDisksEvery, While: base.Leading(c.cfg.Cluster),
		Step: func(ctx context.Context) error {
			c.otherDisks.Store(new(findOtherDisks(c.state(), func(r catalog.Repository) bool {
				return c.hasOtherDisk(ctx, r)
			})))
			return nil
		},
		End: func() { c.otherDisks.Store(nil) }}
}

// findOtherDisks calls hasOther for the repositories that are missing from their directories, and names those for which
// it is true. It skips a removable disk until its backups are overdue, because others take turns in its place.
func findOtherDisks(st *catalog.State, hasOther func(catalog.Repository) bool) (names []string) {
	for _, r := range st.RepositoriesByName() {
		isOverdue := !warning.BackupOverdue.Since(warning.Repository(r.Name), st).IsZero()
		if backupstatus.MissingDirectory(r) != nil && (!r.Removable || isOverdue) && hasOther(r) {
			names = append(names, r.Name)
		}
	}
	return names
}

// hasOtherDisk tells whether the directory of a repository is on a disk that could take backups, but does not have the
// repository.
func (c *Calls) hasOtherDisk(ctx context.Context, r catalog.Repository) bool {
	ctx, cancel := context.WithTimeout(ctx, otherDisksTimeout)
	defer cancel()
	if warning, err := c.checkDirectory(ctx, r); warning != "" || err != nil || r.ReadOnly {
		return false
	}
	_, err := c.cfg.Jobs.Probe(ctx, jobs.LocationOf(r))
	return errors.Is(err, repository.ErrNotThere)
}
