//go:build pending

package repository

import (
	"context"

	_ "github.com/kopia/kopia/fs/virtualfs"
	"github.com/kopia/kopia/repo"
	_ "github.com/kopia/kopia/repo/blob/filesystem"
	_ "github.com/kopia/kopia/repo/blob/s3"
	_ "github.com/kopia/kopia/repo/blob/sftp"
	"github.com/kopia/kopia/repo/object"
	"github.com/kopia/kopia/snapshot"
	_ "github.com/kopia/kopia/snapshot/snapshotfs"
	_ "github.com/kopia/kopia/snapshot/snapshotmaintenance"
	_ "github.com/kopia/kopia/snapshot/upload"
	_ "github.com/minio/minio-go/v7"
	_ "github.com/pkg/sftp"
	_ "golang.org/x/sync/errgroup"

	"github.com/pmsapp/pmsapp/internal/block"
)

// session is one write session.
type session struct {
	kopia repo.DirectRepositoryWriter
}

// write runs fn in a session, and flushes it if fn succeeds.
func (r *Repository) write(ctx context.Context, fn func(context.Context, *session) error) error {
	return errPending
}

// imageInput is the input of session.image.
type imageInput struct {
	size int64
	src  interface {
		ReadAt(ctx context.Context, b []byte, off int64) error
		Data(ctx context.Context, off, end int64, fn func(block.Extent) error) error
	}
	base    *Image // nil: all data are read
	changed func(ctx context.Context, off, end int64, fn func(block.Extent) error) error
}

type imageOutput struct {
	object     object.ID
	unreadable []block.Extent
	read       int64
}

func (s *session) image(ctx context.Context, in imageInput) (imageOutput, error) {
	return imageOutput{}, errPending
}

// save flushes the pieces, saves the manifest, flushes again, and deletes the volume's checkpoints. The caller sets
// b.Kind, Content, Base, Read, Unreadable and Checkpoint; save sets ID, Finished and Sent.
func (s *session) save(ctx context.Context, b Backup, root *snapshot.DirEntry) (Backup, error) {
	return b, errPending
}

// stored is a backup with what only this package needs.
type stored struct {
	Backup
	root  *snapshot.DirEntry
	zeros []object.ID
}

func (r *Repository) load(ctx context.Context, id string) (stored, error) {
	return stored{}, errPending
}

// whole tells whether all lists of a backup resolve and all its packs are there (invariant 34).
func (r *Repository) whole(ctx context.Context, b stored) (bool, error) { return false, errPending }

// image opens an image that session.image has written for the backup b.
func (r *Repository) image(ctx context.Context, b stored, id object.ID, size int64) (*Image, error) {
	return nil, errPending
}

// explain gives an error of kopia its Problem. Each exported method returns its errors through it.
func (r *Repository) explain(err error) error { return err }
