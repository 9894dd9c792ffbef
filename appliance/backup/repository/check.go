package repository

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync"

	"github.com/kopia/kopia/repo/blob"
	"github.com/kopia/kopia/repo/content"
	"github.com/kopia/kopia/repo/format"
	"github.com/kopia/kopia/repo/object"
	"golang.org/x/sync/errgroup"
)

// Check verifies that the chunk lists of backups and runs resolve, that their packs are there with the right length,
// and that the chosen chunks decrypt (invariant 37). It bypasses all caches, in memory and on disk. Damage is reported
// in the result; an error means that the check itself could not be done. progress may be nil.
func (r *Repository) Check(ctx context.Context, j CheckJob, progress func(Progress)) (out Checked, _ error) {
	err := runOperation(ctx, func(ctx context.Context) error {
		r.store.cache.dropAll()
		r.packs.Store(nil) // the backups that repair what the check finds must not use an older listing
		fresh := &Repository{store: r.store, passphrase: r.passphrase, cacheDir: r.cacheDir, pointInTime: r.pointInTime}
		defer fresh.closeKopia()
		err := fresh.openKopia(ctx)
		if errors.Is(err, ErrDamaged) && r.store.readOnly {
			err = fresh.salvage(ctx, false)
			// A read-only check reports what a restore could read, even if the index has lost entries.
		} else if err == nil && r.store.readOnly {
			fresh.hasAllPacks = true
			out, err = fresh.check(ctx, j, progress)
			if err == nil && !slices.ContainsFunc(out.Damage, fresh.indexDamageFilter(ctx)) {
				return nil
			}
			if err == nil {
				err = fresh.salvage(ctx, true)
			}
		}
		if err == nil {
			out, err = fresh.check(ctx, j, progress)
		}
		return err
	})
	return out, err
}

// indexDamageFilter returns a predicate that is true for a Damage that involves a chunk which is missing from the
// index.
func (r *Repository) indexDamageFilter(ctx context.Context) func(Damage) bool {
	return func(d Damage) bool {
		return slices.ContainsFunc(d.Chunks, func(chunk string) bool {
			id, err := content.ParseID(chunk)
			return err == nil && !r.isIndexed(ctx, id)
		})
	}
}

// checker finds the contents that are lost or damaged.
type checker struct {
	CheckJob
	r        *Repository
	packs    packLengths
	work     *errgroup.Group
	seen     map[[16]byte]struct{} // the chunks that were downloaded, by their hash
	progress func(Progress)
	before   int64 // the size of the backups that were walked

	mu  sync.Mutex // guards what follows
	bad map[content.ID]bool
	at  Progress
	out Checked
}

func (r *Repository) check(ctx context.Context, j CheckJob, progress func(Progress)) (Checked, error) {
	c := &checker{CheckJob: j, r: r, progress: progress, seen: map[[16]byte]struct{}{}, bad: map[content.ID]bool{}}
	var all []storedBackup
	for _, id := range j.Backups {
		switch b, err := r.loadManifest(ctx, id); {
		case err == nil:
			all, c.at.Total = append(all, b), c.at.Total+b.Size
		case errors.Is(err, ErrNewer): // only the release that has made it can judge it
			c.out.Unchecked = append(c.out.Unchecked, id)
		default:
			return Checked{}, err
		}
	}
	packs, err := r.listPacks(ctx)
	if err != nil {
		return Checked{}, err
	}
	c.packs = packs.lengths
	largest := blob.ID(format.KopiaRepositoryBlobID)
	for id, n := range c.packs {
		c.out.Stored += n
		if n > c.packs[largest] {
			largest = id
		}
	}
	// The first object is the oldest one, and the second shows a rule that spares small objects.
	if c.out.Expires, err = r.store.expiry(ctx, format.KopiaRepositoryBlobID, largest); err != nil {
		return Checked{}, err
	}
	// The first walk collects the bad contents, while downloads run in the background. If there are any, a second walk
	// finds the backups and ranges that they affect.
	work, each := errgroup.WithContext(ctx)
	c.work = work
	work.SetLimit(readsAtOnce / 2)
	first, found := walker{r: r, visit: c.visit}, false
	for i := 0; err == nil && i < len(all); i++ {
		var damage *Damage
		damage, err = first.walkBackup(each, all[i])
		found, c.before = found || damage != nil, c.before+all[i].Size
	}
	if err := errors.Join(err, work.Wait()); err != nil || !found && len(c.bad) == 0 {
		return c.out, err
	}
	second := walker{r: r, visit: func(_ context.Context, id content.ID, _ int64) (bool, error) {
		return !c.bad[id], nil
	}}
	for _, b := range all {
		damage, err := second.walkBackup(ctx, b)
		if err != nil {
			return c.out, err
		}
		if damage != nil {
			c.out.Damage = append(c.out.Damage, *damage)
		}
	}
	return c.out, nil
}

// visit looks up a content (kopia's term for a stored chunk or list) in the index, and starts its download if
// CheckJob.From and To select it. A content that Repair has dropped is downloaded, too.
func (c *checker) visit(ctx context.Context, id content.ID, end int64) (bool, error) {
	info, there, err := c.r.lookUp(ctx, c.packs, id)
	if err != nil {
		return false, err
	}
	c.mu.Lock()
	if c.out.Chunks++; !there {
		c.bad[id] = true
	}
	if done := min(c.before+end, c.at.Total); c.progress != nil && done > c.at.Done {
		c.at.Done, c.at.Read = done, c.out.Downloaded
		c.progress(c.at)
	}
	c.mu.Unlock()
	var hash [16]byte
	copy(hash[:], id.Hash())
	number := float64(binary.BigEndian.Uint32(hash[:])) / (1 << 32) * 100
	chosen := info.Deleted || number >= c.From && number < c.To
	// The ids of chunk lists and directories have a prefix. They need no download here, because the walker reads them.
	if _, seen := c.seen[hash]; seen || !there || id.HasPrefix() || !chosen {
		return true, nil
	}
	c.seen[hash] = struct{}{}
	c.work.Go(func() error {
		_, err := c.r.readObject(ctx, object.DirectObjectID(id), int64(info.OriginalLength))
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.out.Downloaded += int64(info.PackedLength); errors.Is(err, ErrDamaged) {
			c.bad[id], err = true, nil
		}
		return err
	})
	return true, nil
}
