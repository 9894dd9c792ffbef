package guestfiles

import (
	"archive/tar"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
)

// targetWriter writes the files of one path on the host. It only ever creates names, so it cannot overwrite anything.
type targetWriter struct {
	ctx      context.Context
	warn     func(string)
	report   func(Progress)
	progress Progress
	space    spaceGuard
	// unreadable counts the reparse points that were left out, of which firstUnreadable is one.
	unreadable      int
	firstUnreadable string
}

// safeMode returns the permissions for a fetched file. It drops the set-user-ID, set-group-ID and sticky bits, and the
// right of other users of the host to write.
func safeMode(mode int64) os.FileMode { return os.FileMode(mode & 0o755) }

// writeTree makes a new directory in parent, and unpacks an untrusted tar stream into it. All access goes through an
// os.Root of the new directory, which no name and no symbolic link can leave.
func (w *targetWriter) writeTree(parent *os.Root, name string, stream io.Reader) error {
	if err := parent.Mkdir(name, 0o700); err != nil {
		return err
	}
	root, err := parent.OpenRoot(name)
	if err != nil {
		return err
	}
	defer root.Close()
	directories, err := w.unpack(root, tar.NewReader(stream))
	if err != nil {
		_ = parent.Remove(name) // It goes only if it is still empty.
		return err
	}
	// Directories get their times and permissions last, and the top one stays closed to other users until then.
	for _, d := range slices.Backward(directories) {
		if err := errors.Join(root.Chtimes(d.Name, d.Modified, d.Modified),
			root.Chmod(d.Name, safeMode(d.Mode)|0o700)); err != nil && !isUnsupported(err) {
			return err
		}
	}
	return nil
}

// unpack creates the entries of an archive, and returns the directories among them.
func (w *targetWriter) unpack(root *os.Root, archive *tar.Reader) (directories []Entry, _ error) {
	for {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return directories, nil
		} else if err != nil {
			return nil, err
		}
		if err := w.space.take(entryBytes); err != nil {
			return nil, err
		}
		e := Entry{Name: path.Clean(h.Name), Mode: h.Mode, Size: h.Size, Modified: h.ModTime}
		switch h.Typeflag {
		case tar.TypeReg:
			if err := w.writeFile(root, e.Name, e, archive); err != nil {
				return nil, err
			}
			continue
		case tar.TypeDir:
			if directories = append(directories, e); e.Name != "." {
				err = root.Mkdir(e.Name, 0o700)
			}
		case tar.TypeSymlink:
			if isReparsePoint(h.Linkname) {
				w.warn(fmt.Sprintf("%s is left out, because only Windows can read it", e.Name))
				w.unreadable++
				w.firstUnreadable = cmp.Or(w.firstUnreadable, e.Name)
				continue
			}
			if err = root.Symlink(h.Linkname, e.Name); isUnsupported(err) {
				w.warn(fmt.Sprintf("%s is left out, because the target's file system has no symbolic links", e.Name))
				continue
			}
		case tar.TypeLink:
			if _, err := root.Lstat(h.Linkname); errors.Is(err, os.ErrNotExist) {
				w.warn(fmt.Sprintf("%s is left out, because it is another name of %s", e.Name, path.Clean(h.Linkname)))
				continue
			}
			err = root.Link(h.Linkname, e.Name)
		default:
			w.warn(fmt.Sprintf("%s is left out, because it is a device or another special file", e.Name))
			continue
		}
		if err != nil {
			return nil, err
		}
		w.progress.Files++
		w.report(w.progress)
	}
}
