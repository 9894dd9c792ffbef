package container

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/systemtest/rig/debian"
)

// treeRetention is how long an unused tree is kept.
const treeRetention = 7 * 24 * time.Hour

// Tree returns a root tree in the user's cache directory. The parameter of describes the tree's content, and is its key
// in the cache. If the cache has no such tree, create makes it at the path at, which takes a minute or two.
func Tree(t testing.TB, name, of string, create func(at string)) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	cache = filepath.Join(cache, "pmsapp", name)
	if err := os.MkdirAll(cache, 0o755); err != nil {
		t.Fatal(err)
	}
	lock, err := os.OpenFile(filepath.Join(cache, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	key := sha256.Sum256([]byte(of))
	tree, now := filepath.Join(cache, fmt.Sprintf("%x", key[:8])), time.Now()
	began := now
	if os.Chtimes(tree, now, now) == nil {
		return tree
	}
	if err := removeOld(cache); err != nil {
		t.Log(err)
	}
	made, err := os.MkdirTemp(cache, "making-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(made)
	create(filepath.Join(made, "root"))
	now = time.Now() // its date can be older, and it would be removed as long unused
	if err := os.Chtimes(filepath.Join(made, "root"), now, now); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(filepath.Join(made, "root"), tree); err != nil {
		t.Fatal(err)
	}
	t.Logf("%s: made in %v", tree, time.Since(began).Round(time.Second))
	return tree
}

// basePackages are the packages of a fresh Debian system.
const basePackages = "systemd,systemd-sysv,dbus,adduser,iproute2,procps,perl,libjson-perl,libio-socket-ssl-perl"

// Debian returns the root tree of a fresh Debian system, which also has the packages in the parameter more.
func Debian(t testing.TB, more ...string) string {
	packages := strings.Join(append([]string{basePackages}, more...), ",")

	return Tree(t, "packages", debian.Suite()+packages, func(at string) {
		Run(t, "mmdebstrap", "--mode=root", "--variant=minbase", "--include="+packages,
			`--aptopt=Acquire::Languages "none"`, "--dpkgopt=force-unsafe-io", debian.Suite(), at)
	})
}

// removeOld removes trees, and the remains of failed attempts to make one, that were not used for a long time.
func removeOld(cache string) (failed error) {
	all, err := os.ReadDir(cache)
	if err != nil {
		return err
	}
	for _, d := range all {
		if info, err := d.Info(); err == nil && d.IsDir() && time.Since(info.ModTime()) > treeRetention {
			failed = errors.Join(failed, os.RemoveAll(filepath.Join(cache, d.Name())))
		}
	}
	return failed
}

// These are the directories below a machine's directory: written has the changed files, root is where all trees are
// mounted as one.
const (
	written = "written"
	root    = "root"
)

// mount mounts trees as one tree that can be written to. The trees themselves do not change. Earlier changes in dir
// are kept.
func mount(t testing.TB, dir string, trees []string) {
	t.Helper()
	for _, name := range []string{written, "work", root} {
		if err := os.MkdirAll(filepath.Join(dir, name), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	Run(t, "mount", "-t", "overlay", "-o", fmt.Sprintf("lowerdir=%s,upperdir=%s/%s,workdir=%[2]s/work",
		strings.Join(trees, ":"), dir, written), "machine", filepath.Join(dir, root))
}

// Change returns trees for machines that are like trees after change, which gets them mounted as one root tree. It
// must be called in the process that Inside starts.
func Change(t testing.TB, trees []string, change func(root string)) []string {
	t.Helper()
	dir, err := os.MkdirTemp("/run", "tree-")
	if err != nil {
		t.Fatal(err)
	}
	mount(t, dir, trees)
	change(filepath.Join(dir, root))
	if err := syscall.Unmount(filepath.Join(dir, root), 0); err != nil {
		t.Fatal(err)
	}
	return append([]string{filepath.Join(dir, written)}, trees...)
}
