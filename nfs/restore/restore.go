package restore

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"sync"

	"golang.org/x/sync/semaphore"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/block/blockwriter"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/private"
	"github.com/pmsapp/pmsapp/nfs"
)

// ErrNoFile is returned if the snapshot does not have the path, and ErrExists if there is something at Config.To.
var (
	ErrNoFile = errors.New("restore: the snapshot has no such file or directory")
	ErrExists = errors.New("restore: there is a file or directory with this name")
)

// Source has the files that a restore reads: those of a snapshot, or of a backup. Its methods work like the read-only
// methods of nfs.Share. But a Ref is valid only after a method of this Source has returned it.
type Source interface {
	Root() nfs.Ref
	Peek(nfs.Ref) (nfs.File, error)
	PeekName(dir nfs.Ref, name string) (nfs.File, error)
	Confirm(context.Context) error
	Readdir(ctx context.Context, dir nfs.Ref, cookie uint64, v nfs3.Verifier, max int) (nfs.ReaddirResult, error)
	Readlink(context.Context, nfs.Ref) (string, *nfs3.Attr, error)
	Read(ctx context.Context, f nfs.Ref, off uint64, p []byte) (nfs.ReadResult, error)
	// NextData finds the first data of a regular file at or after the offset off, like SEEK_DATA. It returns the offset
	// and length of a range without holes, of at most nfs3.MaxIO bytes. The length n is 0 if the rest of the file is a
	// hole.
	NextData(ctx context.Context, f nfs.Ref, off uint64) (at uint64, n int, err error)
}

// Files are the files of a share, or of a snapshot of it.
type Files interface {
	nfs.Share
	Source
}

// Config says what is restored, and where.
type Config struct {
	Source Source // the files of the snapshot
	Live   Files  // the share as it is now
	// LiveRef maps the Ref of a file in the snapshot to the Ref that the same file has in the live share, if it still
	// exists. If LiveRef is nil, the Refs are the same.
	LiveRef func(nfs.Ref) nfs.Ref
	Path    string // the file or directory to restore, as in "a/b"; empty: everything
	// To is the destination path of the restored file or directory. It must not exist yet. Missing directories above it
	// are created. If To is empty, the file or directory is restored to its original path.
	To string
	// Delete also deletes the entries of live directories that the snapshot does not have. Without it such files stay.
	Delete bool
	// IsSoleWriter says that the share has nothing but what earlier attempts of the same restore have written. So a
	// file under its final name is complete and is not compared, and a file under its temporary name is continued.
	IsSoleWriter bool
	// DryRun changes nothing, and only counts.
	DryRun bool
	// Until protects recent changes: live files that were changed after this time are kept. Changes up to this time may
	// be overwritten, because a snapshot preserves them. Until is ignored if it is zero.
	Until nfs3.Time
	// IsResumed says that this attempt continues an interrupted one, and so must not bring back what clients have
	// deleted since. It then needs Former, unless To is set.
	IsResumed bool
	Former    *Former
	// UsedSince is for a dry run: its report names the files that would be replaced or deleted although clients have
	// written to them after this time. It is ignored if it is zero.
	UsedSince nfs3.Time
	// IsLocked tells whether a client has locked a live file. nil: no file is locked.
	IsLocked func(nfs.Ref) bool
	// Copied is called with the number of bytes that were copied, from several goroutines. It may be nil.
	Copied func(bytes int64)
}

// Report says what a restore has done, or would do.
type Report struct {
	Files   int64 // files and directories that were created or replaced
	Added   int64 // those of Files that are no directories, and whose names were free
	Bytes   int64 // the sizes of the restored files, without their holes
	Set     int64 // those that only got their old attributes
	Same    int64 // those that had not changed
	Deleted int64 // those that were deleted because of Config.Delete
	// Directories says how many of the files that are counted in Files, Set and Deleted are directories.
	Directories Directories
	// Needs is the space that has to be free in the share, in bytes: a live file is replaced only after its restored
	// copy is complete.
	Needs int64
	// The following lists have paths in the share, at most MaxNames of each kind.
	Locked   Names // files that clients have locked, and that would be replaced or deleted
	InTheWay Names // directories that have the name of an old file. They stay, unless Config.Delete is set
	InUse    Names // files that clients have written to after Config.UsedSince, and that would be replaced or deleted
	Newer    Names // files that stay because they were changed after Config.Until
	Failed   Names // files that were not restored, because some of their data cannot be read or written
	// MaybeDeleted has the missing files that were left out, because an earlier attempt may have restored them already.
	MaybeDeleted Names
}

// Directories counts directories by what a restore has done with them, or would do.
type Directories struct{ Made, Set, Deleted int64 }

// MaxNames is how many names of a kind a report has at most.
const MaxNames = 5

// Names counts files, and has the names of the first ones.
type Names struct {
	Count int64
	First []string
}

func (n *Names) add(name string) {
	if n.Count++; len(n.First) < MaxNames {
		n.First = append(n.First, name)
	}
}

// Run restores files. If it returns an error, a part of them may have been restored. The report is valid in any case.
func Run(ctx context.Context, cfg Config) (Report, error) {
	if cfg.LiveRef == nil {
		cfg.LiveRef = func(f nfs.Ref) nfs.Ref { return f }
	}
	r := restoreRun{Config: cfg, links: map[uint64]nfs.Ref{}, touched: map[nfs.Ref]bool{},
		directorySlots: make(chan struct{}, parallelDirectories-1), fileSlots: make(chan struct{}, parallelFiles-1),
		buffers: semaphore.NewWeighted(maxBuffers)}
	err := r.begin(blockwriter.AsFilling(ctx)) // Otherwise it would be throttled for the sake of its own writes.
	if errors.Is(err, errKept) {
		err = nil
	}
	return r.report, err
}

// restoreRun is a restore in progress.
type restoreRun struct {
	Config
	directorySlots, fileSlots chan struct{}       // limit the workers beyond the first one of each directory
	buffers                   *semaphore.Weighted // in bytes

	// The mutex linking is held while a file with several hard links is restored. The map links has such restored
	// files, keyed by their inode number in the snapshot, so that their further names can be linked to them.
	linking sync.Mutex
	links   map[uint64]nfs.Ref

	pristine sync.Map // the Refs of the live directories into which no earlier attempt has restored anything

	mu     sync.Mutex // guards what follows
	report Report
	// touched contains the live files with several hard links where this restore has changed one link. Such a change
	// gives the file a new ctime, which must not count as a change by a client.
	touched map[nfs.Ref]bool
	now     int64 // in a dry run: how much more space than before would be used at this point, in bytes
}

// count updates the report by calling f with r.mu held.
func (r *restoreRun) count(f func(*Report)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f(&r.report)
}

// destination is where a file belongs in the share.
type destination struct {
	dir  *nfs.Ref // nil in a dry run if the directory does not exist
	name string
	path string // for people
}

func (p destination) nfsName(is *nfs.Ref) nfs.Name {
	return nfs.Name{Dir: *p.dir, Name: p.name, Expected: is}
}

// nameIfUnwritten returns the nfs.Name with which a live file is removed or replaced. A call with it fails with
// ErrMoved if a client has written to the file since the attributes in `now` were read.
func (p destination) nameIfUnwritten(now nfs.File) nfs.Name {
	at := p.nfsName(&now.Ref)
	at.Mtime = &now.Attr.Mtime
	return at
}

// child returns the destination of the entry with the given name in the directory at p. The parameter dir is that live
// directory, or nil if it does not exist.
func (p destination) child(dir *nfs.Ref, name string) destination {
	return destination{dir, name, path.Join(p.path, name)}
}

// Clean normalises a path for Config.Path or Config.To, without a leading or trailing slash. It returns an error if the
// path leads out of the share, or has a name that no file can have.
func Clean(text string) (string, error) {
	p := strings.Trim(path.Clean("/"+text), "/")
	for name := range strings.SplitSeq(text, "/") {
		if name == ".." || len(name) > nfs3.MaxName || strings.ContainsRune(name, 0) {
			return "", fmt.Errorf("%.100q is no path in a share: write it as in dir/file", text)
		}
	}
	return p, nil
}

// begin looks up Config.Path in the snapshot, determines its destination in the live share, and restores it.
func (r *restoreRun) begin(ctx context.Context) error {
	old, err := r.Source.Peek(r.Source.Root())
	above := []nfs.File{} // the old directories above it
	for name := range strings.SplitSeq(r.Path, "/") {
		if r.Path == "" || err != nil {
			break
		}
		above = append(above, old)
		old, err = r.Source.PeekName(old.Ref, name)
	}
	switch {
	case hasStatus(err, nfs3.ErrNoEnt), hasStatus(err, nfs3.ErrNotDir):
		return private.Because(ErrNoFile, "%v: %s", ErrNoFile, private.Path(r.Path))
	case err != nil:
		return err
	}
	if err := r.Source.Confirm(ctx); err != nil {
		return err
	}
	root := r.Live.Root()
	top, err := r.Live.Peek(root)
	if err != nil {
		return err
	}
	if err := r.enterDirectory(destination{path: "/"}, top); err != nil {
		return err
	}
	switch {
	case r.To != "":
		return r.restoreToNewPath(ctx, old)
	case r.Path == "":
		return r.restoreDirectory(ctx, destination{dir: &root, path: "/"}, old, &root, true)
	}
	p, err := r.ensureParents(ctx, r.Path, above)
	if err != nil {
		return err
	}
	return r.restoreEntry(ctx, p, old)
}

// restoreToNewPath restores a file or directory of the snapshot to Config.To. It restores it under a temporary name,
// and renames it when everything in it is restored.
func (r *restoreRun) restoreToNewPath(ctx context.Context, old nfs.File) error {
	p, err := r.ensureParents(ctx, r.To, nil)
	if err != nil {
		return err
	}
	now, err := r.lookUp(p)
	if err != nil {
		return err
	}
	if now != nil {
		return private.Because(ErrExists, "%v: %s", ErrExists, private.Path(p.path))
	}
	at := p
	at.name = fmt.Sprintf(".pmsapp-restored-%x-%x", old.Ref.Ino, old.Ref.Gen)
	if err := r.checkUnfinished(p, at, old); err != nil {
		return err
	}
	if err := r.restoreEntry(ctx, at, old); err != nil || r.DryRun {
		return err
	}
	if arrived, err := r.lookUp(at); err != nil || arrived == nil { // the report says why
		return err
	}
	_, err = r.Live.Rename(ctx, nfs.Caller{}, at.nfsName(nil), p.nfsName(&nfs.Ref{}))
	if errors.Is(err, nfs.ErrMoved) {
		return private.Because(ErrExists, "%v: %s", ErrExists, private.Path(p.path))
	}
	return err
}

// ensureParents creates the missing parent directories of the path `to` in the live share, and returns the path's
// destination. The list `above` has the corresponding directories of the snapshot, whose mode and owner the new
// directories get. If the list is empty, the new directories belong to root.
func (r *restoreRun) ensureParents(ctx context.Context, to string, above []nfs.File) (destination, error) {
	root := r.Live.Root()
	p := destination{dir: &root, path: "/"}
	names := strings.Split(to, "/")
	for i, name := range names[:len(names)-1] {
		at := p.child(p.dir, name)
		now, err := r.lookUp(at)
		switch {
		case err != nil:
			return p, err
		case now != nil && now.Attr.Type != nfs3.Directory:
			return p, private.Because(nfs3.ErrNotDir, "%s is no directory: %v", private.Path(at.path), nfs3.ErrNotDir)
		case now != nil:
			if err := r.enterDirectory(at, *now); err != nil {
				return p, err
			}
			p = destination{dir: &now.Ref, path: at.path}
			continue
		case r.IsResumed && r.To != "":
			return p, r.leaveOut(at)
		}
		if err := r.checkCreatable(at, nfs.File{}); err != nil {
			return p, err
		}
		attr := nfs3.Attr{Type: nfs3.Directory, FileMode: 0o755}
		if i+1 < len(above) {
			attr = above[i+1].Attr
		}
		dir, err := r.mkdir(ctx, at, attr)
		if err != nil {
			return p, err
		}
		p = destination{dir: dir, path: at.path}
	}
	return p.child(p.dir, names[len(names)-1]), nil
}

// lookUp returns the file that has a name now, or nil if there is none.
func (r *restoreRun) lookUp(p destination) (*nfs.File, error) {
	if p.dir == nil {
		return nil, nil
	}
	f, err := r.Live.PeekName(*p.dir, p.name)
	if hasStatus(err, nfs3.ErrNoEnt) {
		return nil, nil
	}
	return &f, err
}

func hasStatus(err error, s nfs3.Status) bool { return errors.Is(err, s) }

// isIOError tells whether a call failed because a part of a file cannot be read or written. Other files may be
// unaffected.
func isIOError(err error) bool { return hasStatus(err, nfs3.ErrIO) || errors.Is(err, block.ErrMedium) }
