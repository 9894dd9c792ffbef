package exclusive

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

// tryLock locks a file by a descriptor of its own, and returns how long that has taken.
func tryLock(t *testing.T, path string) (*Claim, time.Duration, error) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	start := time.Now()
	c, err := Lock(f)
	return c, time.Since(start), err
}

// TestLock: a lock that somebody holds is refused at once. One that only a child still has is waited for, but not
// without end. The block devices are tried by TestWhileProgramsStart in package pools.
func TestLock(t *testing.T) {
	for _, c := range []struct {
		childHolds, waits time.Duration
		want              error
	}{
		{50 * time.Millisecond, 50 * time.Millisecond, nil},
		{2 * closeGracePeriod, closeGracePeriod, ErrHeld},
	} {
		path := filepath.Join(t.TempDir(), "lock")
		synctest.Test(t, func(t *testing.T) {
			clear(closed.at)
			first, _, err := tryLock(t, path)
			if err != nil {
				t.Fatal(err)
			}
			if plain, err := Open(path, os.O_RDONLY); err != nil || plain.Close() != nil { // this claims nothing
				t.Fatal(err)
			}
			if _, took, err := tryLock(t, path); !errors.Is(err, ErrHeld) || took != 0 || !Locked(path) {
				t.Fatalf("a lock that is held: %v after %v", err, took)
			}
			child, err := unix.Dup(int(first.Fd()))
			if err != nil {
				t.Fatal(err)
			}
			started := make(chan error)
			time.AfterFunc(c.childHolds, func() { started <- unix.Close(child) })
			first.Close()
			second, took, err := tryLock(t, path)
			if !errors.Is(err, c.want) || (took-c.waits).Abs() > retryEvery {
				t.Errorf("a child has the lock for %v: %v after %v", c.childHolds, err, took)
			}
			if err == nil {
				second.Close()
			}
			if err := <-started; err != nil || Locked(path) {
				t.Errorf("the file is still locked (%v)", err)
			}
		})
	}
}
