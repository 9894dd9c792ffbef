package cli

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

var errSiteInterrupted = errors.New("interrupted: the volumes that were begun go on; repeat the command for the rest")

// restoreSite restores the whole site. Each API call performs only the steps that are possible now, and does not wait
// for volume data. So restoreSite repeats the call until all steps are done.
func (cmd backupRestoreCmd) restoreSite(e *env, c *api.Client) error {
	from, err := e.onlyRepository(c, cmd.From)
	if err != nil {
		return err
	}

	// --yes accepts the harms that the cluster names. For revoked access it names none, and only skips the steps.
	if !slices.Contains(e.Accept, api.WidensAccess) {
		c.Accept = slices.DeleteFunc(slices.Clone(c.Accept), func(k api.HarmKind) bool { return k == api.WidensAccess })
	}

	r := api.RestoreSite{Run: cmd.RunName, DryRun: true, Incomplete: cmd.Incomplete, Retry: true,
		RestoreMode: cmd.mode()}
	out, err := c.RestoreSite(e.ctx, from, r)
	if err == nil && cmd.Together && out.TogetherRun != "" {
		r.Run = out.TogetherRun
		out, err = c.RestoreSite(e.ctx, from, r)
	}
	if err == nil && out.NeedsMode && !cmd.DryRun && cmd.mayAsk(e) {
		r.RestoreMode, err = e.askRestoreMode()
		if err == nil && r.RestoreMode != "" {
			out, err = c.RestoreSite(e.ctx, from, r)
		}
	}
	if err != nil {
		return err
	}
	untouched := noteOnExisting(out)
	if out.Plain != "" && sitePlan(out) != "" {
		fmt.Fprintln(e.Err, "Warning:", escapeControls(out.Plain))
	}
	if !cmd.DryRun {
		for i := 0; i < len(out.Instants) && !e.JSON && sitePlan(out) != ""; i++ {
			fmt.Fprintln(e.Err, "Warning:", escapeControls(out.Instants[i]))
		}
		if err := out.ErrUnlessChosen(); err != nil {
			return err
		}
		if err := e.confirm("Restore it?", func() (string, error) {
			return sitePlan(out),
				nil
		}); err != nil {
			return err
		}
		r.Run, r.DryRun = out.Run.Name, false // Pin the backup run, because a newer run may complete meanwhile.
		if out, err = cmd.repeat(e, c, from, r); err != nil {
			return err
		}
	}
	out.Notes = append(untouched, out.Notes...)
	if err := e.show(out, func(w io.Writer) { showSite(w, out, cmd.DryRun) }); err != nil {
		return err
	}
	if out.Failure != "" && !cmd.DryRun {
		return errors.New(escapeControls(out.Failure))
	}
	if n := len(stepsIn(out, api.StepFailed)); n > 0 && !cmd.DryRun {
		return fmt.Errorf("%s failed: fix that, and repeat the command", plural(n, "step"))
	}
	return nil
}

// noteOnExisting returns a note about the volumes that already existed in the cluster. The restore counts them as done,
// and does not touch their data. The admin must know that, because after a ransomware attack these are the corrupted
// volumes.
func noteOnExisting(plan api.SiteRestore) []string {
	var names []string
	for _, s := range stepsIn(plan, api.StepDone) {
		if isVolume(s) {
			names = append(names, s.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return []string{"This command restores no data of " + humanize.Names(names) +
		", which the cluster has already. If a " +
		"volume is corrupt, restore it next to the present one: pmsapp backup restore VOLUME BACKUP --as NAME."}
}

// repeat begins the restore, and waits for its task. The call is then repeated for its report. Until the upgrade to
// catalog.RestoreModesSince is finished, there is no task, and the leader takes further steps only in such repetitions.
func (cmd backupRestoreCmd) repeat(e *env, c *api.Client, from string, r api.RestoreSite) (api.SiteRestore, error) {
	out, err := c.RestoreSite(e.ctx, from, r)
	isOver := func() bool {
		isBegun := !slices.ContainsFunc(stepsIn(out, api.StepPlanned), isVolume)
		return len(stepsIn(out, api.StepRestoring, api.StepPlanned)) == 0 || (cmd.NoWait && isBegun)
	}
	if err != nil || isOver() {
		return out, err
	}

	r.Retry = false
	id := e.task()
	_, err = e.await(watch{look: func(c *api.Client) (t api.Task, err error) {
		if id != "" && !cmd.NoWait {
			t, err = c.Task(e.ctx, id, api.TaskQuery{})
			if err != nil || !t.Ended {
				return t, err
			}
		}

		jobs, err := jobsOf(e, c, stepsIn(out, api.StepRestoring))
		if err != nil || (len(jobs) > 0 && !slices.ContainsFunc(stepsIn(out, api.StepPlanned), isVolume)) {
			return waitingFor(plural(len(jobs), "volume") + " to fill"), err
		}

		next, err := c.RestoreSite(e.ctx, from, r)
		if err == nil {
			out = next
		}

		return api.Task{Ended: isOver(), State: api.TaskDone}, err // The report has the failures.
	}})

	return out, ifStopped(err, errSiteInterrupted)
}

func isVolume(s api.SiteStep) bool { return s.Kind == "volume" || s.Kind == "share" }

// jobsOf returns the jobs of these steps that have neither ended nor failed.
func jobsOf(e *env, c *api.Client, steps []api.SiteStep) ([]api.BackupJob, error) {
	if len(steps) == 0 {
		return nil, nil
	}
	awaited := map[string]bool{}
	for _, s := range steps {
		awaited[s.Job] = true
	}
	jobs, err := c.BackupJobs(e.ctx)
	return slices.DeleteFunc(jobs, func(j api.BackupJob) bool { return !awaited[j.ID] || j.HasFailed() }), err
}

// stepsIn returns the steps that are in one of these states.
func stepsIn(s api.SiteRestore, states ...string) []api.SiteStep {
	return slices.DeleteFunc(slices.Clone(s.Steps), func(x api.SiteStep) bool {
		return !slices.Contains(states, x.State)
	})
}

// sitePlan says in a sentence what the restore of a site would create. It is empty if there is nothing to do.
func sitePlan(s api.SiteRestore) string {
	planned := stepsIn(s, api.StepPlanned)
	if len(planned) == 0 {
		return ""
	}

	var names []string
	var size int64
	for _, x := range planned {
		if isVolume(x) {
			names, size = append(names, x.Name), size+x.Size
		}
	}

	volumes := plural(len(names), "volume")
	if len(names) > 0 {
		volumes += " (" + humanize.Names(names) + ")"
	}

	return fmt.Sprintf("Run %s was made %s. It brings back %s of %s in all, and %s. Nothing is overwritten.",
		s.Run.Name, ago(s.Run.Time), volumes, humanize.Size(size), plural(len(planned)-len(names), "setting"))
}

func showSite(w io.Writer, s api.SiteRestore, dry bool) {
	fmt.Fprintf(w, "Run %s has the site as it was on %s, %s.\n\n", s.Run.Name, minute(s.Run.Time), ago(s.Run.Time))
	row(w, "KIND", "NAME", "SIZE", "STATE", "NOTE")
	for _, x := range s.Steps {
		size := ""
		if x.Size > 0 {
			size = humanize.Size(x.Size)
		}
		row(w, x.Kind, x.Name, size, x.State, x.Why)
	}
	fmt.Fprintln(w)
	for _, text := range s.Notes {
		fmt.Fprintln(w, text)
	}
	switch {
	case dry:
		fmt.Fprintln(w, "Nothing was changed.")
	case len(stepsIn(s, api.StepRestoring, api.StepPlanned)) > 0:
		fmt.Fprintln(w, "Hosts get each volume when it is whole. pmsapp status shows how far they are.")
	}
}
