// Package catalogbackup keeps the newest backups of the catalog on each storage node, and copies each new one to the
// places that the admin has configured. A catalog backup contains no data of volumes, but is needed because only the
// catalog records which replicas belong to which volume.
//
//	catalogfile  writes and reads the file with a backup of the catalog
package catalogbackup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/panicguard"
)

const (
	// backupInterval is the time between two backups.
	backupInterval = 24 * time.Hour
	// backupsKept is how many backups are kept in a directory.
	backupsKept = 7
	// checkInterval is how often the Manager checks whether a backup is due. After a failure it tries again at the next
	// check.
	checkInterval = 10 * time.Minute
	// leaderTimeout is how long the Manager waits for the catalog while no node leads, and retryDelay is the pause
	// between two attempts.
	leaderTimeout = time.Minute
	retryDelay    = 2 * time.Second
)

// Catalog is the source of the backups.
type Catalog interface {
	// BackupCatalog returns a backup that contains everything that was committed before the call.
	BackupCatalog(context.Context) ([]byte, error)
}

// Config is what a Manager needs.
type Config struct {
	// Dir is the directory for this node's own backups. It is created when the first one is made.
	Dir string
	// Copies returns the further places for the backups: a second directory, and a server to which the leader sends
	// them by HTTP PUT. Its result may change.
	Copies func() catalog.BackupCopies
	// NodeDirs returns this node's state directory and pool directories. A second directory inside one of them would be
	// lost together with it. It may be nil.
	NodeDirs func() []string
	// Owner is a name for this cluster and this node, made of letters, digits and hyphens. Other nodes and clusters may
	// use the same places. So the names of the files there end with Owner, and only such files are deleted.
	Owner   string
	Catalog Catalog
	// Disk returns the size and the free space of the disk that has Dir, in bytes. If it is nil, there is no limit for
	// the backups' size.
	Disk func() (size, free int64)
	// Save writes a file completely or not at all.
	Save func(file string, b []byte) error
	// Leads reports whether this node leads.
	Leads func() bool
	Log   *slog.Logger
}

// Manager makes backups of the catalog.
type Manager struct {
	cfg          Config
	destinations []*destination // the first one is Dir
	busy         atomic.Bool    // set while a backup is made; it guards destinations and since
	since        time.Time      // backups from before this time do not count

	copies  atomic.Pointer[catalog.BackupCopies] // what the other destinations were made from
	changed chan struct{}                        // capacity 1
	tried   atomic.Pointer[triedServer]

	locating atomic.Bool            // set while locateSecondDir waits for the directory
	inside   atomic.Pointer[string] // what locateSecondDir has found; nil until it has ended

	mu     sync.Mutex // guards the fields below
	newest time.Time
	fault  error
}

// destination is a directory or a server that gets the backups. Each has its own schedule: while one fails, the others
// go on as usual.
type destination struct {
	last time.Time // when the newest backup was stored there
	// isOurJob reports whether this node has to store backups there.
	isOurJob func() bool
	save     func(ctx context.Context, at time.Time, b []byte) error
}

// New returns a Manager. It makes backups while its Loops run.
func New(c Config) *Manager {
	k := &Manager{cfg: c, newest: newestBackupTime(c.Dir), changed: make(chan struct{}, 1)}
	saveOwn := func(_ context.Context, at time.Time, b []byte) error { return k.saveToDir(c.Dir, "", at, b) }
	k.destinations = []*destination{{k.newest, always, saveOwn}}
	k.useCopies(c.Copies(), k.newest)

	return k
}

// Newest returns when this node's newest backup was made, or the zero time if there is none. The error is that of the
// last attempt.
func (k *Manager) Newest() (time.Time, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.newest, k.fault
}

// Register implements subject.Subject.
func (k *Manager) Register(r *subject.Registry) {
	r.AddLoops(k.Loops()...)
}

// Loops returns the loops that make a backup whenever one is due, or there are new places for it.
func (k *Manager) Loops() []base.Loop {
	step := func(ctx context.Context) error { return k.Renew(ctx, time.Time{}) }
	follow := func(ctx context.Context) error {
		if !k.haveCopiesChanged() {
			return nil
		}

		return step(ctx)
	}

	return []base.Loop{
		{Name: "catalog-backups", Every: checkInterval, AtOnce: true, Step: step},
		{Name: "catalog-copies", Wake: k.changed, Step: follow},
	}
}

// CatalogChanged makes the Manager look whether Config.Copies has another result. It does not block.
func (k *Manager) CatalogChanged() {
	select {
	case k.changed <- struct{}{}:
	default:
	}
}

// Renew makes a backup for the destinations where one is due, or whose newest backup was made before the time in the
// parameter since.
func (k *Manager) Renew(ctx context.Context, since time.Time) error {
	if !await.True(ctx, func() bool { return k.busy.CompareAndSwap(false, true) }) {
		return ctx.Err()
	}
	defer k.busy.Store(false)
	k.since = since
	if k.haveCopiesChanged() {
		k.useCopies(k.cfg.Copies(), time.Time{})
	}
	return k.backUpIfDue(ctx, time.Now())
}

// backUpIfDue makes a backup for all destinations where one is due, and remembers the result.
func (k *Manager) backUpIfDue(ctx context.Context, now time.Time) error {
	k.locateSecondDir()
	err := k.makeBackup(ctx, now)
	if err != nil && ctx.Err() == nil {
		k.cfg.Log.Warn("the backup of the catalog has failed, at least in one of its places", "err", err)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.newest, k.fault = k.destinations[0].last, err
	return err
}

// makeBackup makes a backup. It tries all destinations even if one fails, because each may be the one that is needed
// later.
func (k *Manager) makeBackup(ctx context.Context, now time.Time) error {
	var to []*destination
	for _, p := range k.destinations {
		if (isDue(now, p.last) || p.last.Before(k.since)) && p.isOurJob() {
			to = append(to, p)
		}
	}
	if len(to) == 0 {
		return nil
	}
	b, err := k.fetchCatalog(ctx)
	if err != nil {
		return err
	}
	var failed []error
	for _, p := range to {
		if err := p.save(ctx, now, b); err != nil {
			failed = append(failed, err)
		} else {
			p.last = now
		}
	}
	return errors.Join(failed...)
}

// fetchCatalog gets the content of a backup. It waits for a while if no node leads, because nodes start before a leader
// is elected.
func (k *Manager) fetchCatalog(ctx context.Context) ([]byte, error) {
	for began := time.Now(); ; {
		b, err := k.cfg.Catalog.BackupCatalog(ctx)
		if err == nil || time.Since(began) >= leaderTimeout {
			return b, err
		}
		if !await.Sleep(ctx, retryDelay) {
			return nil, err
		}
	}
}

// isDue reports whether a new backup has to be made. A last backup with a time in the future was dated by a wrong
// clock, and is ignored.
func isDue(now, last time.Time) bool {
	return now.Sub(last) >= backupInterval || last.After(now.Add(backupInterval))
}

// remoteDirSaver returns a function that stores backups in a directory that may be on another machine. If that
// directory hangs, neither the node's own backups nor its shutdown are delayed.
func (k *Manager) remoteDirSaver(dir string) func(ctx context.Context, at time.Time, b []byte) error {
	var under <-chan error // receives the result of the attempt that is under way; nil: there is none
	return func(ctx context.Context, at time.Time, b []byte) error {
		if under == nil {
			// This goroutine ends when the directory responds, or with the process.
			under = panicguard.Go(k.cfg.Log, func() error { return k.saveToDir(dir, k.cfg.Owner, at, b) })
		}
		select {
		case err := <-under:
			under = nil
			return err
		case <-time.After(uploadTimeout):
			return fmt.Errorf("%s does not answer", dir)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// spaceReserve is how many bytes backups leave free on the catalog's disk. On a small disk they leave a tenth of its
// size instead. If that disk were full, the node could not take part in the cluster.
const spaceReserve = 256 << 20

// saveToDir writes a backup to a directory, and then removes the oldest ones of the same owner. It creates a missing
// directory only if that is the node's own (Config.Dir). The second directory may be missing because its disk is not
// mounted, and a backup must not end up under the empty mount point.
func (k *Manager) saveToDir(dir, owner string, at time.Time, b []byte) error {
	name, most := nameOf(at, owner), int64(math.MaxInt64)
	if dir == k.cfg.Dir {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return fmt.Errorf("making the directory for backups: %w", err)
		}
		if k.cfg.Disk != nil {
			size, free := k.cfg.Disk()
			if free < int64(len(b))+min(spaceReserve, size/10) {
				return fmt.Errorf("%s: a backup takes %d MiB, and %d MiB are free: free some space there", dir,
					len(b)>>20,
					free>>20)
			}
			most = size / 10
		}
	}
	if err := k.cfg.Save(filepath.Join(dir, name), b); err != nil {
		return err
	}
	for _, old := range surplusBackups(dir, owner, name, most) {
		if err := os.Remove(filepath.Join(dir, old)); err != nil {
			return fmt.Errorf("removing an old backup: %w", err)
		}
	}
	return nil
}

// surplusBackups returns the names of backups that have to be removed because there are too many, or because they are
// too large together. The parameter most is the limit for their total size, in bytes. The parameter name is the backup
// that was just made, which is never returned. Backups with a later date than the new backup were dated by a wrong
// clock, and are removed first.
func surplusBackups(dir, owner, name string, most int64) []string {
	all := listBackups(dir, owner)
	if i := slices.Index(all, name); i >= 0 {
		all = slices.Concat(all[i+1:], all[:i+1])
	}
	size := int64(0)
	for i, one := range slices.Backward(all) {
		if info, err := os.Stat(filepath.Join(dir, one)); err == nil {
			size += info.Size()
		}
		if one != name && (len(all)-i > backupsKept || size > most) {
			return all[:i+1]
		}
	}
	return nil
}
