package filerestore

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs/restore"
)

// This file lets the next leader tell what clients have done since a restore began (DESIGN.md).

const repeatAdvice = "repeat the command to restore the rest"

// commitFileTimes keeps a failover from making the files that were written just before a restore look newer than it.
func (b *Backend) commitFileTimes(ctx context.Context, v catalog.Volume) error {
	live := b.NFS.Served(v.ID)
	if live == nil || live.CommitTimes(ctx) != nil {
		return errNotServed(v)
	}

	return nil
}

// withFormerFiles adds the state in which the running restore has found the share to a configuration.
func (b *Backend) withFormerFiles(ctx context.Context, v catalog.Volume, cfg restore.Config) (restore.Config, error) {
	before, err := formerSnapshot(b.Cluster.State(), v)
	if err != nil {
		return cfg, err
	}

	live := b.NFS.Served(v.ID)
	if live == nil {
		return cfg, errNotServed(v)
	}

	opened, err := b.NFS.SnapshotFiles(ctx, v.ID, before.ID)
	if err != nil {
		return cfg, explainFilesError(v, before, err)
	}

	cfg.Until = nfs3.TimeOf(time.Unix(0, v.FileRestore.Until))
	cfg.Former = &restore.Former{RefOf: opened.RefOf, IsOutdated: opened.CallsSince(live)}
	cfg.Former.Files, err = b.retryingFiles(ctx, before)

	return cfg, err
}

// formerSnapshot returns the snapshot that the running restore has taken first, if the share can be compared with it.
func formerSnapshot(st *catalog.State, v catalog.Volume) (catalog.Snapshot, error) {
	record, all := v.FileRestore, st.SnapshotsOf(v.ID)
	if tree := st.Trees[v.ID]; tree != nil && tree.Clock() < record.Until {
		return catalog.Snapshot{}, fmt.Errorf("%w: the share's clock was reset; %s", errCannotContinue, repeatAdvice)
	}

	// The clock identifies it, because its name can be given to another snapshot.
	i := slices.IndexFunc(all, func(x catalog.Snapshot) bool { return x.Files != nil && x.Files.Clock == record.Until })
	if i < 0 {
		return catalog.Snapshot{}, fmt.Errorf("%w: the snapshot %s of the former files was deleted; %s",
			errCannotContinue, record.Before, repeatAdvice)
	}

	return all[i], nil
}

// errMaybeDeleted returns an error if a resumed restore has left out files that clients may have deleted.
func errMaybeDeleted(report restore.Report) error {
	if report.MaybeDeleted.Count == 0 {
		return nil
	}

	return api.Errorf(api.ErrConflict, "", "it was interrupted, and has left out what clients may have deleted or "+
		"renamed meanwhile; %s: %s", repeatAdvice, formatNames(report.MaybeDeleted))
}
