package backup

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/appliance/site"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file lets the leader finish the restore of a site, from its record in the catalog.

const (
	siteRestoreEvery = 250 * time.Millisecond
	siteRestorePause = 5 * time.Second // after an error
)

// siteRestores is what a node keeps for the restores of sites.
type siteRestores struct {
	steps     sync.Mutex // is held while steps are planned, carried out and recorded
	obstacles sync.Map   // by the id of an attempt: the text of the error that keeps it from going on
}

// siteAttempt is what the leader remembers of a running restore. A new leader reads the run again.
type siteAttempt struct {
	restore *siteRestore // nil until the run was read
	// copying is how many volumes were being filled when no step was left to do. Only a change of that number makes
	// further steps possible. It is -1 while there are steps to do.
	copying   int
	notBefore time.Time
}

func (c *Calls) registerSiteRestoreTask(r *subject.Registry) {
	r.AddTasks(c.siteRestoreTasks)
	r.AddOutcome(api.TaskSiteRestore, siteRestoreOutcome)

	var attempts map[ids.ID]*siteAttempt
	r.AddLoops(base.Loop{Name: "site-restore", Every: siteRestoreEvery, While: c.leadsSiteRestore,
		Step: func(ctx context.Context) (err error) {
			attempts, err = c.continueSiteRestores(ctx, attempts)
			return err
		},
		End: func() {
			attempts = nil
			c.sites.obstacles.Clear()
		}})
}

// leadsSiteRestore tells whether this node leads, and a site is being restored.
func (c *Calls) leadsSiteRestore() bool {
	for _, r := range c.state().Repositories {
		if r.SiteRestore.IsRunning() {
			return base.Leads(c.cfg.Cluster)
		}
	}

	return false
}

// continueSiteRestores advances all running restores, and returns their attempts by id.
func (c *Calls) continueSiteRestores(ctx context.Context, former map[ids.ID]*siteAttempt) (map[ids.ID]*siteAttempt,
	error) {
	var errs []error
	attempts := map[ids.ID]*siteAttempt{}

	for _, r := range c.state().Repositories {
		if !r.SiteRestore.IsRunning() {
			continue
		}

		id := r.SiteRestore.Attempt
		attempts[id] = cmp.Or(former[id], &siteAttempt{copying: -1})
		if time.Now().Before(attempts[id].notBefore) {
			continue
		}

		err := c.continueSiteRestore(ctx, r, attempts[id])
		if err == nil {
			c.sites.obstacles.Delete(id)
			continue
		}

		attempts[id].notBefore = time.Now().Add(siteRestorePause)
		c.sites.obstacles.Store(id, err.Error())
		errs = append(errs, err)
	}

	return attempts, errors.Join(errs...)
}

func (c *Calls) continueSiteRestore(ctx context.Context, r catalog.Repository, a *siteAttempt) error {
	copying := countCopying(c.state())
	if copying == a.copying {
		return nil
	}

	if a.restore == nil {
		found, err := c.readSite(ctx, r, api.RestoreSite{Run: r.SiteRestore.Run.String(),
			Incomplete: r.SiteRestore.Incomplete})
		if found.unknownErr != nil && !found.isListIncomplete {
			return c.propose(ctx, ids.New().String(), catalog.AdvanceSiteRestore{Repository: r.ID,
				Attempt: r.SiteRestore.Attempt, Ends: true, Failure: "its run is no longer in the repository"})
		}
		if err != nil {
			return err
		}

		a.restore = new(c.newSiteRestore(r, found))
	}

	c.sites.steps.Lock()
	defer c.sites.steps.Unlock()

	record := c.state().Repositories[r.ID].SiteRestore
	if !record.IsRunning() || record.Attempt != r.SiteRestore.Attempt {
		return nil
	}

	copying = countCopying(c.state())
	done, err := c.advanceSiteRestore(ctx, *a.restore, site.Continuing(record))

	a.copying = -1
	if err == nil && !done.HasWork && copying == countCopying(c.state()) {
		a.copying = copying
	}

	return err
}

// countCopying counts the volumes that are being filled from backups, and do not wait for a person.
func countCopying(st *catalog.State) (n int) {
	for _, v := range st.Volumes {
		if v.Restoring.IsFromBackup() && !v.Restoring.IsStuck() {
			n++
		}
	}

	return n
}

func siteTaskID(record *catalog.SiteRestore) string {
	return api.TaskSiteRestore + "." + record.ID.String()
}

// siteRestoreOutcome is the task.Outcome of the restore of a site, whose record stays after its end.
func siteRestoreOutcome(st *catalog.State, t task.Ref) task.Task {
	for _, r := range st.Repositories {
		switch record := r.SiteRestore; {
		case record == nil || record.ID != t.ID(0):
		case record.Failure != "":
			return task.Fails(record.Failure)
		default:
			return task.Succeeded("")
		}
	}

	return task.Task{}
}

// siteRestoreTasks is the task.Source for the restores of sites.
func (c *Calls) siteRestoreTasks(st *catalog.State) (all []task.Task) {
	for _, r := range st.RepositoriesByName() {
		if r.SiteRestore.IsRunning() {
			all = append(all, c.siteRestoreTask(st, r))
		}
	}

	return all
}

func (c *Calls) siteRestoreTask(st *catalog.State, r catalog.Repository) task.Task {
	t := task.Task{ID: siteTaskID(r.SiteRestore), Kind: api.TaskSiteRestore, State: task.Running,
		Title: "restore of the site from " + r.Name, Repository: r.Name}
	t.Progress = task.Progress{Done: r.SiteRestore.Bytes, Total: r.SiteRestore.Bytes, Seconds: -1}

	jobs := c.jobView(st)
	for v := range st.VisibleVolumes() {
		if !v.Restoring.IsFromBackup() || v.Restoring.Repository != r.ID {
			continue
		}

		job := jobs.restoreJob(v)
		left := float64(job.Total-job.Done) / float64(job.Total) // The site counts sizes, and a running job data.
		t.Done = max(t.Done-int64(left*float64(v.VisibleSize())), 0)
		if job.Retrying {
			t.Why = job.Why
		}
	}

	if why, isBlocked := c.sites.obstacles.Load(r.SiteRestore.Attempt); isBlocked {
		t.Why = why.(string)
	}

	if t.Why != "" {
		t.State = task.Waiting
	}

	return t
}
