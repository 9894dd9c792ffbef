package repository

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/kopia/kopia/fs"
	"github.com/kopia/kopia/repo/object"
	"github.com/kopia/kopia/snapshot"
	"github.com/kopia/kopia/snapshot/snapshotfs"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/nfs3"
)

const (
	// smallFile is the size up to which a file is one chunk. A larger file is an image.
	smallFile = maxChunk
	// maxDirectory is the size of the largest directory or extrasFile that is read. It is some 5 million entries.
	maxDirectory = 1 << 30
	// unfinished is what kopia's summary says about a directory of a checkpoint that lacks entries.
	unfinished = "checkpoint"
)

// entry is a name in the backup of a share, with its file.
type entry struct {
	name    string
	attr    nfs3.Attr // without Fileid; all three times are the mtime
	object  object.ID // the bytes of a file, the text of a symbolic link, or a directory; empty for a special file
	summary *fs.DirectorySummary
	inode   uint64 // the same for all names of a file that has several, and otherwise 0
	// unreadable has the ranges of the file that no replica could read. They are stored as zeros.
	unreadable []block.Extent
	// missing is how many bytes at the end of a file are not stored yet. It is 0 except in a checkpoint.
	missing int64
}

func (e *entry) size() int64   { return int64(e.attr.Filesize) }
func (e *entry) isImage() bool { return e.attr.Type == nfs3.Regular && e.size() > smallFile }

// isFinished reports whether everything of a file or a directory is stored.
func (e *entry) isFinished() bool {
	return e.missing == 0 && (e.summary == nil || e.summary.IncompleteReason == "")
}

// directory has the entries of a directory, sorted by name.
type directory []*entry

// find returns the position of a name, or that of the next one.
func (d directory) find(name string) (int, bool) {
	return slices.BinarySearchFunc(d, name, func(e *entry, name string) int { return strings.Compare(e.name, name) })
}

// get returns the entry with a name if it has the type t, and otherwise nil.
func (d directory) get(name string, t nfs3.FileType) *entry {
	if i, found := d.find(name); found && d[i].attr.Type == t {
		return d[i]
	}
	return nil
}

// entryExtras is what kopia cannot store about an entry. docs/dev/FORMATS.md describes the fields.
type entryExtras struct {
	RealName   []byte         `json:"realName,omitempty"`
	Inode      uint64         `json:"inode,omitempty"`
	Links      uint32         `json:"links,omitempty"`
	Holes      int64          `json:"holes,omitempty"`
	Special    nfs3.FileType  `json:"special,omitempty"`
	Device     [2]uint32      `json:"device,omitzero"`
	Unreadable []block.Extent `json:"unreadable,omitempty"`
	Missing    int64          `json:"missing,omitempty"`
	// Entry has the attributes of a special file, which kopia's directory leaves out.
	Entry *snapshot.DirEntry `json:"entry,omitempty"`
}

// modeBits has the bits above the permissions, as UNIX and as kopia number them.
var modeBits = [...]struct {
	unix  uint32
	kopia snapshot.Permissions
}{{0o4000, snapshot.Permissions(os.ModeSetuid)}, {0o2000, snapshot.Permissions(os.ModeSetgid)},
	{0o1000, snapshot.Permissions(os.ModeSticky)}}

// kopiaEntry returns what kopia stores about an entry. A special file has no type there.
func (e *entry) kopiaEntry() *snapshot.DirEntry {
	a := e.attr
	k := &snapshot.DirEntry{Name: storedName(e.name), Permissions: snapshot.Permissions(a.FileMode & 0o777),
		FileSize: e.size(), UserID: a.UID, GroupID: a.GID, ObjectID: e.object, DirSummary: e.summary,
		ModTime: fs.UTCTimestampFromTime(time.Unix(int64(a.Mtime.Seconds), int64(a.Mtime.Nseconds)))}
	for _, bit := range modeBits {
		if a.FileMode&bit.unix != 0 {
			k.Permissions |= bit.kopia
		}
	}
	switch a.Type {
	case nfs3.Regular:
		k.Type = snapshot.EntryTypeFile
	case nfs3.Symlink:
		k.Type = snapshot.EntryTypeSymlink
	case nfs3.Directory:
		k.Type, k.FileSize = snapshot.EntryTypeDirectory, 0
	}
	return k
}

// extras returns the attributes of the entry that kopia's entry k cannot store. The result needed is false if there are
// none.
func (e *entry) extras(k *snapshot.DirEntry) (n entryExtras, needed bool) {
	n = entryExtras{Inode: e.inode, Unreadable: e.unreadable, Missing: e.missing}
	if k.Name != e.name {
		n.RealName = []byte(e.name)
	}
	if e.inode != 0 {
		n.Links = e.attr.Nlink
	}
	if e.attr.Type == nfs3.Regular {
		n.Holes = max(0, e.size()-int64(e.attr.Used))
	}
	if k.Type == snapshot.EntryTypeUnknown {
		n.Special, n.Device, n.Entry = e.attr.Type, e.attr.SpecData, k
	}
	return n, !reflect.ValueOf(n).IsZero()
}

// entryOf rebuilds an entry from kopia's entry k and the extra attributes n. ok is false if no share can have such an
// entry.
func entryOf(k *snapshot.DirEntry, n entryExtras) (e *entry, ok bool) {
	t, size := nfs3.TimeOf(k.ModTime.ToTime()), k.FileSize
	e = &entry{name: cmp.Or(string(n.RealName), k.Name), object: k.ObjectID, missing: n.Missing,
		unreadable: n.Unreadable, attr: nfs3.Attr{FileMode: uint32(k.Permissions & 0o777), Nlink: 1, UID: k.UserID,
			GID: k.GroupID, Filesize: uint64(size), Atime: t, Mtime: t, Ctime: t}}
	for _, bit := range modeBits {
		if k.Permissions&bit.kopia != 0 {
			e.attr.FileMode |= bit.unix
		}
	}
	switch {
	case size < 0 || n.Holes < 0 || n.Holes > size || n.Missing < 0 || n.Missing > size:
		return e, false
	case k.Type == snapshot.EntryTypeDirectory:
		e.attr.Type, e.attr.Nlink, e.attr.Filesize, e.summary = nfs3.Directory, 2, 0, k.DirSummary
		return e, true
	case k.Type == snapshot.EntryTypeFile:
		e.attr.Type, e.attr.Used = nfs3.Regular, uint64(size-n.Holes)
	case k.Type == snapshot.EntryTypeSymlink && size <= nfs3.MaxTarget:
		e.attr.Type = nfs3.Symlink
	case k.Type == snapshot.EntryTypeUnknown &&
		slices.Contains([]nfs3.FileType{nfs3.Block, nfs3.Character, nfs3.Socket, nfs3.FIFO}, n.Special):
		e.attr.Type, e.attr.SpecData, e.object = n.Special, n.Device, object.EmptyID
	default:
		return e, false
	}
	if n.Inode != 0 && n.Links > 1 {
		e.inode, e.attr.Nlink = n.Inode, n.Links
	}
	return e, true
}

// directoryOf makes a directory of kopia's entries and our extras, both of which are untrusted input (invariant 40). It
// rejects the whole directory if a name allows path traversal or occurs twice, because pmsApp never writes such a
// directory.
func directoryOf(all []*snapshot.DirEntry, notes map[string]entryExtras) (directory, error) {
	var d directory
	add := func(k *snapshot.DirEntry, n entryExtras) error {
		e, ok := entryOf(k, n)
		if !ok || !isName(e.name) {
			return ErrDamaged.withDetail(fmt.Sprintf("a directory has the entry %.80q, which no share can have",
				e.name))
		}
		d = append(d, e)
		return nil
	}
	for _, k := range all {
		if k != nil && k.Name != extrasFile {
			if err := add(k, notes[k.Name]); err != nil {
				return nil, err
			}
		}
	}
	for _, n := range notes {
		if n.Entry != nil {
			if err := add(n.Entry, n); err != nil {
				return nil, err
			}
		}
	}
	slices.SortFunc(d, func(a, b *entry) int { return strings.Compare(a.name, b.name) })
	for i := 1; i < len(d); i++ {
		if d[i-1].name == d[i].name {
			return nil, ErrDamaged.withDetail("a directory has one name twice")
		}
	}
	return d, nil
}

// readDirectory reads a directory.
func (r *Repository) readDirectory(ctx context.Context, id object.ID) (directory, error) {
	var m snapshot.DirManifest
	if err := r.decodeObject(ctx, id, &m); err != nil {
		return nil, err
	}
	var notes map[string]entryExtras
	for _, k := range m.Entries {
		if k != nil && k.Name == extrasFile {
			if err := r.decodeObject(ctx, k.ObjectID, &notes); err != nil {
				return nil, err
			}
			break
		}
	}
	return directoryOf(m.Entries, notes)
}

// decodeObject reads an object that has JSON.
func (r *Repository) decodeObject(ctx context.Context, id object.ID, into any) error {
	b, err := r.readObject(ctx, id, maxDirectory)
	if err == nil && json.Unmarshal(b, into) != nil {
		err = ErrDamaged.withDetail("the object " + id.String() + " is no directory")
	}
	return err
}

// writeDirectory stores the entries of the directory e, and sets its object and its summary.
func (s *session) writeDirectory(ctx context.Context, e *entry, d directory, finished bool) error {
	var build snapshotfs.DirManifestBuilder
	notes := map[string]entryExtras{}
	for _, x := range d {
		k := x.kopiaEntry()
		if n, needed := x.extras(k); needed {
			notes[k.Name] = n
		}
		if k.Type != snapshot.EntryTypeUnknown {
			build.AddEntry(k)
		}
	}
	own := e.kopiaEntry()
	if len(notes) > 0 {
		b, err := json.Marshal(notes)
		if err != nil {
			return err
		}
		id, err := s.put(ctx, "x", b)
		if err != nil {
			return err
		}
		build.AddEntry(&snapshot.DirEntry{Name: extrasFile, Type: snapshot.EntryTypeFile, Permissions: 0o600,
			FileSize: int64(len(b)), ModTime: own.ModTime, UserID: own.UserID, GroupID: own.GroupID, ObjectID: id})
	}
	reason := ""
	if !finished {
		reason = unfinished
	}
	m := build.Build(own.ModTime, reason)
	id, err := snapshotfs.WriteDirManifest(ctx, s.kopia, own.Name, m, compressor)
	e.object, e.summary = id, m.Summary
	return err
}
