package main

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"
)

// ErrEntry is returned for an entry in the archive that this program cannot put into a file system.
var ErrEntry = errors.New("an entry that is not understood")

// These are the types of an inode, as in its field i_mode.
const (
	directory = 0o040000
	regular   = 0o100000
	symlink   = 0o120000
)

// translator writes the script for debugfs that puts an archive's entries into an empty file system.
type translator struct {
	w     io.Writer
	work  string         // the directory for the files' contents; their names are numbers
	files int            // how many files there are in work
	links map[string]int // by the name of a file: how many links it has
}

// translate writes a script for debugfs that makes the entries of an archive. It writes the contents of files to the
// directory work.
func translate(archive io.Reader, work string, w io.Writer) error {
	t := translator{w: w, work: work, links: map[string]int{}}
	for r := tar.NewReader(archive); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := t.entry(h, r); err != nil {
			return fmt.Errorf("%s: %w", h.Name, err)
		}
	}
}

func (t *translator) entry(h *tar.Header, content io.Reader) error {
	name := path.Clean("/" + h.Name)
	if strings.ContainsAny(name+h.Linkname, "\"\n") {
		return fmt.Errorf("%w: a quotation mark, or the end of a line, in a name", ErrEntry)
	}
	switch h.Typeflag {
	case tar.TypeDir:
		if name != "/" {
			fmt.Fprintf(t.w, "mkdir \"%s\"\n", name)
		}
		t.inode(name, directory, h)
	case tar.TypeReg:
		t.files++
		file := filepath.Join(t.work, fmt.Sprint(t.files))
		if err := save(file, content); err != nil {
			return err
		}
		fmt.Fprintf(t.w, "write \"%s\" \"%s\"\n", file, name)
		t.links[name] = 1
		t.inode(name, regular, h)
	case tar.TypeSymlink:
		fmt.Fprintf(t.w, "symlink \"%s\" \"%s\"\n", name, h.Linkname)
		t.inode(name, symlink, h)
	case tar.TypeLink:
		first := path.Clean("/" + h.Linkname)
		if t.links[first] == 0 {
			return fmt.Errorf("%w: a hard link to %s, which does not come before it", ErrEntry, first)
		}
		t.links[first]++
		// Unlike the other commands, ln does not enlarge a full directory. e2fsck removes the space that is not
		// needed.
		fmt.Fprintf(t.w, "expand_dir \"%s\"\nln \"%s\" \"%s\"\nsif \"%s\" links_count %d\n", path.Dir(name), first,
			name, first, t.links[first])
	case tar.TypeChar, tar.TypeBlock, tar.TypeFifo:
		// The kernel creates these.
	default:
		return fmt.Errorf("%w: type %q", ErrEntry, h.Typeflag)
	}
	return nil
}

// inode sets the attributes that debugfs does not take from the entry.
func (t *translator) inode(name string, kind int64, h *tar.Header) {
	set := func(field string, value any) { fmt.Fprintf(t.w, "sif \"%s\" %s %v\n", name, field, value) }
	set("mode", fmt.Sprintf("0%o", kind|h.Mode&0o7777))
	set("mtime", fmt.Sprintf("@%d", h.ModTime.Unix()))
	if h.Uid != 0 {
		set("uid", h.Uid)
	}
	if h.Gid != 0 {
		set("gid", h.Gid)
	}
}

func save(file string, content io.Reader) error {
	f, err := os.Create(file)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return errors.Join(err, f.Close())
}
