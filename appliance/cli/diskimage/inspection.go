package diskimage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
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

// inspect begins the inspection, with the image itself and the files beside it. The admin has called the image
// named.
func (c *chain) inspect(f *file, named string, options Options) (err error) {
	source := diskprobe.Source{File: f.probe(), Dir: c.home, IsDevice: f.isDevice, Format: options.Format,
		Force: options.Force}

	var unreadable []string
	if f.isDevice {
		source.DeviceSector, _ = unix.IoctlGetInt(int(f.Fd()), unix.BLKSSZGET) // Otherwise the partitions tell.
	} else {
		source.Neighbours, unreadable = listNeighbours(c.home)
		unreadable = c.addLink(&source, named, unreadable)
	}

	c.inspection, err = diskprobe.Inspect(source)
	c.inspection.Unreadable = unreadable
	if err != nil {
		return badImage("%v", err)
	}

	return nil
}

// addLink adds the symbolic link by which the admin has named the image, if there is one, and the files beside that.
// libvirt puts snapshots there, and not beside the link's target. It returns all files that this user may not read.
func (c *chain) addLink(source *diskprobe.Source, named string, unreadable []string) []string {
	dir, name := filepath.Split(named)

	dir, resolveErr := resolve(dir + ".")
	relative, relErr := filepath.Rel(c.home, dir)
	link := path.Join(relative, name)
	if resolveErr != nil || relErr != nil || link == source.Name {
		return unreadable
	}

	source.Link = link

	if dir != c.home {
		files, others := listNeighbours(dir)
		for _, file := range files {
			file.Name = path.Join(relative, file.Name)
			source.Neighbours = append(source.Neighbours, file)
		}

		for _, other := range others {
			unreadable = append(unreadable, path.Join(relative, other))
		}
	}

	return slices.DeleteFunc(unreadable, func(other string) bool { return other == link })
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
