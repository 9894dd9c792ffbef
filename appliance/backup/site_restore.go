package backup

import (
	"context"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/site"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file begins the restore of a site, and site_restore_task.go finishes it (appliance/site/DESIGN.md).

// siteRestore is a run that is being compared with the cluster, or restored.
type siteRestore struct {
	site.Cluster
	run site.Run
}

func (c *Calls) newSiteRestore(r catalog.Repository, found runContents) siteRestore {
	byID := map[string]Found{}
	for _, f := range found.backups {
		byID[f.Shown.ID] = f
	}

	run := found.siteRun()
	run.Origin = found.origin(c.state(), r)

	return siteRestore{Cluster: c.siteCluster(byID), run: run}
}

// readSite reads the run that a restore of the site names.
func (c *Calls) readSite(ctx context.Context, r catalog.Repository, w api.RestoreSite) (runContents, error) {
	found, err := c.readRun(ctx, r, w.Run, false)

	switch {
	case err != nil:
		return found, err
	case found.isListIncomplete && w.Run == "":
		return found, api.Errorf(api.ErrConflict.In("run"), "name a run with --run; pmsapp backup list --runs shows "+
			"those that are left", "%s: %v", r.Name, errIncompleteList)
	case found.siteErr != nil && !w.Incomplete:
		return found, api.Errorf(api.ErrConflict, "repeat the command, or name another run with --run; --incomplete "+
			"restores the volumes without hosts, exports and labels", "the settings of the site: %v",
			redactSecrets(r, found.siteErr))
	}

	return found, nil
}

// RestoreSite begins to restore the volumes and settings of a whole site from a backup run, and carries out the steps
// that are possible at once. With w.DryRun it only returns the planned steps.
func (c *Calls) RestoreSite(ctx context.Context, request, name string, w api.RestoreSite) (api.SiteRestore, error) {
	r, err := c.state().RepositoryNamed(name)
	if err != nil {
		return api.SiteRestore{}, err
	}

	found, err := c.readSite(ctx, r, w)
	if err != nil {
		return api.SiteRestore{}, err
	}

	c.sites.steps.Lock()
	defer c.sites.steps.Unlock()

	choice, err := c.chooseMode(ctx, r, w.RestoreMode)
	if err != nil {
		return api.SiteRestore{}, err
	}

	restore := c.newSiteRestore(r, found)
	if err := refuseTrialOfWriter(choice.after, restore.run.Origin); err != nil {
		return api.SiteRestore{}, err
	}

	options := c.optionsFor(ctx, request, choice.after.Repositories[r.ID], found.run.Run, w)
	done := restore.PlanFor(ctx, choice.after, restore.run, options)

	out := api.SiteRestore{Run: showRun(found.run)}
	if w.Run == "" && found.consistent.Name != found.run.Name {
		out.TogetherRun = found.consistent.Name
	}
	out.NeedsChoice = w.Run == "" && (out.TogetherRun != "" || !found.hasConsistent) && done.FillsVolumes

	if !w.DryRun {
		if !options.IsContinued {
			err = refuseSiteRestore(ctx, c.state(), restore.run, out, done)
		}
		if err == nil {
			err = c.storeMode(ctx, request, choice)
		}
		if err != nil {
			return api.SiteRestore{}, err
		}

		begin := catalog.BeginSiteRestore{Repository: r.ID, Attempt: c.attemptOf(request), Run: found.run.Run,
			Incomplete: w.Incomplete, Bytes: done.Bytes, Owed: done.Owed, Done: done.Done}
		if done, err = c.beginSiteRestore(ctx, request, restore, options, begin); err != nil {
			return api.SiteRestore{}, err
		}

		choice.after = c.state()
		if record := choice.after.Repositories[r.ID].SiteRestore; record != nil {
			api.NoteTask(ctx, siteTaskID(record))
		}
	}

	r = choice.after.Repositories[r.ID]
	out.Steps, out.Instants, out.Plain = done.Steps, done.Instants, done.UnencryptedWarning
	out.NeedsMode, out.Failure = done.NeedsMode, done.Failure
	out.Notes = slices.Concat(done.Instants, done.Notes, site.Notes(done.Steps, showRepository(choice.after, r)))

	return out, nil
}

func (c *Calls) attemptOf(request string) ids.ID {
	return ids.ID(c.deriveSeed("site restore", request))
}

// optionsFor says whether a call orders a restore, or only continues the recorded one. Clients that follow the manual
// of 0.7.0 repeat the call without Retry until all is done, and must not bring back what was deleted meanwhile.
func (c *Calls) optionsFor(ctx context.Context, request string, r catalog.Repository, run ids.ID,
	w api.RestoreSite) site.Options {
	record := r.SiteRestore
	if record != nil && record.Run == run {
		isRepetition := !w.DryRun && record.Attempt == c.attemptOf(request)
		needsMore := w.Incomplete && !record.Incomplete
		if isRepetition || (!w.Retry && !needsMore) {
			return site.Continuing(record)
		}
	}

	if !record.IsRunning() {
		record = nil
	}

	return site.Options{Incomplete: w.Incomplete, Retry: w.Retry, Widens: api.Accepts(ctx, api.WidensAccess),
		Record: record}
}

// refuseSiteRestore returns why a planned restore must not begin, or nil.
func refuseSiteRestore(ctx context.Context, st *catalog.State, run site.Run, out api.SiteRestore,
	plan site.Outcome) error {
	if !plan.FillsVolumes {
		return nil
	}

	if err := out.ErrUnlessChosen(); err != nil {
		return err
	}

	// Volumes that get new ids, and restores that are only tried again, need no finished upgrade.
	if plan.NeedsMode {
		if err := mayKeepForeignID(st); err != nil {
			return err
		}
	}

	return refuseUnencrypted(ctx, st, run.Origin, run.Site)
}

// beginSiteRestore records what an admin has ordered, and carries out the first steps. The caller holds c.sites.steps.
func (c *Calls) beginSiteRestore(ctx context.Context, request string, restore siteRestore, options site.Options,
	begin catalog.BeginSiteRestore) (site.Outcome, error) {
	if c.state().MayWrite(catalog.RestoreModesSince) != nil { // There is no record, so the client repeats the call.
		return restore.Restore(ctx, request, restore.run, options)
	}

	if !options.IsContinued {
		if err := c.propose(ctx, request, begin); err != nil {
			return site.Outcome{}, err
		}
	}

	// From here on, only the record says which access the admin has accepted.
	options.Record, options.Widens = c.state().Repositories[begin.Repository].SiteRestore, false
	if options.Record == nil {
		return site.Outcome{}, catalog.ErrNoRepository
	}

	return c.advanceSiteRestore(ctx, restore, options)
}

// advanceSiteRestore carries out the steps of a recorded restore that are possible now, and records them. The caller
// holds c.sites.steps.
func (c *Calls) advanceSiteRestore(ctx context.Context, restore siteRestore, options site.Options) (site.Outcome,
	error) {
	record := options.Record
	done, err := restore.Restore(ctx, record.Attempt.String(), restore.run, options)
	if err != nil || !record.IsRunning() {
		return done, err
	}

	advance := catalog.AdvanceSiteRestore{Repository: restore.run.Repository, Attempt: record.Attempt,
		Done:     slices.DeleteFunc(slices.Clone(done.Done), record.HasDone),
		Failures: done.Failures[:min(len(done.Failures), catalog.MaxSiteRestoreFailures)]}
	if done.IsFinished {
		advance.Ends, advance.Failure = true, done.Failure
	}

	if !advance.Ends && len(advance.Done)+len(advance.Failures) == 0 {
		return done, nil
	}

	return done, c.propose(ctx, ids.New().String(), advance)
}

// RestoreSettings adds the hosts, exports and schedules of a site whose volumes exist already.
func (c *Calls) RestoreSettings(ctx context.Context, request string, s site.Site) (site.Outcome, error) {
	return c.siteCluster(nil).Restore(ctx, request, site.Run{Site: s}, site.Options{Widens: true})
}

func (c *Calls) siteCluster(backups map[string]Found) site.Cluster {
	return site.Cluster{Settings: c.cfg.Node, Requests: c.cfg.Requests, Checks: c.cfg.Checks, Fit: c.fitToCluster,
		Fill: func(ctx context.Context, request string, f site.Fill) error {
			return c.startRestore(ctx, request, backups[f.Backup.ID], f)
		},
		RestoreJobOf: c.RestoreJobOf}
}
