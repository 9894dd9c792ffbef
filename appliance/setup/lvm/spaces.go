// Package lvm finds free space for a pool on a machine without an empty disk, and makes a block device there: a logical
// volume of LVM, or a volume of ZFS. It offers only space on the machine's own disks (blockdev.Device.Local). A pool on
// pmsApp's own storage could never be opened after a power cut, and a guest's volume group is not ours to change.
package lvm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// Kind is the kind of storage from which a new block device is allocated.
type Kind string

const (
	VolumeGroup Kind = "volume-group" // the free extents of a volume group
	ThinPool    Kind = "thin-pool"    // a thin pool, whose other volumes take from the same space
	ZFS         Kind = "zfs"          // a pool of ZFS, in which the whole size is reserved
)

const (
	// MinSize is the size of the smallest device, in bytes. Sizes are multiples of it.
	MinSize = 1 << 30
	// name is the name of the devices that are made. Proxmox takes only vm-* and base-* for disks of guests.
	name = "pmsapp"
	// provisionalName is the name of a logical volume that may still show the data of deleted ones.
	provisionalName = name + ".new"
)

// Space is free space in which a device can be made.
type Space struct {
	Path      string `json:"path"` // the path that the device will have
	Name      string `json:"name"` // of the volume group or pool, as in "pve/data"
	Kind      Kind   `json:"kind"`
	Free      int64  `json:"free"`      // the size of the largest device, in bytes
	Suggested int64  `json:"suggested"` // in bytes; it leaves space for others if it is reserved
	// Unused is how many bytes of a thin pool have no data. Its new volume is as large as the whole thin pool.
	Unused int64 `json:"unused,omitempty"`
}

// Found is the result of Machine.Find: the free spaces, and the devices that were created earlier.
type Found struct {
	Spaces []Space
	Made   []string // the paths of devices that were made earlier; their spaces are not offered again
}

// offer adds a space if it is large enough. Both sizes are rounded down to a multiple of MinSize.
func (f *Found) offer(s Space, free, suggested int64) {
	if free >= MinSize && (s.Kind != ThinPool || s.Unused >= MinSize) {
		s.Free = free / MinSize * MinSize
		s.Suggested = max(1, suggested/MinSize) * MinSize
		f.Spaces = append(f.Spaces, s)
	}
}

func percentOf(size, percent int64) int64 { return size / MinSize * percent / 100 * MinSize }

// Machine gives access to a machine's files and to its LVM and ZFS commands. Tests replace both.
type Machine struct {
	Root string // "/", except in tests
	// Run runs a program, and returns its standard output. The error is exec.ErrNotFound if it is not installed.
	Run func(ctx context.Context, program string, args ...string) ([]byte, error)
}

// ThisMachine returns the machine on which this process runs.
func ThisMachine() Machine { return Machine{Root: "/", Run: runProgram} }

const (
	// findTimeout limits Find. LVM reads every disk, so a LUN that does not answer holds it up.
	findTimeout = 15 * time.Second
	makeTimeout = time.Minute
)

// Find lists the spaces, and changes nothing. If the commands of LVM or of ZFS fail, it returns the error together with
// the spaces that it has found nevertheless.
func (m Machine) Find(ctx context.Context) (Found, error) {
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	var f Found
	var failed error
	for _, find := range []func(context.Context, *Found) error{m.findLVM, m.findZFS} {
		if err := find(ctx, &f); !errors.Is(err, exec.ErrNotFound) {
			failed = errors.Join(failed, err)
		}
	}
	return f, failed
}

// Fits returns an error unless a device of this size, in bytes, can be made in the space.
func (s Space) Fits(size int64) error {
	if size < MinSize || size > s.Free || size%MinSize != 0 {
		return fmt.Errorf("the size of %s has to be a whole number of GiB, from 1 to %d", s.Path, s.Free/MinSize)
	}
	return nil
}

// Make makes the device of a space that Find has returned, and has it erased. It fails if the device exists already.
// After an interruption, the device is blank or erased, or Find offers its space again.
func (m Machine) Make(ctx context.Context, s Space, size int64, erase func(device string) error) error {
	if err := s.Fits(size); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, makeTimeout)
	defer cancel()

	if s.Kind == VolumeGroup {
		return m.makeLinear(ctx, s, size, erase)
	}

	command := lvcreate(s, size)
	if s.Kind == ZFS {
		command = zfsCreate(s, size)
	}

	if err := m.create(ctx, s.Path, command...); err != nil {
		return err
	}

	return erase(filepath.Join(m.Root, s.Path))
}

// create runs a command that makes a device, and waits until udev has made its path.
func (m Machine) create(ctx context.Context, device string, command ...string) error {
	if _, err := m.Run(ctx, command[0], command[1:]...); err != nil {
		return fmt.Errorf("making %s: %w", device, err)
	}

	for {
		if _, err := os.Stat(filepath.Join(m.Root, device)); err == nil {
			return nil
		}

		select {
		case <-ctx.Done():
			return fmt.Errorf("%s was made, but has not appeared: %w", device, ctx.Err())
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// runProgram is Machine.Run for real programs. It returns when ctx ends, even if the program waits for a disk and
// cannot be killed.
func runProgram(ctx context.Context, program string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = append(os.Environ(), "LC_ALL=C") // numbers have a decimal point
	var out, output bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &output
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }() // ends with the program
	select {
	case <-ctx.Done():
		return nil, fmt.Errorf("%s does not answer: %w", program, ctx.Err())
	case err := <-ended:
		if err != nil {
			return nil, fmt.Errorf("%s: %w: %s", program, err, strings.TrimSpace(output.String()))
		}
		return out.Bytes(), nil
	}
}
