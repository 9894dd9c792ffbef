package repository

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kopia/kopia/repo/blob"
	"github.com/kopia/kopia/repo/blob/sharded"
	"github.com/kopia/kopia/repo/format"
)

// disk is a file system: this machine's, or one behind SFTP. Its errors wrap those of package fs.
type disk interface {
	read(ctx context.Context, name string, off, n int64, w io.Writer) error // as place.get
	// write makes a new file, and returns when its bytes are durable.
	write(ctx context.Context, name string, data blob.Bytes) error
	// rename replaces to, and makes the new name durable.
	rename(ctx context.Context, from, to string) error
	mkdir(ctx context.Context, name string) error
	remove(ctx context.Context, name string) error
	stat(ctx context.Context, name string) (fs.FileInfo, error)
	readDir(ctx context.Context, name string) ([]fs.FileInfo, error)
	close()
}

// partPrefix begins the names of files that are being written. They are in the top directory, where tidy finds them.
const partPrefix = ".pmsapp-part-"

// folder is a place in a directory. kopia's package sharded decides the paths, and calls the exported methods.
type folder struct {
	disk     disk
	root     string
	paths    sharded.Storage
	prepared atomic.Bool // a repository is being created
}

func newFolder(d disk, root string) *folder {
	f := &folder{disk: d, root: root}
	// These are 256 directories for packs. kopia's default of 4096 makes a listing by SFTP slow.
	f.paths = sharded.New(f, root, sharded.Options{DirectoryShards: []int{1, 2}, ListParallelism: 8}, false)
	return f
}

func (f *folder) get(ctx context.Context, id blob.ID, off, n int64, w io.Writer) error {
	_, name, err := f.paths.GetShardedPathAndFilePath(ctx, id)
	if err == nil {
		err = f.disk.read(ctx, name, off, n, w)
	}
	if errors.Is(err, syscall.EIO) {
		return blob.ErrInvalidRange
	}
	return fileError(err)
}

func (f *folder) stat(ctx context.Context, id blob.ID) (blob.Metadata, error) {
	return f.paths.GetMetadata(ctx, id)
}

func (f *folder) put(ctx context.Context, id blob.ID, data blob.Bytes) error {
	return f.paths.PutBlob(ctx, id, data, blob.PutOptions{})
}

func (f *folder) remove(ctx context.Context, id blob.ID) error { return f.paths.DeleteBlob(ctx, id) }
func (f *folder) close()                                       { f.disk.close() }

func (f *folder) list(ctx context.Context, prefix blob.ID, fn func(blob.Metadata) error) error {
	return f.paths.ListBlobs(ctx, prefix, fn)
}

// leftovers are the names that an empty directory may have: those of file systems and NAS, and ours from a creation
// that was interrupted.
var leftovers = []string{"lost+found", "@eaDir", "#recycle", "@Recycle", "#snapshot", ".snapshot", ".zfs", ".DS_Store",
	"System Volume Information", "$RECYCLE.BIN", sharded.ParametersFile,
	format.KopiaBlobCfgBlobID + sharded.CompleteBlobSuffix}

// prepare makes the directory, but none above it: a missing one is most likely on a disk that is not mounted.
func (f *folder) prepare(ctx context.Context) error {
	found, err := f.disk.readDir(ctx, f.root)
	if errors.Is(err, fs.ErrNotExist) {
		err = f.disk.mkdir(ctx, f.root)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return &Failure{Problem: ErrNotThere, Text: "the directory " + path.Dir(f.root) + " does not exist"}
	}
	for _, e := range found {
		if !slices.Contains(leftovers, e.Name()) && !strings.HasPrefix(e.Name(), partPrefix) {
			return ErrNotEmpty
		}
	}
	// The paths are made anew, so that they write their parameters now.
	f.prepared.Store(err == nil)
	f.paths = sharded.New(f, f.root, f.paths.Options, false)
	return systemProblem(err)
}

func (f *folder) tidy(ctx context.Context, before time.Time) error {
	found, err := f.disk.readDir(ctx, f.root)
	for _, e := range found {
		if err == nil && strings.HasPrefix(e.Name(), partPrefix) && e.ModTime().Before(before) {
			err = f.disk.remove(ctx, path.Join(f.root, e.Name()))
		}
	}
	return systemProblem(err)
}

func fileError(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return blob.ErrBlobNotFound
	}
	return systemProblem(err)
}

// GetBlobFromPath implements sharded.Impl.
func (f *folder) GetBlobFromPath(ctx context.Context, _, name string, off, n int64, out blob.OutputBuffer) error {
	out.Reset()
	return fileError(f.disk.read(ctx, name, off, n, out))
}

// GetMetadataFromPath implements sharded.Impl.
func (f *folder) GetMetadataFromPath(ctx context.Context, _, name string) (blob.Metadata, error) {
	info, err := f.disk.stat(ctx, name)
	if err != nil {
		return blob.Metadata{}, fileError(err)
	}
	return blob.Metadata{Length: info.Size(), Timestamp: info.ModTime()}, nil
}

// PutBlobInPath implements sharded.Impl.
func (f *folder) PutBlobInPath(ctx context.Context, dir, name string, data blob.Bytes, _ blob.PutOptions) error {
	if path.Base(name) == sharded.ParametersFile && !f.prepared.Load() {
		return ErrNotThere // package sharded writes this file wherever it is missing, even for a read
	}
	part := path.Join(f.root, partPrefix+rand.Text())
	err := f.disk.write(ctx, part, data)
	if err == nil {
		err = f.disk.rename(ctx, part, name)
	}
	if errors.Is(err, fs.ErrNotExist) {
		f.mkdirs(ctx, dir)
		err = f.disk.rename(ctx, part, name)
	}
	if err != nil {
		_ = f.disk.remove(ctx, part) // if this fails, too, tidy removes it
	}
	if errors.Is(err, fs.ErrNotExist) {
		return ErrNotThere.because(err.Error())
	}
	return systemProblem(err)
}

// mkdirs makes the directories between the top one and dir. SFTP does not say why it could not make one, and that it
// exists is no error. So the next step has to tell whether it has worked.
func (f *folder) mkdirs(ctx context.Context, dir string) {
	if len(dir) > len(f.root) {
		f.mkdirs(ctx, path.Dir(dir))
		_ = f.disk.mkdir(ctx, dir)
	}
}

// DeleteBlobInPath implements sharded.Impl.
func (f *folder) DeleteBlobInPath(ctx context.Context, _, name string) error {
	if err := f.disk.remove(ctx, name); !errors.Is(err, fs.ErrNotExist) {
		return systemProblem(err)
	}
	return nil
}

// ReadDir implements sharded.Impl.
func (f *folder) ReadDir(ctx context.Context, name string) ([]os.FileInfo, error) {
	found, err := f.disk.readDir(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, ErrNotThere.because(err.Error())
	}
	return slices.DeleteFunc(found, func(e fs.FileInfo) bool {
		return e.IsDir() && slices.Contains(leftovers, e.Name())
	}), systemProblem(err)
}
