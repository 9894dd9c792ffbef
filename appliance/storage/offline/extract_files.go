package offline

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/filetree"
)

const (
	listBatch  = 256  // how many entries or extents are looked up at once
	evictAfter = 4096 // after so many entries and extents, the unused nodes of the tree leave the memory
)

// fileWriter writes the files of a tree. Names are untrusted, so all of them go through an os.Root.
type fileWriter struct {
	*extraction
	tree    shareTree
	top     *os.Root
	only    []string          // the names in Request.Path
	linked  map[uint64]string // the first path of each intact file that has several
	visited map[uint64]bool   // directories
	lookups int
}

// entry is a file of the tree, and its place in the destination.
type entry struct {
	filetree.Entry
	filetree.Inode
	dir   *os.Root
	path  string
	depth int // the number of names in path
}

func (x *extraction) writeFiles() error {
	tree, err := x.openTree()
	if err != nil {
		return fmt.Errorf("the file tree cannot be read: %w; each snapshot of a share has its own, and --raw gives "+
			"the bytes without names", err)
	}
	defer tree.close()

	w := &fileWriter{extraction: x, tree: tree, linked: map[uint64]string{}, visited: map[uint64]bool{}}
	if err := w.selectPath(); err != nil {
		return err
	}

	w.top, err = openEmptyDir(x.To)
	if err != nil {
		return err
	}
	defer w.top.Close()

	root, _ := tree.Inode(filetree.Root)
	if err := w.writeEntries(w.top, entry{Ino: filetree.Root, Inode: root}); err != nil {
		return fmt.Errorf("%s is incomplete: %w", x.To, err)
	}

	if x.Snapshot == "" && w.hasDataBeyondTree() {
		x.report(Finding{Kind: Uncertain, Reason: "the share has data that is newer than its file tree, so new files " +
			"are missing, and disk images that have grown may be inconsistent; snapshots are not affected"})
	}
	if x.ctx.Err() != nil {
		return context.Cause(x.ctx)
	}

	if err := tree.Err(); err != nil {
		x.report(Finding{Kind: Damaged, Reason: "a part of the file tree is lost: " + err.Error()})
	}

	return syncFileSystem(x.To)
}

// selectPath checks that the wanted path exists, and sets the total for the progress if that is known.
func (w *fileWriter) selectPath() error {
	w.only = strings.FieldsFunc(path.Clean("/"+w.Path), func(r rune) bool { return r == '/' })
	if len(w.only) == 0 {
		free, ahead, freed := w.tree.Space()
		w.total = w.tree.Size() - free - ahead - freed
	}

	ino := uint64(filetree.Root)
	for _, name := range w.only {
		found, ok := w.tree.Lookup(ino, name)
		if !ok {
			return errors.Join(fmt.Errorf("the share has no %q on this disk", w.Path), w.tree.Err())
		}
		ino = found.Ino
	}

	return nil
}

func openEmptyDir(dir string) (*os.Root, error) {
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, os.ErrExist) {
		return nil, err
	}

	if entries, err := os.ReadDir(dir); err != nil || len(entries) > 0 {
		return nil, fmt.Errorf("%s exists, and nothing is overwritten: name a new or empty directory", dir)
	}

	return os.OpenRoot(dir)
}

// syncFileSystem makes all files durable at once, which is much faster than one by one.
func syncFileSystem(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()

	return os.NewSyscallError("flushing "+dir, unix.Syncfs(int(f.Fd())))
}

func (w *fileWriter) countLookup() {
	w.lookups++
	if w.lookups%evictAfter == 0 {
		w.tree.Evict(nil)
	}
}

func (w *fileWriter) reportFile(kind FindingKind, e entry, reason string) {
	w.report(Finding{Kind: kind, Path: "/" + e.path, Reason: reason})
}

// writeEntries writes the content of a directory of the tree into dir.
func (w *fileWriter) writeEntries(dir *os.Root, parent entry) error {
	w.visited[parent.Ino] = true

	if parent.depth < len(w.only) {
		found, _ := w.tree.Lookup(parent.Ino, w.only[parent.depth])
		return w.writeChild(dir, parent, found)
	}

	missing := parent.Size
	for cookie := uint64(0); ; {
		list := w.tree.Entries(parent.Ino, cookie, listBatch)
		if len(list) == 0 || list[len(list)-1].Cookie <= cookie {
			break
		}

		for _, child := range list {
			if err := w.writeChild(dir, parent, child); err != nil {
				return err
			}
			cookie = child.Cookie
			missing--
		}
	}

	if missing > 0 {
		w.reportFile(Damaged, parent, fmt.Sprintf("%d of its entries are lost", missing))
	}

	return nil
}

// writeChild writes an entry of a directory. It returns only errors that would hit the next file, too.
func (w *fileWriter) writeChild(dir *os.Root, parent entry, child filetree.Entry) error {
	w.countLookup()

	e := entry{Entry: child, dir: dir, path: path.Join(parent.path, child.Name), depth: parent.depth + 1}
	e.Inode = w.inodeOf(e)
	err := w.writeEntry(e)

	if w.ctx.Err() != nil {
		return context.Cause(w.ctx)
	}
	for _, fatal := range []error{syscall.ENOSPC, syscall.EDQUOT, syscall.EROFS, syscall.EIO} {
		if errors.Is(err, fatal) {
			return err
		}
	}

	if err != nil {
		w.reportFile(Damaged, e, "it was not written: "+err.Error())
	}

	return nil
}

// inodeOf returns the inode of an entry. A lost one is derived from the other tables, so that its data is not lost.
func (w *fileWriter) inodeOf(e entry) filetree.Inode {
	if inode, ok := w.tree.Inode(e.Ino); ok {
		return inode
	}

	w.reportFile(Damaged, e, "its size and attributes are lost")

	switch {
	case len(w.tree.Entries(e.Ino, 0, 1)) > 0:
		return filetree.Inode{Type: filetree.Directory, Mode: 0o700}
	case w.tree.Target(e.Ino) != "":
		return filetree.Inode{Type: filetree.Symlink}
	}

	return filetree.Inode{Type: filetree.Regular, Mode: 0o600, Size: w.tree.MappedEnd(e.Ino)}
}

func (w *fileWriter) writeEntry(e entry) (err error) {
	switch {
	case strings.Contains(e.Name, "/") || w.visited[e.Ino]:
		return errors.New("its entry is invalid")
	case e.Type == filetree.Directory:
		err = w.writeDirectory(e)
	case e.Type == filetree.Regular:
		err = w.writeRegular(e)
	case e.Type == filetree.Symlink:
		err = e.dir.Symlink(w.tree.Target(e.Ino), e.Name)
	default:
		w.reportFile(Skipped, e, "it is a device file, a socket or a FIFO")
		return nil
	}
	if err != nil {
		return err
	}

	if e.Type != filetree.Directory {
		w.result.Files++
	}
	setAttributes(e)

	return nil
}

// setAttributes sets what the user and the destination's file system allow. It leaves out setuid and setgid, by which
// the clients of a share could gain rights on this machine.
func setAttributes(e entry) {
	_ = e.dir.Lchown(e.Name, int(e.UID), int(e.GID))
	if e.Type == filetree.Symlink {
		return
	}

	mode := os.FileMode(e.Mode).Perm()
	if e.Mode&unix.S_ISVTX != 0 {
		mode |= os.ModeSticky
	}

	_ = e.dir.Chtimes(e.Name, time.Unix(0, e.Atime), time.Unix(0, e.Mtime))
	_ = e.dir.Chmod(e.Name, mode)
}

func (w *fileWriter) writeDirectory(e entry) error {
	if err := e.dir.Mkdir(e.Name, 0o700); err != nil {
		return err
	}

	dir, err := e.dir.OpenRoot(e.Name)
	if err != nil {
		return err
	}
	defer dir.Close()

	return w.writeEntries(dir, e)
}

func (w *fileWriter) writeRegular(e entry) error {
	if first, ok := w.linked[e.Ino]; ok && w.top.Link(first, e.path) == nil {
		return nil
	}

	f, err := e.dir.OpenFile(e.Name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}

	if err := errors.Join(w.fillFile(f, e), f.Close()); err != nil {
		return err
	}

	// A file with findings is copied again for its other names, so that the findings name these, too.
	if e.Nlink > 1 && w.pending.Path != "/"+e.path {
		w.linked[e.Ino] = e.path
	}

	return nil
}

func (w *fileWriter) fillFile(f *os.File, e entry) error {
	missing, isUncertain := e.Used, w.tree.IsUncertain(e.Ino)

	for off := int64(0); ; {
		list := w.tree.Extents(e.Ino, off, filetree.MaxFile, listBatch)
		if len(list) == 0 {
			break
		}

		for _, span := range list {
			if span.Len <= 0 || span.File < off || span.Len > w.content.Size {
				return errors.New("its extents are invalid")
			}
			w.countLookup()
			off = span.File + span.Len
			missing -= span.Len

			span.Len = min(span.Len, e.Size-span.File)
			isUncertain = isUncertain || (span.Len > 0 && w.tree.mayBeReused(span.Vol, span.Len))
			if err := w.copySpan(f, "/"+e.path, span); err != nil {
				return err
			}
		}
	}

	if isUncertain {
		w.reportFile(Uncertain, e, "its space may have been freed, or given to another file, since the file tree "+
			"was saved")
	}
	if missing > 0 {
		w.reportFile(Damaged, e, fmt.Sprintf("the place of %d of its bytes is lost, and zeros replace them", missing))
	}

	return f.Truncate(e.Size)
}
