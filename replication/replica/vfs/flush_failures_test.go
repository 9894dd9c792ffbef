package vfs

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
)

// TestFlushBeside: several flushes of a disk are under way at the same time. One that succeeds returns only when the
// others have ended, and fails if one of them has failed.
func TestFlushBeside(t *testing.T) {
	for _, fate := range []error{nil, syscall.EIO, syscall.ENOSPC} {
		synctest.Test(t, func(t *testing.T) {
			disk, other := NewFlushTracker(), NewFlushTracker()
			one, both := DiskSet{disk}, DiskSet{disk, other}
			since := both.Failures()
			release := make(chan struct{})
			go one.Flush(0, func() error { <-release; return fate })
			synctest.Wait()
			ends := make(chan error, 1)
			go func() { ends <- both.Flush(since, func() error { return nil }) }()
			synctest.Wait()
			select {
			case err := <-ends:
				t.Fatalf("it was believed (%v) while one beside it may fail", err)
			default:
			}
			if err := (DiskSet{other}).Flush(0, func() error { return nil }); err != nil {
				t.Errorf("a flush of another disk: %v", err)
			}
			close(release)
			if err := <-ends; errors.Is(err, ErrOtherFlushFailed) != (fate == syscall.EIO) || err != nil &&
				!errors.Is(err, ErrOtherFlushFailed) {
				t.Errorf("beside one that ended with %v: %v", fate, err)
			}
			if err := one.Flush(one.Failures(), func() error { return nil }); err != nil {
				t.Errorf("of what was written after it: %v", err)
			}
		})
	}
}

func TestFlushOfSeveralDisksWaitsForNoLaterFlush(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set := DiskSet{NewFlushTracker(), NewFlushTracker()}
		earlier, later, ended := make(chan error), make(chan error), make(chan error, 1)
		defer close(later)

		go set.Flush(0, func() error { return <-earlier })
		synctest.Wait()
		go func() { ended <- set.Flush(0, func() error { return nil }) }()
		synctest.Wait()
		go set.Flush(0, func() error { return <-later })
		synctest.Wait()

		close(earlier)
		synctest.Wait()
		if len(ended) == 0 {
			t.Error("expected the flush to return, but it waits for one that began after its end")
		}
	})
}

// TestFlushThrough: on a disk without a volatile cache, no flush waits for others. Failures are counted all the same.
func TestFlushThrough(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := NewFlushTracker()
		disk.writeThrough = true
		set := DiskSet{disk}
		release, ended := make(chan struct{}), make(chan error, 1)
		go func() { ended <- set.Flush(0, func() error { <-release; return syscall.EIO }) }()
		synctest.Wait()
		if err := set.Flush(0, func() error { return nil }); err != nil { // this would be a deadlock if it waited
			t.Error(err)
		}
		close(release)
		if err := <-ended; !errors.Is(err, syscall.EIO) {
			t.Error(err)
		}
		if err := set.Flush(0, func() error { return nil }); !errors.Is(err, ErrOtherFlushFailed) {
			t.Errorf("after a failure: %v", err)
		}
	})
	if writesThrough("no such disk") {
		t.Error("a disk that is not known has no cache")
	}
}

// TestDisksOf: two directories of one file system lie on the same disks, and so does the device of that file system.
func TestDisksOf(t *testing.T) {
	a, b := DisksOf(t.TempDir()), DisksOf(t.TempDir())
	if len(a) == 0 || !slices.Equal(a, b) {
		t.Fatalf("%q and %q", a, b)
	}
	if proc := DisksOf("/proc"); slices.Equal(a, proc) {
		t.Errorf("/proc is on the disk of files: %q", proc)
	}
	table := diskTable{disks: map[string]*FlushTracker{}}
	if x, y := table.disksAt(t.TempDir()), table.disksAt(t.TempDir()); !slices.Equal(x, y) {
		t.Error("one disk has two counts")
	}
}

// TestPartitions: two partitions, and a volume of LVM on one of them, lie on the same disk. The test makes directories
// like those in sysfs.
func TestPartitions(t *testing.T) {
	sys := t.TempDir()
	disk, lvm := filepath.Join(sys, "sdx"), filepath.Join(sys, "dm-7")
	for _, dir := range []string{filepath.Join(disk, "sdx1"), filepath.Join(disk, "sdx2"),
		filepath.Join(lvm, "slaves")} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for _, part := range []string{"sdx1", "sdx2"} {
		if err := os.WriteFile(filepath.Join(disk, part, "partition"), []byte("1\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink(filepath.Join(disk, "sdx2"), filepath.Join(lvm, "slaves", "sdx2")); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{disk, filepath.Join(disk, "sdx1"), filepath.Join(disk, "sdx2"), lvm} {
		if got := disksBelow(dir, 0); !slices.Equal(got, []string{"sdx"}) {
			t.Errorf("%s is on %q", filepath.Base(dir), got)
		}
	}
}
