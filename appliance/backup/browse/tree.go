package browse

import (
	"context"
	"errors"
	"hash/fnv"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode"

	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
	"github.com/pmsapp/pmsapp/nfs/restore"
)

// latest is the name of the symbolic link to the newest backup of a volume.
const latest = "latest"

// tree is the directory tree that contains all backups. A lookup in it never follows a symbolic link, and does not
// resolve "..".
type tree struct {
	ctx context.Context
	cfg Config
	top *folder
}

// folder is an entry of the tree above the files of backups: the top, a volume, a backup, or the symbolic link to the
// newest backup.
type folder struct {
	attr    nfs3.Attr
	below   map[string]*folder // of the top and of a volume
	target  string             // of a link
	backup  string             // the ID of a backup
	isShare bool               // the backup has the files of a share

	mu    sync.Mutex     // guards files
	files restore.Source // nil until the backup is opened
}

// node is a file, directory or symbolic link in the tree, and not a node of the cluster.
type node struct {
	name   string
	folder *folder
	files  restore.Source // not nil if the node is a file or a directory inside folder's backup
	nfs.File
}

func newTree(ctx context.Context, cfg Config) *tree {
	t := &tree{ctx: ctx, cfg: cfg, top: newFolder("", nfs3.Time{})}
	volumes := map[ids.Volume]*folder{}
	// The newest come first. So a volume appears under its latest name, and if two volumes have the same name, the
	// newer one keeps it.
	for _, b := range slices.Backward(cfg.Backups) {

		at := nfs3.TimeOf(b.Time)
		v, known := volumes[b.Volume]
		if !known {
			v = newFolder(b.Volume.String(), at)
			volumes[b.Volume] = v
			t.top.add(b.VolumeName, b.Volume.String(), v)
			v.below[latest] = newFolder(b.Volume.String()+latest, at)
		}
		name := v.add(b.Name, b.ID, backupFolder(b))
		if link := v.below[latest]; !known {
			link.target, link.attr.Type, link.attr.Filesize = name, nfs3.Symlink, uint64(len(name))
		}
	}
	return t
}

// newFolder returns an empty directory, whose inode number is made from id.
func newFolder(id string, at nfs3.Time) *folder {
	sum := fnv.New64a()
	sum.Write([]byte(id))
	return &folder{below: map[string]*folder{},
		attr: nfs3.Attr{Type: nfs3.Directory, FileMode: 0o555, Nlink: 1, Fileid: sum.Sum64(), Mtime: at}}
}

func backupFolder(b repository.Backup) *folder {
	f := newFolder(b.ID, nfs3.TimeOf(b.Time))
	f.backup, f.isShare = b.ID, b.Kind != repository.KindImage
	return f
}

// add adds an entry, and returns the name that it has got. name is untrusted input. If the name is taken, id is
// appended to it.
func (f *folder) add(name, id string, entry *folder) string {
	name = safeDirName(name)
	for n, first := 1, name; f.below[name] != nil; n++ {
		if name = first + "-" + safeDirName(id); n > 1 {
			name += "-" + strconv.Itoa(n)
		}
	}
	f.below[name] = entry
	return name
}

// safeDirName makes a name for a directory out of any text.
func safeDirName(text string) string {
	name := strings.Map(func(r rune) rune {
		if r == '/' || !unicode.IsPrint(r) {
			return '_'
		}
		return r
	}, text)
	if name = strings.ToValidUTF8(name[:min(len(name), 150)], ""); strings.Trim(name, ".") == "" {
		return "_" + name
	}
	return name
}

// find returns what a path leads to. The empty path is the top.
func (t *tree) find(path string) (n node, err error) {
	n = t.top.node("")
	for _, name := range splitPath(path) {
		if n, err = t.enterBackup(n); err != nil {
			break
		}
		if n.files != nil {
			n.name = name
			n.File, err = n.files.PeekName(n.Ref, name)
		} else if f := n.folder.below[name]; f != nil {
			n = f.node(name)
		} else {
			err = nfs3.ErrNoEnt
		}
		if err != nil {
			break
		}
	}
	return t.withRootAttributes(n), t.reportError(path, err)
}

// withRootAttributes gives the folder of a share's backup the owner and the mode that the top of the share had. If the
// backup cannot be opened, n is returned unchanged; the error appears when a client enters the directory.
func (t *tree) withRootAttributes(n node) node {
	if n.files != nil || !n.folder.isShare {
		return n
	}
	if in, err := t.enterBackup(n); err == nil {
		if top, err := in.files.Peek(in.Ref); err == nil {
			n.Attr.FileMode, n.Attr.UID, n.Attr.GID = top.Attr.FileMode, top.Attr.UID, top.Attr.GID
		}
	}
	return n
}

func (f *folder) node(name string) node {
	return node{name: name, folder: f, Attr: f.attr}
}

// enterBackup returns the top directory of a backup in place of its folder, and any other node as it is.
func (t *tree) enterBackup(n node) (_ node, err error) {
	f := n.folder
	if n.files != nil || f.backup == "" {
		return n, nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.files == nil {
		files, err := t.cfg.Open(t.ctx, f.backup)
		if err != nil {
			return n, err
		}
		f.files = files
	}
	n.files, n.Ref = f.files, f.files.Root()
	return n, nil
}

// list returns the entries of a directory.
func (t *tree) list(path string) (all []fs.FileInfo, _ error) {
	n, err := t.find(path)
	if err != nil {
		return nil, err
	}
	if n, err = t.enterBackup(n); err != nil {
		return nil, t.reportError(path, err)
	}
	if n.files == nil {
		for name, f := range n.folder.below {
			all = append(all, fileInfo{t.withRootAttributes(f.node(name))})
		}
		return all, nil
	}
	for cookie := uint64(0); ; {
		page, err := n.files.Readdir(t.ctx, n.Ref, cookie, nfs3.Verifier{}, 4096)
		if err != nil {
			return nil, t.reportError(path, err)
		}
		for _, e := range page.Entries {
			all, cookie = append(all, fileInfo{node{e.Name, n.folder, n.files, e.Node}}), e.Cookie
		}
		if page.EOF {
			return all, nil
		}
	}
}

// reportError passes a read error to Config.OnReadError, and returns the error that go-nfs is to get. A name that does
// not exist is not reported.
func (t *tree) reportError(path string, err error) error {
	switch {
	case errors.Is(err, nfs3.ErrNoEnt), errors.Is(err, nfs3.ErrNotDir):
		return fs.ErrNotExist
	case err != nil && !errors.Is(err, nfs3.ErrInval) && t.ctx.Err() == nil:
		t.cfg.OnReadError(path, err)
	}
	return err
}
