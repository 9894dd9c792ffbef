package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"go.etcd.io/bbolt"

	"github.com/pmsapp/pmsapp/internal/ownfile"
)

// bbolt never makes its file smaller. A catalog that was once large would keep its size for ever. So the file is
// copied when it is opened, if it is more than twice as large as its content.

// worthShrinking is the smallest size of a file that is worth copying, in bytes.
const worthShrinking = 8 << 20

func boltOptions() *bbolt.Options {
	o := *bbolt.DefaultOptions
	o.Timeout, o.NoFreelistSync, o.FreelistType = lockWait, true, bbolt.FreelistMapType
	o.OpenFile = ownfile.OpenFile
	return &o
}

// isMostlyFree tells whether more than half of the file is free. The result is valid only after at least one
// transaction on the open file.
func isMostlyFree(db *bbolt.DB) bool {
	info, err := os.Stat(db.Path())
	if err != nil || info.Size() < worthShrinking {
		return false
	}
	used := -int64(db.Stats().FreePageN+db.Stats().PendingPageN) * int64(db.Info().PageSize)
	err = db.View(func(tx *bbolt.Tx) error { used += tx.Size(); return nil })
	return err == nil && used < info.Size()/2
}

// shrink makes a copy without free pages, replaces the file with it, and returns the open copy. If that fails, it
// returns the file as it was, and the error. Both files stay locked until the copy has the file's name (see openBolt).
func shrink(db *bbolt.DB) (*bbolt.DB, error) {
	path := db.Path()
	to := path + ".new"
	// An interrupted attempt may have left a copy behind.
	err := ownfile.Remove(to)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return db, fmt.Errorf("making the catalog's file smaller: %w", err)
	}
	opt := boltOptions()
	opt.NoSync = true // the copy is flushed once, when it is complete
	small, err := bbolt.Open(to, 0o600, opt)
	if err != nil {
		return db, fmt.Errorf("making the catalog's file smaller: %w", err)
	}
	if err = bbolt.Compact(small, db, 1<<20); err == nil {
		err = small.Sync()
	}
	if err == nil {
		err = ownfile.Commit(path)
	}
	if err != nil {
		err = errors.Join(err, small.Close(), ownfile.Remove(to))
		return db, fmt.Errorf("making the catalog's file smaller: %w", err)
	}
	small.NoSync = false
	err = ownfile.SyncDir(filepath.Dir(path))
	return small, errors.Join(err, db.Close())
}

// openBolt opens the file at path. While it waits for the lock, another process may replace the file with a smaller
// copy. Then it opens the new file.
func openBolt(path string, opt *bbolt.Options) (*bbolt.DB, error) {
	for {
		before, berr := os.Stat(path)
		db, err := bbolt.Open(path, 0o600, opt)
		if err != nil {
			return nil, err
		}
		after, aerr := os.Stat(path)
		if berr != nil || aerr == nil && os.SameFile(before, after) {
			return db, nil
		}
		if err := db.Close(); err != nil {
			return nil, err
		}
	}
}
