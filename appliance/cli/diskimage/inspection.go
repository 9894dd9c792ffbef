package diskimage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/diskprobe"
)

// ErrBadImage is wrapped by the errors that say what is wrong with an image.
var ErrBadImage = errors.New("the image cannot be imported")

func badImage(format string, a ...any) error {
	return fmt.Errorf("%w: %s", ErrBadImage, fmt.Sprintf(format, a...))
}

// Refusal is returned for a source that is evidently not the guest's present disk.
type Refusal struct{ Inspection *diskprobe.Inspection }

func (r *Refusal) Error() string { return ErrBadImage.Error() + ": " + r.Inspection.Refusal() }
func (r *Refusal) Unwrap() error { return ErrBadImage }

// explain returns a Refusal if an objection stands, and otherwise err. It does not matter whether the wrong file could
// have been opened.
func (c *chain) explain(err error) error {
	if c.inspection != nil && len(c.inspection.Standing()) > 0 {
		return &Refusal{c.inspection}
	}

	return err
}

// inspect begins the inspection, with the image itself and the files beside it.
func (c *chain) inspect(f *file, options Options) (err error) {
	source := diskprobe.Source{File: f.probe(), Dir: c.home, IsDevice: f.isDevice, Format: options.Format,
		Force: options.Force}

	var unreadable []string
	if f.isDevice {
		source.DeviceSector, _ = unix.IoctlGetInt(int(f.Fd()), unix.BLKSSZGET) // Otherwise the partitions tell.
	} else {
		source.Neighbours, unreadable = listNeighbours(c.home)
	}

	c.inspection, err = diskprobe.Inspect(source)
	c.inspection.Unreadable = unreadable
	if err != nil {
		return badImage("%v", err)
	}

	return nil
}

// listNeighbours returns the files of a guest's folder, and the names of those that this user may not read. It follows
// no symbolic link, because that may lead out of the folder.
func listNeighbours(home string) (files []diskprobe.File, unreadable []string) {
	folders := []string{"."}

	info, err := os.Lstat(filepath.Join(home, diskprobe.SnapshotsFolder))
	if err == nil && info.IsDir() {
		folders = append(folders, diskprobe.SnapshotsFolder)
	}

	for _, folder := range folders {
		entries, err := os.ReadDir(filepath.Join(home, folder))
		if err != nil {
			unreadable = append(unreadable, folder+"/")
		}

		for _, entry := range entries {
			info, err := entry.Info()
			if err != nil || entry.IsDir() || strings.HasPrefix(entry.Name(), ".") {
				continue
			}

			name := path.Join(folder, entry.Name())
			file := diskprobe.File{Name: name, Content: neighbour(filepath.Join(home, name))}

			switch {
			case info.Mode().IsRegular() && unix.Access(filepath.Join(home, name), unix.R_OK) == nil:
				file.Size = info.Size()
			case info.Mode().IsRegular(), info.Mode().Type() == fs.ModeSymlink:
				unreadable = append(unreadable, name)
			}

			files = append(files, file)
		}
	}

	return files, unreadable
}

// neighbour is the path of a file that is opened for each read, because a folder may have more files than a process may
// keep open.
type neighbour string

func (n neighbour) ReadAt(b []byte, off int64) (int, error) {
	f, err := os.OpenFile(string(n), os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return 0, err
	}
	defer f.Close()

	return f.ReadAt(b, off)
}
