package repository

import (
	"context"
	"errors"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
)

var errPending = errors.New("not implemented")

// Repository is an open repository. It is safe for concurrent use; the caller runs one writing job at a time.
type Repository struct{}

// NewPassphrase returns a random passphrase that people can type from paper.
func NewPassphrase() string { return "" }

// NewSSHKey returns a new private key in OpenSSH's format.
func NewSSHKey() string { return "" }

// PublicKey returns the line for authorized_keys that belongs to a private key.
func PublicKey(private string) (string, error) { return "", errPending }

// HostKey asks an SFTP server for the fingerprint of its key ("SHA256:..."). It does not log in.
func HostKey(ctx context.Context, addr string) (string, error) { return "", errPending }

// Create makes a repository in an empty place, and opens it. Otherwise it returns ErrExists or ErrNotEmpty.
func Create(ctx context.Context, c Config, h Hooks) (*Repository, error) { return nil, errPending }

// Open opens a repository. An empty place is ErrNotThere.
func Open(ctx context.Context, c Config, h Hooks) (*Repository, error) { return nil, errPending }

func (r *Repository) ID() string   { return "" }
func (r *Repository) Close() error { return errPending }

// Refresh makes r see what other processes have written since Open.
func (r *Repository) Refresh(ctx context.Context) error { return errPending }

// List returns all complete backups, the oldest first.
func (r *Repository) List(ctx context.Context) ([]Backup, error)        { return nil, errPending }
func (r *Repository) Checkpoints(ctx context.Context) ([]Backup, error) { return nil, errPending }
func (r *Repository) Backup(ctx context.Context, id string) (Backup, error) {
	return Backup{}, errPending
}

// Delete deletes backups, checkpoints and runs by their IDs. One that is gone is no error.
func (r *Repository) Delete(ctx context.Context, ids ...string) error { return errPending }

// WriteImage makes a backup, or with j.Turn perhaps only a checkpoint. progress may be nil.
func (r *Repository) WriteImage(ctx context.Context, j ImageJob, src Source, progress func(Progress)) (Backup, error) {
	return Backup{}, errPending
}

// Image reads an image. It is safe for concurrent use, and fetches the pieces of one call in parallel.
type Image struct{}

func (r *Repository) OpenImage(ctx context.Context, id string) (*Image, error) {
	return nil, errPending
}
func (m *Image) Size() int64 { return 0 }

// ReadAt fills b. If pieces are damaged it fills the rest, has zeros there, and returns a *Failure with Ranges.
func (m *Image) ReadAt(ctx context.Context, b []byte, off int64) error { return errPending }

// Data names the ranges that are not zeros, as Source.Data does.
func (m *Image) Data(ctx context.Context, off, end int64, fn func(block.Extent) error) error {
	return errPending
}

func (r *Repository) SaveRun(ctx context.Context, run Run, f RunFiles) (Run, error) {
	return Run{}, errPending
}

// Runs returns the complete runs, the oldest first.
func (r *Repository) Runs(ctx context.Context) ([]Run, error) { return nil, errPending }
func (r *Repository) ReadRun(ctx context.Context, id string) (RunFiles, error) {
	return RunFiles{}, errPending
}

// Tokens returns the tokens with the highest number: none in a new repository, and two if two clusters have raced.
func (r *Repository) Tokens(ctx context.Context) ([]Token, error) { return nil, errPending }

// SaveToken saves a token. Saving it again changes nothing.
func (r *Repository) SaveToken(ctx context.Context, t Token) error { return errPending }

// Check returns damage in Checked, and an error only if it could not check. Open the repository anew for it.
func (r *Repository) Check(ctx context.Context, j CheckJob, progress func(Progress)) (Checked, error) {
	return Checked{}, errPending
}

// Compare restores 64 random pieces of an image, and returns those that differ from the snapshot.
func (r *Repository) Compare(ctx context.Context, id string, src Source) ([]block.Extent, error) {
	return nil, errPending
}

// Mend forgets damaged pieces, so that the next backup reads all data and stores them again.
func (r *Repository) Mend(ctx context.Context, pieces []string) error { return errPending }
func (r *Repository) Clean(ctx context.Context, full bool) error      { return errPending }
func (r *Repository) Usage(ctx context.Context) (Usage, error)        { return Usage{}, errPending }

// ExtendLocks extends all locks, reads one back, and returns when that one ends. It may run beside any job.
func (r *Repository) ExtendLocks(ctx context.Context) (time.Time, error) {
	return time.Time{}, errPending
}
