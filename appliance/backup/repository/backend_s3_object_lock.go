package repository

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/kopia/kopia/repo"
	"github.com/kopia/kopia/repo/blob"
	"github.com/kopia/kopia/repo/format"
	"github.com/minio/minio-go/v7"
	"golang.org/x/sync/errgroup"
)

// ExtendLocks locks all objects for Config.LockDays and LockMargin from now on, reads one lock back, and returns the
// time at which that lock expires (invariant 38). It may run concurrently with any job.
func (r *Repository) ExtendLocks(ctx context.Context) (until time.Time, _ error) {
	b, ok := r.store.backend.(*s3Backend)
	switch {
	case r.store.readOnly:
		return until, ErrReadOnly
	case !ok || b.lock == 0:
		return until, ErrNoLock
	}
	err := runOperation(ctx, func(ctx context.Context) error {
		want := b.lockEnd()
		all, err := blob.ListAllBlobs(ctx, r.store, "")
		if err != nil {
			return err
		}
		work, each := errgroup.WithContext(ctx)
		work.SetLimit(readsAtOnce / 2)
		for _, o := range all {
			if needsLock(o.BlobID) && each.Err() == nil {
				work.Go(func() error {
					return r.store.callNoResult(each, func(ctx context.Context) error {
						return b.extendLock(ctx,
							o.BlobID, want)
					})
				})
			}
		}
		if err := errors.Join(work.Wait(), ctx.Err()); err != nil {
			return err
		}
		until, err = callBackend(ctx, r.store, 0, func(ctx context.Context) (time.Time, error) {
			return b.lockedUntil(ctx, format.KopiaRepositoryBlobID, want)
		})
		return err
	})
	return until, err
}

// HasLocks reports whether the repository was written with S3 object locks, even if these have expired since. It
// changes nothing.
func (r *Repository) HasLocks(ctx context.Context) (bool, error) {
	b, ok := r.store.backend.(*s3Backend)
	if !ok {
		return false, nil
	}
	err := runOperation(ctx, func(ctx context.Context) error {
		return r.store.callNoResult(ctx, func(ctx context.Context) error {
			_, err := b.lockedUntil(ctx, format.KopiaRepositoryBlobID, time.Time{})
			return err
		})
	})
	if errors.Is(err, ErrNoLock) {
		return false, nil
	}
	return err == nil, err
}

// needsLock reports whether a restore needs the object. The objects that need no lock are kopia's bookkeeping of
// sessions and garbage collections.
func needsLock(id blob.ID) bool {
	return slices.ContainsFunc(repo.GetLockingStoragePrefixes(), func(prefix blob.ID) bool {
		return strings.HasPrefix(string(id), string(prefix))
	})
}

func (b *s3Backend) lockEnd() time.Time { return time.Now().Add(b.lock).UTC().Truncate(time.Second) }

// lockProblem converts the error of a request about an object lock. It returns ErrNoLock if the response means that the
// bucket does not support object lock, and otherwise the result of s3Problem.
func lockProblem(err error) error {
	answer, _ := errors.AsType[minio.ErrorResponse](err)
	if isUnsupportedRequest(err) || slices.Contains([]string{"InvalidBucketState", "NoSuchObjectLockConfiguration",
		"ObjectLockConfigurationNotFoundError"}, answer.Code) {
		return ErrNoLock.withDetail(answer.Code + ": " + answer.Error())
	}
	return s3Problem(err)
}

// lockedUntil returns when the lock of an object expires. It returns ErrNoLock unless the object has a lock in
// compliance mode that lasts at least until the time in the parameter want.
func (b *s3Backend) lockedUntil(ctx context.Context, id blob.ID, want time.Time) (time.Time, error) {
	mode, until, err := b.s3.GetObjectRetention(ctx, b.name, b.key(id), "")
	if err != nil {
		return time.Time{}, lockProblem(err)
	}
	if mode == nil || *mode != minio.Compliance || until == nil || until.Before(want) {
		return time.Time{}, ErrNoLock.withDetail("it has accepted a lock, but does not show it")
	}
	return *until, nil
}

// probeObjectLock verifies that the bucket enforces object lock: it must report the lock, and refuse to delete the
// locked version.
func (b *s3Backend) probeObjectLock(ctx context.Context, id blob.ID, version string, want time.Time) error {
	_, err := b.lockedUntil(ctx, id, want)
	if b.s3.RemoveObject(ctx, b.name, b.key(id), minio.RemoveObjectOptions{VersionID: version}) == nil {
		return ErrNoLock.withDetail("it has deleted a locked object")
	}
	return err
}

func (b *s3Backend) extendLock(ctx context.Context, id blob.ID, until time.Time) error {
	mode := minio.Compliance
	err := b.s3.PutObjectRetention(ctx, b.name, b.key(id),
		minio.PutObjectRetentionOptions{Mode: &mode, RetainUntilDate: &until})
	if err == nil {
		return nil
	}
	// A server refuses to shorten a lock, which happens after LockDays was lowered.
	if _, err := b.lockedUntil(ctx, id, until); err == nil {
		return nil
	}
	// a garbage collection has deleted it meanwhile
	if _, err := b.stat(ctx, id); errors.Is(err, blob.ErrBlobNotFound) {
		return nil
	}
	// The object is there, so "not found" is about its lock.
	if errors.Is(s3Problem(err), blob.ErrBlobNotFound) {
		return ErrNoLock.withDetail(err.Error())
	}
	return lockProblem(err)
}
