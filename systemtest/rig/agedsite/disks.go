package agedsite

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/systemtest/rig/child"
	"github.com/pmsapp/pmsapp/systemtest/rig/powerdisk"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// DiskKind says how a node uses a disk.
type DiskKind int

// These are the kinds of disks.
const (
	WholeDisk DiskKind = iota // a pool without a file system
	Directory                 // a pool on ext4
	stateDisk
)

// The same data fill the small disk to 85 %, and the large one to about 60 %.
const (
	smallDiskSize = 160 * MiB
	largeDiskSize = 232 * MiB
	stateDiskSize = 384 * MiB
)

// Disk is a disk of a node.
type Disk struct {
	Node int
	Path string // what the node is told; it stays the same over a power cut

	kind   DiskKind
	power  *powerdisk.Disk
	isDead bool
}

// AddDisk puts a blank disk into a node's machine. It is as large as the larger one of the site's first disks.
func (s *Site) AddDisk(node int, kind DiskKind) *Disk { return s.newDisk(node, kind, largeDiskSize) }

// Pool returns the first disk for a pool that a node has got and that has not failed.
func (s *Site) Pool(node int) *Disk {
	s.T.Helper()

	for _, d := range s.poolDisks() {
		if d.Node == node {
			return d
		}
	}

	s.T.Fatalf("expected a working pool on node%d, but it has none", node+1)

	return nil
}

// StateDisk returns the disk that has a node's state directory.
func (s *Site) StateDisk(node int) *Disk {
	return s.disks[slices.IndexFunc(s.disks, func(d *Disk) bool { return d.Node == node && d.kind == stateDisk })]
}

func (s *Site) poolDisks() []*Disk {
	return slices.DeleteFunc(slices.Clone(s.disks), func(d *Disk) bool { return d.isDead || d.kind == stateDisk })
}

func (s *Site) newDisk(node int, kind DiskKind, size int64) *Disk {
	s.T.Helper()

	dir := filepath.Join(s.dir, fmt.Sprintf("node%d-disk%d", node+1, len(s.disks)))
	power, err := powerdisk.New(powerdisk.Config{Server: program.BuildDisks(s.T), Dir: dir, Size: size,
		Seed: s.random.Uint64(), Ended: child.Fails(s.T)})
	s.Must(err)

	d := &Disk{Node: node, kind: kind, power: power}
	s.disks = append(s.disks, d)

	if kind == WholeDisk {
		d.Path = filepath.Join(dir, "device")
		s.Must(os.Symlink(power.Device(), d.Path))

		return d
	}

	// By default such a small file system would have blocks of 1 KiB, and much of it would be metadata.
	s.Must(power.Format("-b", "4096", "-N", "2048", "-J", "size=4"))
	d.Path = filepath.Join(power.Mount, "pmsapp")
	s.Must(os.Mkdir(d.Path, 0o700))
	s.Must(d.syncFiles())

	return d
}

// syncFiles makes all changes of the disk's file system durable.
func (d *Disk) syncFiles() error {
	root, err := os.Open(d.power.Mount)
	if err != nil {
		return err
	}
	defer root.Close()

	return unix.Syncfs(int(root.Fd()))
}

// powerOn makes a disk work again after its power was cut. It then has another device.
func (d *Disk) powerOn() error {
	if err := d.power.PowerOn(); err != nil || d.kind != WholeDisk {
		return err
	}

	return errors.Join(os.Remove(d.Path), os.Symlink(d.power.Device(), d.Path))
}

// whileFrozen calls a function while the disks neither do nor answer anything.
func (s *Site) whileFrozen(disks []*Disk, do func()) {
	defer func() {
		for _, d := range disks {
			s.Must(d.power.Thaw())
		}
	}()

	for _, d := range disks {
		s.Must(d.power.Freeze())
	}

	do()
}

// copyImage copies a frozen disk to a file as ddrescue would: what cannot be read becomes zeros.
func (d *Disk) copyImage(to string) error {
	faults, err := d.power.Faults()
	if err != nil {
		return err
	}

	if err := copyFile(d.power.Image(), to); err != nil {
		return err
	}

	image, err := os.OpenFile(to, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer image.Close()

	for _, fault := range faults {
		for _, bad := range fault.Ranges {
			if _, err := image.WriteAt(make([]byte, bad.Len), bad.Off); err != nil {
				return err
			}
		}
	}

	return nil
}

func (s *Site) closeDisks() {
	for _, d := range s.disks {
		if err := d.power.Close(); err != nil {
			s.T.Errorf("removing the disk of %s: %v", d.Path, err)
		}
	}
}

func copyFile(from, to string) error { return runTool("cp", "--sparse=always", from, to) }

func runTool(name string, args ...string) error {
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s %q: %w: %s", name, args, err, out)
	}

	return nil
}
