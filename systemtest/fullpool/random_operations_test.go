package fullpool

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/agedsite"
)

const (
	lunSize   = 48 * mib
	maxClones = 2
	// Snapshots and clones need a little space, and are refused in a pool that is fuller than this.
	creationPercent = 88
)

func (r *trial) newName(prefix string) string {
	r.serial++

	return fmt.Sprint(prefix, r.serial)
}

// blocks returns a random number of bytes in whole blocks, from one block up to the limit.
func (r *trial) blocks(limit int64) int64 {
	return (1 + r.random.Int64N(limit/agedsite.BlockSize)) * agedsite.BlockSize
}

// mayLackSpace ends the test after any error but a lack of space.
func (r *trial) mayLackSpace(err error) (hasSpace bool) {
	r.T.Helper()

	if isNoSpace(err) {
		r.logf("no space: %v", err)
		return false
	}

	r.Must(err)

	return true
}

func (r *trial) write() { r.writeTo(r.pick(r.volumes()), r.blocks(10*mib)) }

func (r *trial) writeTo(volume string, length int64) (hasSpace bool) {
	r.logf("writing %d KiB to %s", length>>10, volume)
	r.calmChecks = 0

	if slices.Contains(r.luns, volume) {
		return r.mayLackSpace(r.Write(volume, r.blocks(lunSize-length), length))
	}

	for length > 0 {
		name, size := r.newName("file"), min(length, r.blocks(2*mib))
		if len(r.files[volume]) > 0 && r.random.IntN(4) == 0 {
			name = r.pick(r.files[volume])
		} else {
			r.files[volume] = append(r.files[volume], name)
		}

		if !r.mayLackSpace(r.WriteFile(volume, name, 0, size)) {
			return false
		}
		length -= size
	}

	return true
}

// fill writes until a pool is full. That comes at last, because the share is larger than the pools.
func (r *trial) fill() {
	for r.writeTo(r.pick(r.volumes()), 12*mib) {
	}
}

// free discards a range of a LUN, or removes some files of a share.
func (r *trial) free() {
	volume := r.pick(r.volumes())
	if slices.Contains(r.luns, volume) {
		length := r.blocks(lunSize / 2)
		r.logf("discarding %d KiB of %s", length>>10, volume)
		r.mayLackSpace(r.Discard(volume, r.blocks(lunSize-length), length))

		return
	}

	r.logf("removing files of %s", volume)
	r.removeFiles(volume, func() bool { return r.random.IntN(2) == 0 })
}

func (r *trial) freeAll() { r.freeAllOf(r.pick(r.volumes())) }

func (r *trial) freeAllOf(volume string) {
	r.logf("emptying %s", volume)
	if slices.Contains(r.luns, volume) {
		r.mayLackSpace(r.Discard(volume, 0, lunSize))
	}

	r.removeFiles(volume, func() bool { return true })
}

func (r *trial) removeFiles(share string, isChosen func() bool) {
	r.files[share] = slices.DeleteFunc(r.files[share], func(name string) bool {
		if !isChosen() {
			return false
		}

		r.Must(r.RemoveFile(share, name))

		return true
	})
}

func (r *trial) snapshot() { r.snapshotOf(r.pick(r.volumes())) }

func (r *trial) snapshotOf(volume string) {
	if r.percent() > creationPercent {
		return
	}

	name, flag := r.newName("s"), "--scheduled"
	if r.random.IntN(3) == 0 {
		flag, r.kept[volume+"@"+name] = "", true
	}

	r.logf("taking %s@%s %s", volume, name, flag)
	r.Snapshot(volume, name, flag)
	r.files[volume+"@"+name] = slices.Clone(r.files[volume])
}

// ownSnapshots returns the snapshots of the trial's volumes.
func (r *trial) ownSnapshots() []string {
	return slices.DeleteFunc(r.Datasets(), func(dataset string) bool {
		volume, _, isSnapshot := strings.Cut(dataset, "@")
		return !isSnapshot || !slices.Contains(r.volumes(), volume)
	})
}

// pickSnapshot returns a snapshot that no pool is about to delete, or an empty dataset if there is none.
func (r *trial) pickSnapshot() (dataset, volume, name string) {
	isTight := r.percent() > creationPercent
	all := slices.DeleteFunc(r.ownSnapshots(), func(dataset string) bool { return isTight && !r.kept[dataset] })
	if len(all) == 0 {
		return "", "", ""
	}

	dataset = r.pick(all)
	volume, name, _ = strings.Cut(dataset, "@")

	return dataset, volume, name
}

func (r *trial) deleteSnapshot() {
	all := r.ownSnapshots()
	if len(all) == 0 {
		return
	}

	dataset := r.pick(all)
	volume, name, _ := strings.Cut(dataset, "@")
	r.logf("deleting %s", dataset)

	r.Retry("the deletion of "+dataset, func(ctx context.Context) error {
		if !slices.ContainsFunc(r.snapshots(), func(x api.Snapshot) bool { return datasetOf(x) == dataset }) {
			return nil
		}

		return errors.Join(r.releaseHolds(ctx, volume), r.Client().DeleteSnapshot(ctx, volume, name))
	})
	r.Forget(dataset)
}

// releaseHolds acknowledges that the trial has rewritten a volume unusually fast, if it has.
func (r *trial) releaseHolds(ctx context.Context, volume string) error {
	_, err := r.Client().AcknowledgeWarning(ctx, "unusual-rewrite", api.Acknowledgement{Volume: volume})

	return err
}

func (r *trial) clone() {
	dataset, volume, snapshot := r.pickSnapshot()
	if dataset == "" || len(r.clones) == maxClones || r.percent() > creationPercent {
		return
	}

	name := r.newName("clone")
	r.logf("cloning %s as %s", dataset, name)
	r.clones = append(r.clones, name)

	if slices.Contains(r.luns, volume) {
		r.Clone(volume, snapshot, name)
		r.luns = append(r.luns, name)

		return
	}

	r.Run("clone create %s %s %s --export", volume, snapshot, name)
	r.Expect(name, r.Content(dataset))
	r.shares, r.files[name] = append(r.shares, name), slices.Clone(r.files[dataset])
}

func (r *trial) deleteClone() {
	if len(r.clones) == 0 {
		return
	}

	name := r.pick(r.clones)
	r.logf("purging %s", name)
	r.Retry("the purge of "+name, func(ctx context.Context) error {
		if err := r.releaseHolds(ctx, name); err != nil {
			return err
		}

		_, err := r.Try(r.Console, "volume delete %s --unexport --purge --yes", name)
		return err
	})
	r.Forget(name)

	for _, list := range []*[]string{&r.clones, &r.luns, &r.shares} {
		*list = slices.DeleteFunc(*list, func(other string) bool { return other == name })
	}
}

// rollBackKeeping is the ordinary rollback of a LUN, which keeps the present state as a snapshot.
func (r *trial) rollBackKeeping() {
	dataset, volume, _ := r.pickSnapshot()
	if !slices.Contains(r.luns, volume) {
		return
	}

	present := r.Content(volume)
	r.calmChecks = 0
	result, hasBegun := r.beginRollback(dataset, api.RollbackRequest{})
	if hasBegun {
		r.waitRollback(volume)
		r.Expect(volume+"@"+result.Before, present)
		r.kept[volume+"@"+result.Before] = true
	}
}

func (r *trial) rollBackDiscarding() {
	dataset, volume, _ := r.pickSnapshot()
	if dataset == "" {
		return
	}

	if slices.Contains(r.shares, volume) {
		r.Run("share unexport %s --yes", volume)
		defer r.exportShare(volume)
	}

	result, hasBegun := r.beginRollback(dataset, api.RollbackRequest{DiscardCurrent: true})
	if !hasBegun {
		return
	}

	for _, name := range result.Newer.Discarded {
		r.Forget(volume + "@" + name)
	}

	if r.random.IntN(3) == 0 {
		r.cutPowerOfOne()
	}
	r.waitRollback(volume)
}

// beginRollback begins a rollback, unless its preview says that it would not fit.
func (r *trial) beginRollback(dataset string, request api.RollbackRequest) (result api.RollbackResult, hasBegun bool) {
	volume, snapshot, _ := strings.Cut(dataset, "@")
	content := r.Content(dataset)
	preview := request
	preview.DryRun = true
	r.logf("rolling back to %s, discarding: %t", dataset, request.DiscardCurrent)

	r.Retry("the rollback to "+dataset, func(ctx context.Context) (err error) {
		result, err = r.Client().RestoreFiles(ctx, volume, snapshot, preview, func(api.RollbackResult) {})
		if err == nil && result.NoRoom == "" {
			result, err = r.Client().RestoreFiles(ctx, volume, snapshot, request, func(api.RollbackResult) {})
		}

		return err
	})

	if result.NoRoom != "" {
		r.logf("refused: %s", result.NoRoom)
		return result, false
	}

	r.Expect(volume, content)
	r.files[volume] = slices.Clone(r.files[dataset])

	return result, true
}
