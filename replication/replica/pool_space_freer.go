package replica

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/erasure"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// spaceFreer frees the space of deleted replicas, one after the other. A replica counts as deleted as soon as its
// directory has been renamed (newDeletedName). Freeing its space may take minutes, and nobody waits for that: no
// command, no new leader, and no start of the node. If the process ends before that, the next process recognizes the
// remaining directories by their names.
type spaceFreer struct {
	disk vfs.Disk // the disk that has the directories
	// everyMinute is called once a minute by run, to retry other deferred work of the pool. It may be nil.
	everyMinute func()
	inline      bool               // for tests that repeat every step exactly: add removes the directory at once
	log         *slog.Logger       // where failures are logged
	cancel      context.CancelFunc // ends run
	work        sync.WaitGroup     // waits for run
	wake        chan struct{}      // tells run that there is a directory to remove; it has a capacity of one

	mu      sync.Mutex // guards the fields below
	pending []string   // the directories that are still to be removed
	count   uint64     // the highest number that was used in a name so far
}

// freeRetryPause is the pause before the freer tries again to remove a directory that it could not remove.
const freeRetryPause = time.Minute

// newSpaceFreer returns a freer. It does nothing until start is called.
func newSpaceFreer(d vfs.Disk) *spaceFreer { return &spaceFreer{disk: d, wake: make(chan struct{}, 1)} }

// start begins to free directories.
func (f *spaceFreer) start() {
	ctx, cancel := context.WithCancel(context.Background())
	f.cancel = cancel
	f.work.Go(func() { f.run(ctx) })
}

// close ends the freer. It waits for the removal that is in progress.
func (f *spaceFreer) close() {
	if f.cancel != nil {
		f.cancel()
		f.work.Wait()
	}
}

// newDeletedName returns a new name for the replica in dir, under which it counts as deleted. ext is extGone or
// extRetained.
func (f *spaceFreer) newDeletedName(dir, ext string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.count++
	return dir + "." + strconv.FormatUint(f.count, 10) + ext
}

// noteNumber notes that the name of a deleted replica contains the number n, so that newDeletedName does not reuse it.
func (f *spaceFreer) noteNumber(n uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.count = max(f.count, n)
}

// add puts a directory on the list of those that are to be removed.
func (f *spaceFreer) add(path string) {
	if f.inline {
		f.remove(path)
		return
	}
	if _, n, ok := parseDeletedName(filepath.Base(path), extGone); ok {
		f.noteNumber(n)
	}
	f.mu.Lock()
	f.pending = append(f.pending, path)
	f.mu.Unlock()
	f.wakeUp()
}

// wakeUp makes the freer do its work now, and call everyMinute.
func (f *spaceFreer) wakeUp() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

func (f *spaceFreer) run(ctx context.Context) {
	for {
		f.mu.Lock()
		todo := f.pending
		f.pending = nil
		f.mu.Unlock()
		failed := f.free(ctx, todo)
		f.mu.Lock()
		f.pending = append(f.pending, failed...)
		f.mu.Unlock()
		if f.everyMinute != nil && !f.inline {
			f.everyMinute()
		}
		again := time.NewTimer(freeRetryPause)
		select {
		case <-ctx.Done():
			again.Stop()
			return
		case <-f.wake:
		case <-again.C:
		}
		again.Stop()
	}
}

// free removes directories, and returns those that it could not remove.
func (f *spaceFreer) free(ctx context.Context, todo []string) (failed []string) {
	for _, path := range todo {
		if ctx.Err() != nil {
			return nil
		}
		if err := f.remove(path); err != nil {
			f.log.Error("the space of a deleted replica cannot be given back; it is tried again", "path", path, "err",
				err)
			failed = append(failed, path)
		}
	}
	return failed
}

// remove removes a deleted replica, or the unfinished copy of a move. It refuses a directory with any other name.
func (f *spaceFreer) remove(path string) (err error) {
	_, _, isDeleted := parseDeletedName(filepath.Base(path), extGone)
	facts := erasure.Facts{IsDeleted: isDeleted, IsUnfinishedCopy: isKeptCopy(filepath.Base(path))}

	if erasure.Check(erasure.Unused, facts) != erasure.None {
		return fmt.Errorf("%s is neither deleted nor an unfinished copy, and stays", path)
	}

	if facts.IsUnfinishedCopy {
		if path, err = renameCopy(f.disk, path, extGone); err != nil {
			return err
		}
	}
	return f.disk.RemoveAll(path)
}

const extGone = ".gone"

// parseDeletedName reads the name of a deleted replica. It consists of the volume's id, a number (which older programs
// left out), and an ending: extGone, extRetained, extPaused or extMoving.
func parseDeletedName(name, ext string) (base string, n uint64, ok bool) {
	rest, ok := strings.CutSuffix(name, ext)
	if !ok {
		return "", 0, false
	}
	base, number, numbered := strings.Cut(rest, ".")
	if _, err := ids.Parse(base); err != nil {
		return "", 0, false
	}
	if numbered {
		var err error
		if n, err = strconv.ParseUint(number, 10, 64); err != nil {
			return "", 0, false
		}
	}
	return base, n, true
}
