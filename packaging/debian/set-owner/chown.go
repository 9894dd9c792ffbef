package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/internal/owner"
)

// superblock is the file by which a directory is recognised as a pool.
const superblock = "pmsapp-pool"

// chowner changes the owner of files to the service's user. It takes the files of root, and those of a UID that belongs
// to no user, which the service's user had in a former installation. It does not change files of other users.
type chowner struct {
	user     *user.User
	uid, gid int
	out      io.Writer                      // for messages about unusual changes
	join     func(user, group string) error // adds a user to a group
	// only limits the files to those of one owner. It is 0 if there is no such limit.
	only int
	// packagedState is the default state directory, which no other program uses.
	packagedState string
}

// chownAll makes the user the owner of everything that the configuration names. It continues after an error: the node
// itself reports what it cannot use.
func (g chowner) chownAll(file string) error {
	if err := g.makeConfigReadable(file); err != nil {
		return err
	}
	cfg, err := config.Load(file)
	if err != nil {
		return err
	}
	listed := g
	added, author := g.listedPools(cfg.State) // read before the file's owner changes
	listed.only = author
	err = g.chownState(cfg.State)
	for _, path := range cfg.Pools {
		err = errors.Join(err, g.chownPool(path))
	}
	for _, path := range added {
		if !slices.Contains(cfg.Pools, path) {
			err = errors.Join(err, listed.chownPool(path))
		}
	}
	return err
}

// makeConfigReadable lets the user read the configuration, through the file's group. The configuration is followed only
// if nobody but root can write to it.
func (g chowner) makeConfigReadable(file string) error {
	info, err := os.Stat(file)
	if err != nil {
		return err
	}
	mode, st := info.Mode().Perm(), info.Sys().(*syscall.Stat_t)
	if st.Uid != 0 || mode&0o022 != 0 {
		return fmt.Errorf("%s: others than root may write it (%v), so nothing that it names is given to %s: chown "+
			"root and chmod 640 it", file, info.Mode(), g.user.Username)
	}
	if mode&0o004 != 0 || mode&0o040 != 0 && int(st.Gid) == g.gid {
		return nil
	}
	return errors.Join(os.Chown(file, -1, g.gid), os.Chmod(file, mode|0o040))
}

// listedPools returns the pools that are listed in the state directory, unless the user owns the list: in a file of its
// own the user could name any path. author is the owner of the list. If that is not root, the list counts only for
// files of the same owner.
func (g chowner) listedPools(state string) (pools []string, author int) {
	f, err := os.OpenFile(filepath.Join(state, "pools"), os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, 0
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || !g.mayChown(info) {
		return nil, 0
	}
	known := map[string]string{}
	if json.NewDecoder(io.LimitReader(f, 1<<20)).Decode(&known) != nil {
		return nil, 0 // the node reports that the file is corrupt
	}
	return slices.Sorted(maps.Keys(known)), owner.Of(info)
}

// chownState gives the user the state directory with everything in it. Nobody but the owner may enter a state directory
// (FORMATS.md). A directory that others may enter, such as /var/lib, is shared, and does not belong to the node.
func (g chowner) chownState(dir string) error {
	info, err := os.Stat(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	names, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(names, func(e fs.DirEntry) bool { return e.Name() == "identity" }) && len(names) > 0 {
		return nil // there is no node in it; the node says what has to be done first
	}

	isOpen := g.mayChown(info) && info.Mode().Perm()&0o077 != 0
	othersMayWrite := info.Mode().Perm()&0o022 != 0
	if isOpen && dir == g.packagedState && !othersMayWrite {
		// A file system that is mounted there has the mode 755.
		if err := os.Chmod(dir, 0o700); err != nil {
			return err
		}
	} else if isOpen {
		return fmt.Errorf("state: other users may enter %s (%v), so its files may not be this node's: chmod 700 it, "+
			"or make it %s's", dir, info.Mode(), g.user.Username)
	}
	return errors.Join(g.chownEntries(dir, "."), g.checkOwner(dir, "identity"))
}

// chownPool gives the user a directory that is a pool or may become one. For a block device it adds the user to the
// device's group.
func (g chowner) chownPool(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return nil // the disk may be mounted later
	}
	if info.Mode().Type() == fs.ModeDevice && g.only == 0 {
		return g.grantDevice(path, info)
	}
	if !info.IsDir() {
		return nil // a pool in a regular file is only for tests, and the file may be anything
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return err
	}
	ours, others := []string{}, false
	for _, e := range entries {
		switch strings.TrimSuffix(e.Name(), ".new") {
		case superblock, superblock + ".copy", "epochs", "epochs.copy", "bounds", "proof", "metadata",
			"automatic-size", "replicas": // docs/dev/FORMATS.md
			ours = append(ours, e.Name())
		case "lost+found":
		default:
			others = true
		}
	}
	if others && !slices.Contains(ours, superblock) {
		return nil // the node refuses this directory, and says why
	}
	if err := g.chownEntries(path, ours...); err != nil {
		return err
	}
	return errors.Join(g.chownDir(path), g.checkOwner(path, superblock))
}

// checkOwner returns an error with advice if a file that the node needs in a directory still belongs to another user.
func (g chowner) checkOwner(dir, name string) error {
	if m, found := owner.Find(g.uid, dir, name); found {
		_, err := fmt.Fprintf(g.out, "%s: run %s\n", m.Text(), m.Command())
		return err
	}
	return nil
}

// chownDir changes the owner of the directory itself.
func (g chowner) chownDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	return g.chownFile(d)
}

// chownEntries changes the owner of some entries of a directory, with everything below them. It never reaches anything
// outside of the directory, even if its owner creates links at the same time.
func (g chowner) chownEntries(dir string, names ...string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	for _, name := range names {
		if err := g.chownTree(root, name); err != nil {
			return fmt.Errorf("%s: %w", dir, err)
		}
	}
	return nil
}

// chownTree changes the owner of one entry, with everything below it.
func (g chowner) chownTree(root *os.Root, name string) error {
	info, err := root.Lstat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil || !info.IsDir() && !info.Mode().IsRegular() {
		return err
	}
	f, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	if err := g.chownFile(f); err != nil || !info.IsDir() {
		return err
	}
	names, err := f.Readdirnames(-1)
	for _, n := range names {
		err = errors.Join(err, g.chownTree(root, filepath.Join(name, n)))
	}
	return err
}

// chownFile changes the owner of an open file. A file with several links is left alone: under another name it may
// belong to something else.
func (g chowner) chownFile(f *os.File) error {
	info, err := f.Stat()
	if err != nil || !g.mayChown(info) {
		return err
	}
	return f.Chown(g.uid, g.gid)
}

// mayChown reports whether a directory or a regular file belongs to root or to no user, and has no other link.
func (g chowner) mayChown(info fs.FileInfo) bool {
	uid := owner.Of(info)
	if uid == g.uid || g.only != 0 && uid != g.only || uid != 0 && !owner.IsOrphan(uid) {
		return false
	}
	return info.IsDir() || info.Mode().IsRegular() && info.Sys().(*syscall.Stat_t).Nlink == 1
}

// grantDevice adds the user to the group that may use a block device. By default this is the group "disk".
func (g chowner) grantDevice(path string, info fs.FileInfo) error {
	group, err := user.LookupGroupId(fmt.Sprint(info.Sys().(*syscall.Stat_t).Gid))
	if err != nil {
		return fmt.Errorf("the group of %s: %w", path, err)
	}
	if group.Name != "disk" {
		return fmt.Errorf("%s belongs to the group %s, not disk: let the user %s read and write it", path, group.Name,
			g.user.Username)
	}
	if in, err := g.user.GroupIds(); err != nil || slices.Contains(in, group.Gid) {
		return err
	}
	if err := g.join(g.user.Username, group.Name); err != nil {
		return err
	}
	_, err = fmt.Fprintf(g.out, "%s is in the group disk now, for %s is a pool\n", g.user.Username, path)
	return err
}

func joinGroup(user, group string) error {
	if out, err := exec.Command("usermod", "--append", "--groups", group, user).CombinedOutput(); err != nil {
		return fmt.Errorf("adding %s to the group %s: %w: %s", user, group, err, strings.TrimSpace(string(out)))
	}
	return nil
}
