package catalogbackup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/container"
	"github.com/pmsapp/pmsapp/internal/mounttable"
	"github.com/pmsapp/pmsapp/internal/panicguard"
	"github.com/pmsapp/pmsapp/internal/private"
)

// directoryTimeout is how long a directory may take to answer when it is tried.
const directoryTimeout = 3 * time.Second

// InEffect returns the places that an admin has set for the copies, or else those of a node's file.
func InEffect(file config.Backup, st *catalog.State) catalog.BackupCopies {
	if set := st.Overrides.Backup; set != nil {
		return *set
	}

	return catalog.BackupCopies{Directory: file.Directory, URL: catalog.Secret(file.URL)}
}

// ServerOf returns the URL to which the leader sends the backups, or nil if there is none.
func ServerOf(c catalog.BackupCopies) *url.URL {
	to, _ := config.ParseBackupURL(string(c.URL)) // an invalid one is neither loaded nor committed

	return to
}

// useCopies replaces all destinations but the node's own directory. They count as having a backup of the time last.
func (k *Manager) useCopies(c catalog.BackupCopies, last time.Time) {
	k.copies.Store(&c)
	k.inside.Store(nil)
	k.destinations = k.destinations[:1]

	if c.Directory != "" {
		k.destinations = append(k.destinations, &destination{last, always, k.remoteDirSaver(c.Directory)})
	}

	if ServerOf(c) == nil {
		return
	}

	if tried := k.tried.Swap(nil); tried != nil && tried.copies == c {
		last = tried.at
	}

	send := func(ctx context.Context, at time.Time, b []byte) error { return k.send(ctx, c, at, b) }
	k.destinations = append(k.destinations, &destination{last, k.cfg.Leads, send})
}

func always() bool { return true }

func (k *Manager) send(ctx context.Context, c catalog.BackupCopies, at time.Time, b []byte) error {
	return upload(ctx, private.URL(c.URL), c.CA, nameOf(at, k.cfg.Owner), b)
}

func (k *Manager) haveCopiesChanged() bool { return k.cfg.Copies() != *k.copies.Load() }

// triedServer records the backup with which a server was tried, so that it does not get a second one at once.
type triedServer struct {
	copies catalog.BackupCopies
	at     time.Time
}

// tryServer sends a backup to the server of c.
func (k *Manager) tryServer(ctx context.Context, c catalog.BackupCopies) error {
	b, err := k.cfg.Catalog.BackupCatalog(ctx)
	if err != nil {
		return err
	}

	now := time.Now()
	if err := k.send(ctx, c, now, b); err != nil {
		return err
	}

	k.tried.Store(&triedServer{c, now})

	return nil
}

// tryDirectory returns why a directory cannot take the copies. It leaves no file there.
func (k *Manager) tryDirectory(dir string) error {
	// This goroutine ends when the directory responds, or with the process.
	result := panicguard.Go(k.cfg.Log, func() error {
		if around := k.nodeDirAround(dir); around != "" {
			return fmt.Errorf("it is in %s, and would be lost with it", around)
		}

		if err := checkOtherDisk(dir, filepath.Dir(k.cfg.Dir)); err != nil {
			return err
		}

		file, err := os.CreateTemp(dir, ".pmsapp-")
		if err != nil {
			return errors.Unwrap(err)
		}

		return errors.Join(file.Close(), os.Remove(file.Name()))
	})

	select {
	case err := <-result:
		return err
	case <-time.After(directoryTimeout):
		return errors.New("it does not answer")
	}
}

// checkOtherDisk returns why the files in a directory would not outlast the loss of the state directory.
func checkOtherDisk(dir, state string) error {
	var fs unix.Statfs_t
	if err := cmp.Or(unix.Statfs(dir, &fs), unix.Access(state, unix.F_OK)); err != nil {
		return err
	}

	switch {
	case fs.Type == unix.TMPFS_MAGIC || uint32(fs.Type) == unix.RAMFS_MAGIC || container.IsEphemeral(dir):
		return errors.New("its files do not survive a restart")
	case mounttable.IsSameFileSystem(dir, state):
		return fmt.Errorf("it is on the file system of %s, and would be lost with it", state)
	}

	return nil
}
