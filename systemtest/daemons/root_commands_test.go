package daemons

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestRootFollowsNoLinkOfTheDaemon replaces each file that a real node has left by a link to a file of root's, one at a
// time. No command that root runs on the node's machine may open that file.
func TestRootFollowsNoLinkOfTheDaemon(t *testing.T) {
	if testing.Short() || os.Geteuid() != 0 {
		t.Skip("starts a daemon, and needs root")
	}
	t.Parallel()

	s := testsite.New(t, testsite.Options{Nodes: 1})
	node := s.Nodes[0]
	s.CreateVolume(api.NewVolume{Name: "vm1", Size: 1 << 20, Replicas: 1})
	s.Must(s.Kill(0))

	state, pool := node.Config.State, node.Config.Pools[0]
	s.Must(errors.Join(os.Chown(state, 4711, 4711), os.Chown(pool, 4711, 4711)))

	expectUnopened := func(file string, commands ...string) {
		target, wasOpened := watchedFile(t)
		if content, err := os.ReadFile(file); err == nil { // With the right content a command would get further.
			s.Must(errors.Join(os.WriteFile(target, content, 0o600), os.Remove(file)))
			defer os.WriteFile(file, content, 0o600)
		}

		s.Must(os.Symlink(target, file))
		defer os.Remove(file)
		wasOpened()

		for _, command := range commands {
			out, _ := s.At(testsite.OnNode(0)).Try(command) // Most of them fail, as they should.
			if strings.Contains(out, "--help") {
				t.Fatalf("expected %s to run, got %s", command, out)
			}

			if wasOpened() {
				t.Errorf("expected %s to refuse the link %s, but it has followed it: %s", command, file, out)
			}
		}
	}

	files := []string{"copied", "removed", "superseded", "names"} // A healthy node lacks these.
	for i, name := range files {
		files[i] = filepath.Join(state, name)
	}

	for _, dir := range []string{state, pool} {
		s.Must(filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.Type().IsRegular() && !strings.Contains(path, "/backups/") {
				files = append(files, path)
			}

			return err
		}))
	}

	for _, file := range files {
		expectUnopened(file, "check", "catalog backup --offline "+filepath.Join(t.TempDir(), "backup"), "init",
			"pool extract "+pool+" vm1 --to "+filepath.Join(t.TempDir(), "image"))
	}
	expectUnopened(filepath.Join(state, "admin.token"), "admin token")

	for _, name := range []string{"identity.new", "admin.token.new", "journal.new", "catalog.db"} {
		s.Must(os.RemoveAll(filepath.Join(state, "identity")))
		expectUnopened(filepath.Join(state, name), "init")
	}
}

// watchedFile makes a file. The function that it returns tells whether anybody has opened it since the last call.
func watchedFile(t *testing.T) (path string, wasOpened func() bool) {
	path = filepath.Join(t.TempDir(), "of-root")
	testsite.Must(t, os.WriteFile(path, []byte("of root"), 0o600))

	watch, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
	testsite.Must(t, err)
	t.Cleanup(func() { unix.Close(watch) })

	_, err = unix.InotifyAddWatch(watch, path, unix.IN_OPEN)
	testsite.Must(t, err)

	return path, func() bool {
		n, _ := unix.Read(watch, make([]byte, 64<<10))
		return n > 0
	}
}
