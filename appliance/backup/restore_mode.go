package backup

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/site"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// This file has what all restores from the backups of another cluster share (docs/adr/trial-restores.md).

// origin returns where a backup comes from.
func (f Found) origin() site.Origin {
	return site.Origin{Repository: f.Repository.ID, IsForeign: f.Shown.OtherCluster}
}

// modeCommand returns the command that stores the mode of restores from a repository.
func modeCommand(st *catalog.State, r catalog.Repository, mode string) (catalog.Body, error) {
	err := requests.MayWrite(st, catalog.RestoreModesSince, "the mode of restores")
	if err != nil {
		return nil, err
	}

	command := catalog.SetRestoreMode{Repository: r.ID, Mode: catalog.RestoreMode(mode)}

	return command, st.DryRun(time.Now(), command)
}

// modeChoice is the mode that comes with a restore.
type modeChoice struct {
	commands []catalog.Body // they store it; there are none if the call names no mode
	after    *catalog.State // the catalog with these commands
}

// chooseMode checks the mode that comes with a restore, which may be empty. A restore cannot change the stored mode, so
// that a flag in an old script does not turn a trial into a real restore.
func (c *Calls) chooseMode(ctx context.Context, r catalog.Repository, mode string) (modeChoice, error) {
	st := c.state()
	if mode == "" {
		return modeChoice{after: st}, nil
	}

	command, err := modeCommand(st, r, mode)
	stored := string(st.Repositories[r.ID].RestoreMode)

	switch {
	case err != nil:
		return modeChoice{}, err
	case stored != mode && !api.CallerOf(ctx).IsAdmin():
		return modeChoice{}, api.Errorf(api.ErrRole, "ask an admin", "only an admin may choose the mode of restores")
	case stored != mode && stored != "":
		return modeChoice{}, api.Errorf(api.ErrConflict.In("restore_mode"),
			"to change that, run pmsapp repository set "+humanize.Word(r.Name)+" with --trial or --former-cluster-off",
			"the mode of all restores from %s is %s", r.Name, stored)
	case !api.CallerOf(ctx).IsAdmin():
		return modeChoice{after: st}, nil
	}

	after, err := st.After(time.Now(), command)

	return modeChoice{commands: []catalog.Body{command}, after: after}, err
}

// storeMode commits the mode that has come with a restore. The exports that it opens are those of the old site.
func (c *Calls) storeMode(ctx context.Context, request string, choice modeChoice) error {
	if len(choice.commands) == 0 {
		return nil
	}

	return c.cfg.Requests.Commit(requests.Restoring(ctx), requests.Step(request, "mode"), choice.commands...)
}

// mayKeepForeignID returns an error if the catalog cannot yet keep hosts from a volume with another cluster's id.
func mayKeepForeignID(st *catalog.State) error {
	return requests.MayWrite(st, catalog.RestoreModesSince, "restoring another cluster's volume under its old name")
}

// errNeedsMode is the refusal of a restore whose caller can neither choose the mode nor wait for it.
func errNeedsMode(repository string) error {
	set := "pmsapp repository set " + humanize.Word(repository)

	return api.Errorf(api.ErrConflict.In("restore_mode"), "on a node, run "+set+" --former-cluster-off if it is off "+
		"for good, or else "+set+" --trial; then repeat the command",
		"another cluster has made the backups in %s: is that cluster off, or is this a trial?", repository)
}

// refuseTakeOverByTrial keeps a trial's stale data out of production's backups. No acceptance overrides that.
func refuseTakeOverByTrial(st *catalog.State, r catalog.Repository) error {
	if !st.IsTrialOf(r) {
		return nil
	}

	return api.Errorf(api.ErrConflict.In("restore_mode"), "give the trial a repository of its own; if the other "+
		"cluster is off for good, first run pmsapp repository set "+humanize.Word(r.Name)+" --former-cluster-off",
		"this cluster is a trial, so %s stays with the cluster that writes there", r.Name)
}

// refuseTrialOfWriter is refuseTakeOverByTrial for a take-over that has come first.
func refuseTrialOfWriter(st *catalog.State, origin site.Origin) error {
	r := st.Repositories[origin.Repository]
	if !origin.IsTrial(st) || r.MayWrite() != nil {
		return nil
	}

	return api.Errorf(api.ErrConflict.In("restore_mode"), "run pmsapp repository remove "+humanize.Word(r.Name)+
		", add it again, and let the other cluster take it back", "this cluster has taken %s over, and a trial must "+
		"not write there", r.Name)
}

// refuseUnencrypted refuses to write the data of another site, which has encrypted its disks, to unencrypted ones.
func refuseUnencrypted(ctx context.Context, st *catalog.State, origin site.Origin, old site.Site) error {
	if !origin.IsForeign || old.UnencryptedWarning(st) == "" {
		return nil
	}

	return api.RefuseHarms(ctx, api.Harm{Kind: api.UnsafePlace,
		Text: "the old site encrypted its disks, but its data would go to unencrypted disks here"})
}
