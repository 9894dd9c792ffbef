package catalogbackup

import (
	"github.com/pmsapp/pmsapp/internal/panicguard"
	"github.com/pmsapp/pmsapp/internal/realpath"
)

// SecondDirInside returns the state directory or the pool that contains the second directory for backups, or "".
// Backups are still written to such a directory, because a pool may be the only other disk.
func (k *Manager) SecondDirInside() string {
	if dir := k.inside.Load(); dir != nil {
		return *dir
	}
	return ""
}

// locateSecondDir finds out whether the second directory for backups lies inside the state directory or a pool, and
// stores the answer for SecondDirInside. It works in the background, because an access to the directory may hang.
func (k *Manager) locateSecondDir() {
	second := k.copies.Load().Directory
	if second == "" || !k.locating.CompareAndSwap(false, true) {
		return
	}
	// This goroutine ends when the directory responds, or with the process.
	panicguard.Go(k.cfg.Log, func() error {
		defer k.locating.Store(false)
		k.inside.Store(new(k.nodeDirAround(second)))
		return nil
	})
}

// nodeDirAround returns the state directory or the pool that contains a directory, or "".
func (k *Manager) nodeDirAround(second string) (around string) {
	if k.cfg.NodeDirs == nil {
		return ""
	}

	resolved := realpath.Of(second)
	for _, dir := range k.cfg.NodeDirs() {
		if realpath.Of(dir).Contains(resolved) {
			around = dir
		}
	}

	return around
}
