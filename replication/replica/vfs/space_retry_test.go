package vfs

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"syscall"
	"testing"
	"testing/synctest"

	"golang.org/x/sys/unix"
)

// TestRetryFalseFull: only ENOSPC from an ext4 that has free space is repeated, and not for ever.
func TestRetryFalseFull(t *testing.T) {
	const enough = LowSpaceBytes / 4096
	ext4 := func(blocks uint64) unix.Statfs_t {
		return unix.Statfs_t{Type: unix.EXT4_SUPER_MAGIC, Bsize: 4096, Bavail: blocks, Bfree: 100 * enough}
	}
	xfs := ext4(enough)
	xfs.Type = unix.XFS_SUPER_MAGIC
	for name, c := range map[string]struct {
		fs              unix.Statfs_t
		statfsErr, err  error
		refusals, calls int
	}{
		"no error":         {fs: ext4(enough), calls: 1},
		"one refusal":      {fs: ext4(enough), err: syscall.ENOSPC, refusals: 1, calls: 2},
		"the last attempt": {fs: ext4(enough), err: syscall.ENOSPC, refusals: spaceRetries, calls: spaceRetries + 1},
		"endless refusals": {fs: ext4(enough), err: syscall.ENOSPC, refusals: 100, calls: spaceRetries + 1},
		"a full pool":      {fs: ext4(enough - 1), err: syscall.ENOSPC, refusals: 1, calls: 1},
		"a quota":          {fs: ext4(enough), err: syscall.EDQUOT, refusals: 1, calls: 1},
		"a bad disk":       {fs: ext4(enough), err: syscall.EIO, refusals: 1, calls: 1},
		"XFS":              {fs: xfs, err: syscall.ENOSPC, refusals: 1, calls: 1},
		"unknown space":    {fs: ext4(enough), statfsErr: syscall.EIO, err: syscall.ENOSPC, refusals: 1, calls: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			calls := 0
			err := retryFalseFull(func(st *unix.Statfs_t) error { *st = c.fs; return c.statfsErr }, func() error {
				if calls++; calls > c.refusals {
					return nil
				}
				return &os.PathError{Op: "write", Path: "data", Err: c.err}
			})
			var want error
			if c.calls <= c.refusals {
				want = c.err
			}
			if calls != c.calls || !errors.Is(err, want) {
				t.Errorf("%s: %v after %d calls, want %v after %d", name, err, calls, want, c.calls)
			}
		})
	}
}

// TestSpaceCallsAreRetried: each system call of a directory pool that takes space is made within retryFalseFull, and no
// flush is. The source is checked because ext4 refuses only a few of 100,000 writes, and not on demand.
func TestSpaceCallsAreRetried(t *testing.T) {
	isRetried := map[string]bool{"o.f.WriteAt": true, "unix.Fallocate": true, "os.Mkdir": true, "os.Rename": true,
		"os.O_CREATE": true, "unix.Fdatasync": false, "f.Sync": false, "o.Flush": false, "d.sync": false}
	seen := map[string]bool{}
	for _, name := range []string{"disk_os.go", "disk_aio.go", "space_retry.go"} {
		positions := token.NewFileSet()
		f, err := parser.ParseFile(positions, name, nil, 0)
		noErr(t, err)
		var retriedUntil token.Pos
		for n := range ast.Preorder(f) {
			switch n := n.(type) {
			case *ast.CallExpr:
				if called := types.ExprString(n.Fun); called == "retryFalseFull" || called == "d.addName" {
					retriedUntil = max(retriedUntil, n.End())
				}
			case *ast.SelectorExpr:
				used := types.ExprString(n)
				seen[used] = true
				if want, ok := isRetried[used]; ok && want != (n.Pos() < retriedUntil) {
					t.Errorf("%v: whether %s is retried should be %t", positions.Position(n.Pos()), used, want)
				}
			}
		}
	}
	for used := range isRetried {
		if !seen[used] {
			t.Errorf("%s is not used any more; name its successor here", used)
		}
	}
}
