// Package exclusive claims resources that only one process may have at a time: the lock of a file, a block device, or a
// port.
//
// The kernel ends a claim when the last copy of its descriptor is closed. A child process has copies of all descriptors
// from fork until exec, and a node starts other programs at any time. So a claim can outlive Close for a moment, and
// would then look like the claim of another process. To avoid that false conflict, this package remembers which claims
// the process has just closed, and retries for a short time if one of them is busy. A claim that another process holds
// is refused at once.
//
// Close does not unlock explicitly. The exclusive open of a block device has no unlock, and a file's lock must last as
// long as a hung write to that file is pending.
package exclusive

import (
	"errors"
	"maps"
	"os"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// ErrHeld is returned if somebody else has locked the file, or has opened the block device exclusively.
var ErrHeld = errors.New("it is in use")

const (
	closeGracePeriod = 2 * time.Second // how long a claim may outlive Close
	retryEvery       = time.Millisecond
)

// Claim is an open file that holds a claim. Close it with Claim.Close, and not with the Close of the embedded File, so
// that the package learns of it.
type Claim struct {
	*os.File
	of object // zero: the file claims nothing
}

// object names a file by its file system and inode, and a block device by its number alone.
type object struct{ device, inode uint64 }

func objectOf(info os.FileInfo) object {
	st := info.Sys().(*syscall.Stat_t)
	if isDevice(info) {
		return object{device: uint64(st.Rdev)}
	}
	return object{uint64(st.Dev), st.Ino}
}

func isDevice(info os.FileInfo) bool { return info.Mode()&os.ModeDevice != 0 }

// closed records when this process closed each of its recent claims. An entry is removed when the claim is taken again.
var closed = struct {
	sync.Mutex
	at map[object]time.Time
}{at: map[object]time.Time{}}

// Open opens a file. A block device is opened with O_EXCL, which locks out file systems, LVM and RAID. If one of these
// or another process has it, Open returns ErrHeld.
func Open(path string, flag int) (*Claim, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	c := new(Claim)
	open := func() (err error) {
		c.File, err = os.OpenFile(path, flag, 0)
		return err
	}
	if isDevice(info) {
		c.of, flag = objectOf(info), flag|unix.O_EXCL
		err = acquire(c.of, 0, open)
	} else {
		err = open()
	}
	if err != nil {
		return nil, err
	}
	return c, nil
}

// Lock takes an exclusive flock on an open file. If it returns an error, such as ErrHeld, the caller closes the file.
// It also waits for udev, which locks a block device for a moment whenever a program has written to it.
func Lock(f *os.File) (*Claim, error) { return lock(f, unix.LOCK_EX) }

// LockShared takes a shared flock on an open file. It conflicts with the exclusive flock of Lock, but not with other
// shared ones.
func LockShared(f *os.File) (*Claim, error) { return lock(f, unix.LOCK_SH) }

func lock(f *os.File, how int) (*Claim, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	var least time.Duration
	if isDevice(info) {
		least = closeGracePeriod
	}
	c := &Claim{File: f, of: objectOf(info)}
	if err := acquire(c.of, least, func() error { return unix.Flock(int(f.Fd()), how|unix.LOCK_NB) }); err != nil {
		return nil, err
	}
	return c, nil
}

// Locked reports whether somebody holds an exclusive flock (see Lock) on the file at a path. A file that cannot be
// opened is not locked.
func Locked(path string) bool {
	f, err := os.Open(path)

	return err == nil && LockedFile(f)
}

// LockedFile is Locked for an open file, which it closes.
func LockedFile(f *os.File) bool {
	c, err := LockShared(f)
	if err != nil {
		f.Close()
		return errors.Is(err, ErrHeld)
	}
	c.Close()
	return false
}

// HasLock reports whether anybody holds a shared or exclusive flock on the file at a path. It does not wait.
func HasLock(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	return errors.Is(unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB), syscall.EWOULDBLOCK)
}

// Share downgrades the claim's exclusive flock to a shared one.
func (c *Claim) Share() error { return unix.Flock(int(c.Fd()), unix.LOCK_SH|unix.LOCK_NB) }

// Close closes the file, and so gives the claim back.
func (c *Claim) Close() error {
	if c.of == (object{}) {
		return c.File.Close()
	}
	now := time.Now()
	closed.Lock()
	maps.DeleteFunc(closed.at, func(_ object, at time.Time) bool { return now.Sub(at) > closeGracePeriod })
	closed.at[c.of] = now
	closed.Unlock()
	return c.File.Close()
}

// acquire repeats the function try while it fails with EBUSY or EWOULDBLOCK, and returns ErrHeld if the time runs out.
// The parameter least is the minimum time to keep trying. If this process has just closed a claim on the object,
// acquire also keeps trying until closeGracePeriod has passed since then.
func acquire(o object, least time.Duration, try func() error) error {
	closed.Lock()
	wait := max(least, min(closeGracePeriod, time.Until(closed.at[o].Add(closeGracePeriod))))
	closed.Unlock()
	for end := time.Now().Add(wait); ; time.Sleep(retryEvery) {
		last := !time.Now().Before(end)
		switch err := try(); {
		case err == nil:
			closed.Lock()
			delete(closed.at, o)
			closed.Unlock()
			return nil
		case !errors.Is(err, syscall.EBUSY) && !errors.Is(err, syscall.EWOULDBLOCK):
			return err
		case last:
			return ErrHeld
		}
	}
}
