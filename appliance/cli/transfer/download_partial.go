package transfer

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/diskprobe"
	"github.com/pmsapp/pmsapp/internal/exclusive"
	"github.com/pmsapp/pmsapp/internal/sparse"
)

// Partial is the directory FILE.partial, in which an image lies until it is complete. There it already has its final
// name, because a VMDK records that name.
type Partial struct {
	Dir   string
	State PartialState // zero if there is no download to resume

	target string
	lock   io.Closer // the directory, locked against a second command
}

// PartialState is what a repeated command needs to resume a download.
type PartialState struct {
	VolumeID string           `json:"volume"`
	Snapshot PartialSnapshot  `json:"snapshot"`
	Format   diskprobe.Format `json:"format"`
	Offset   int64            `json:"offset"`   // the image durably has all bytes before it
	Checksum sparse.Checksum  `json:"checksum"` // of these bytes
}

// PartialSnapshot describes the snapshot that is being downloaded.
type PartialSnapshot struct {
	ID          string    `json:"id"`
	Name        string    `json:"name"`
	Size        int64     `json:"size"`
	Time        time.Time `json:"time"`
	IsTemporary bool      `json:"temporary"` // it was made for this download
}

// OpenPartial creates or opens the directory for the download into a file, which must not exist.
func OpenPartial(file string) (*Partial, error) {
	target, err := filepath.Abs(file)
	if err != nil {
		return nil, err
	}

	if _, err := os.Lstat(target); err == nil {
		return nil, errExists(target)
	}

	p := &Partial{Dir: target + ".partial", target: target}
	if err := os.Mkdir(p.Dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, fmt.Errorf("%q cannot be written: %w", file, errors.Unwrap(err))
	}

	directory, err := os.OpenFile(p.Dir, os.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return nil, err
	}

	if err := p.claim(directory); err != nil {
		directory.Close()
		return nil, err
	}

	saved, err := os.ReadFile(p.statePath())
	if err != nil || json.Unmarshal(saved, &p.State) != nil { // The download begins again.
		p.State = PartialState{}
	}

	return p, nil
}

// claim locks the directory. It refuses one in which another user could have planted links, as is possible in /tmp.
func (p *Partial) claim(directory *os.File) error {
	info, err := directory.Stat()
	if err != nil {
		return err
	}

	parent, err := os.Stat(filepath.Dir(p.Dir))
	if err != nil {
		return err
	}

	if parent.Mode()&fs.ModeSticky != 0 && info.Sys().(*syscall.Stat_t).Uid != uint32(os.Geteuid()) {
		return fmt.Errorf("%q belongs to another user: choose another name", p.Dir)
	}

	claim, err := exclusive.Lock(directory)
	switch {
	case errors.Is(err, exclusive.ErrHeld):
		return fmt.Errorf("another command is downloading into %q", p.target)
	case err != nil: // The file system has no locks.
		p.lock = directory
	default:
		p.lock = claim
	}

	return nil
}

func errExists(path string) error {
	return fmt.Errorf("%q exists, and no file is overwritten: choose another name", path)
}

func (p *Partial) imagePath() string { return filepath.Join(p.Dir, filepath.Base(p.target)) }
func (p *Partial) statePath() string { return p.imagePath() + ".json" }

// Save records the state. If a crash damages the record, the download begins again.
func (p *Partial) Save() error {
	saved, err := json.Marshal(p.State)
	if err != nil {
		return err
	}

	next := p.statePath() + ".new"
	if err := os.WriteFile(next, saved, 0o600); err != nil {
		return err
	}

	return os.Rename(next, p.statePath())
}

// publish moves the image to its final place.
func (p *Partial) publish() error {
	err := unix.Renameat2(unix.AT_FDCWD, p.imagePath(), unix.AT_FDCWD, p.target, unix.RENAME_NOREPLACE)
	if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOSYS) { // NFS, for example, lacks that flag.
		if _, err = os.Lstat(p.target); err == nil {
			return errExists(p.target)
		}

		err = os.Rename(p.imagePath(), p.target)
	}

	if errors.Is(err, fs.ErrExist) {
		return errExists(p.target)
	}
	if err != nil {
		return err
	}

	parent, err := os.Open(filepath.Dir(p.target))
	if err != nil {
		return err
	}

	return cmp.Or(parent.Sync(), parent.Close())
}

// Remove deletes the files of the download, and the directory unless it has other files.
func (p *Partial) Remove() {
	for _, path := range []string{p.imagePath(), p.statePath(), p.statePath() + ".new", p.Dir} {
		_ = os.Remove(path) // Most of them may not exist.
	}
}

// Close unlocks the directory.
func (p *Partial) Close() { p.lock.Close() }
