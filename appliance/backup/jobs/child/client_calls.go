package child

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/appliance/backup/repository/address"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/realpath"
)

// LowerPriority lowers the child's priority for processors and disks.
func (c *Child) LowerPriority() error { return callNoResult(c, callLowerPriority, none{}) }

// HostKey returns the fingerprint of an SFTP server. It needs no open repository.
func (c *Child) HostKey(address string) (string, error) { return call(c, callHostKey, address) }

// MountOf returns the mount that contains a directory. "" stands for the child's cache. It needs no open repository.
func (c *Child) MountOf(dir string) (address.Mount, error) { return call(c, callMountOf, dir) }

// Locate resolves the symbolic links and mounts in the path of a directory. "" stands for the directory that contains
// the child's cache. It needs no open repository.
func (c *Child) Locate(dir string) (realpath.Location, error) { return call(c, callLocate, dir) }

// HasLocks reports whether the objects of the repository were written with S3 object locks.
func (c *Child) HasLocks() (bool, error) { return call(c, callHasLocks, none{}) }

// Create makes a repository in an empty backend, opens it, and returns its id. The child chooses the caches.
func (c *Child) Create(cfg repository.Config) (string, error) { return call(c, callCreate, cfg) }

// Open opens a repository, and returns its id. The child chooses the caches.
func (c *Child) Open(cfg repository.Config) (string, error) { return call(c, callOpen, cfg) }

// KeepsVersions reports whether the backend of a repository that was just created keeps versions of deleted objects.
func (c *Child) KeepsVersions() (bool, error) { return call(c, callVersions, none{}) }

// Refresh makes the child see what others have written since Open.
func (c *Child) Refresh() error { return callNoResult(c, callRefresh, none{}) }

// List returns all complete backups, the oldest first.
func (c *Child) List() ([]repository.Backup, error) { return call(c, callList, none{}) }

// IsListIncomplete reports whether backups and runs may be missing in the lists.
func (c *Child) IsListIncomplete() (bool, error) { return call(c, callIsListIncomplete, none{}) }

// Checkpoints returns the backups that are not complete.
func (c *Child) Checkpoints() ([]repository.Backup, error) { return call(c, callCheckpoints, none{}) }

// Delete deletes backups, checkpoints and runs.
func (c *Child) Delete(ids ...string) error { return callNoResult(c, callDelete, ids) }

// WriteImage makes the backup of a volume, or a checkpoint of it.
func (c *Child) WriteImage(j repository.ImageJob, src repository.Source) (repository.Backup, error) {
	h, withdraw := c.snapshots.register(src)
	defer withdraw()
	return call(c, callWriteImage, imageJob{j, h})
}

// SaveUnchanged makes the backups of volumes that equal their bases.
func (c *Child) SaveUnchanged(jobs []repository.ImageJob) ([]repository.Backup, error) {
	return call(c, callUnchanged, jobs)
}

// WriteSmall makes the backups of volumes with few changes.
func (c *Child) WriteSmall(jobs []repository.ImageJob, sources []repository.Source) ([]repository.Backup, error) {
	var all []imageJob
	for i, j := range jobs {
		h, withdraw := c.snapshots.register(sources[i])
		defer withdraw()
		all = append(all, imageJob{j, h})
	}
	return call(c, callWriteSmall, all)
}

// Compared is the result of comparing samples of a backup with its snapshot.
type Compared struct {
	Equal  bool     `json:"Equal"`
	Chunks []string `json:"Pieces"` // those that are damaged, for Repair
}

// Compare compares some random chunks of an image with its snapshot.
func (c *Child) Compare(backup string, src repository.Source) (Compared, error) {
	h, withdraw := c.snapshots.register(src)
	defer withdraw()
	return call(c, callCompare, compareRequest{backup, h})
}

// Runs returns the complete runs, the oldest first.
func (c *Child) Runs() ([]repository.Run, error) { return call(c, callRuns, none{}) }

// Tokens returns the writer tokens with the highest number.
func (c *Child) Tokens() ([]repository.Token, error) { return call(c, callTokens, none{}) }

// SaveToken saves a writer token.
func (c *Child) SaveToken(t repository.Token) error { return callNoResult(c, callSaveToken, t) }

// Check checks backups and runs.
func (c *Child) Check(j repository.CheckJob) (repository.Checked, error) {
	return call(c, callCheck, j)
}

// Repair drops damaged chunks from the index, so that the next backup stores them again.
func (c *Child) Repair(chunks []string) error { return callNoResult(c, callRepair, chunks) }

// CollectGarbage removes what no backup needs.
func (c *Child) CollectGarbage(full bool) error { return callNoResult(c, callCollectGarbage, full) }

// Unexpired returns the total size of the old object versions that the bucket's lifecycle rule should have removed.
func (c *Child) Unexpired() (int64, error) { return call(c, callUnexpired, none{}) }

// ExtendLocks extends the S3 object locks of all objects. It reads one lock back, and returns its expiry time.
func (c *Child) ExtendLocks() (time.Time, error) { return call(c, callExtendLocks, none{}) }

// Image is the backup of a volume. Its methods are those of repository.Image.
type Image struct {
	c     *Child
	bytes remoteSource
	size  int64
}

// OpenImage opens the backup of a volume. It can be read until the child ends.
func (c *Child) OpenImage(backup string) (*Image, error) {
	m, err := call(c, callOpenImage, backup)
	if err != nil {
		return nil, err
	}
	return &Image{c, remoteSource{c.end, m.Image}, m.Size}, nil
}

// Size returns the size in bytes.
func (m *Image) Size() int64 { return m.size }

// ReadAt fills b with the bytes of the image at off, which it gets from the child.
func (m *Image) ReadAt(ctx context.Context, b []byte, off int64) (err error) {
	defer m.c.beginCall()(&err)
	return m.bytes.ReadAt(ctx, b, off)
}

// Data calls fn for the ranges of [off, end) that may contain data. The time that fn takes counts towards the child's
// stall timeout.
func (m *Image) Data(ctx context.Context, off, end int64, fn func(block.Extent) error) (err error) {
	defer m.c.beginCall()(&err)
	return m.bytes.Data(ctx, off, end, fn)
}
