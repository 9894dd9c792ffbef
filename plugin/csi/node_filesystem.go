package csi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/mounttable"
)

// The node service formats new volumes. Formatting a disk that has data would destroy that data. blkid alone is not a
// safe test, because it also reports nothing for a disk that it cannot read. So the disk must also read as zeros in the
// places where data usually is.

// unfinishedMarker is written to the first sector before a file system is made. A disk with this marker was never used,
// so it may be formatted again. mkfs overwrites the marker at some point. If mkfs is interrupted after that, the disk
// has data without a file system, and is refused.
const unfinishedMarker = "pmsApp: a file system is being made on this volume"

const sector = 512

// format makes sure that a device has a file system, and returns its type. If the device is blank, it creates a file
// system of the type in the parameter `kind`, and the result `made` is true.
func (n *Node) format(ctx context.Context, device, kind string) (found string, made bool, err error) {
	d, err := os.OpenFile(device, os.O_RDWR, 0)
	if err != nil {
		return "", false, fmt.Errorf("opening a volume's device: %w", err)
	}
	defer d.Close()
	begun, err := isUnfinished(d)
	if err != nil {
		return "", false, err
	}
	if !begun {
		if found, err = n.detectFileSystem(ctx, d); err != nil || found != "" {
			return found, false, err
		}
	}
	if err := writeFirstSector(d, []byte(unfinishedMarker)); err != nil {
		return "", false, err
	}
	if err := n.makeFileSystem(ctx, device, kind); err != nil {
		return "", false, err
	}
	if begun, err = isUnfinished(d); err == nil && begun { // mkfs usually overwrites the marker
		err = writeFirstSector(d, nil)
	}
	return kind, true, err
}

// detectFileSystem returns the type of the file system on a device, or "" if the device is blank. It returns an error
// if the device contains data without a signature that blkid knows.
func (n *Node) detectFileSystem(ctx context.Context, d *os.File) (found string, err error) {
	blank := make(chan error, 1)
	go func() { blank <- mustBeBlank(ctx, d) }() // this takes about as long as blkid
	found, err = n.signature(ctx, d.Name())
	if data := <-blank; err == nil && found == "" {
		err = data
	}
	return found, err
}

// withoutNewFeatures has the options of mkfs that switch off what Linux 5.14 or e2fsck 1.46 cannot use. So a claim can
// move from a new node to one with RHEL 9 or Ubuntu 22.04.
var withoutNewFeatures = map[string][][]string{
	"ext4": {{"-O", "^orphan_file"}},
	"xfs":  {{"-i", "nrext64=0"}, {"-i", "exchange=0"}, {"-n", "parent=0"}, {"-m", "metadir=0"}},
}

// makeFileSystem makes a file system on a blank device. It skips the discard that mkfs does by default, because a blank
// thin volume has no allocated blocks to free.
func (n *Node) makeFileSystem(ctx context.Context, device, kind string) error {
	options, dryRun := []string{"-F", "-m", "0", "-E", "nodiscard"}, "-n"
	if kind == "xfs" {
		options, dryRun = []string{"-f", "-K"}, "-N"
	}

	// An older mkfs refuses the option of a feature that it does not have, so each is tried in a dry run.
	base := slices.Clone(options)
	for _, option := range withoutNewFeatures[kind] {
		_, err := n.system.Run(ctx, "mkfs."+kind, slices.Concat([]string{dryRun}, base, option, []string{device})...)
		if err == nil {
			options = append(options, option...)
		} else if exitCode(err) != 1 {
			return err
		}
	}

	_, err := n.system.Run(ctx, "mkfs."+kind, append(options, device)...)
	return err
}

// mustBeBlank returns an error if a disk has data, or if that is not known.
func mustBeBlank(ctx context.Context, d io.ReadSeeker) error {
	began := time.Now()
	blank, err := isBlank(d)
	if err != nil {
		return err
	}
	recordStep(ctx, "looking for data", began)
	if !blank {
		return statusError(codes.FailedPrecondition,
			"the volume has data, but no file system that is known: it was not "+
				"changed. Use it as a raw device (volumeMode: Block) to look at it")
	}
	return nil
}

// signature returns what blkid finds on a device: the type of a file system, or of something else, such as
// LVM2_member. It is empty if blkid finds nothing.
func (n *Node) signature(ctx context.Context, device string) (string, error) {
	out, err := n.system.Run(ctx, "blkid", "--probe", "--output", "export", device)
	if exitCode(err) == 2 { // it found nothing, or could not read the device
		return "", nil
	}
	if err != nil {
		return "", err
	}
	for line := range strings.Lines(out) {
		for _, key := range []string{"TYPE=", "PTTYPE="} {
			if found, ok := strings.CutPrefix(strings.TrimSpace(line), key); ok {
				return found, nil
			}
		}
	}
	return "", fmt.Errorf("blkid does not say what is on %s: %q", device, out)
}

// isUnfinished reports whether a disk begins with unfinishedMarker, which means that formatting was started but not
// finished.
func isUnfinished(d io.ReaderAt) (bool, error) {
	b := make([]byte, len(unfinishedMarker))
	if _, err := d.ReadAt(b, 0); err != nil {
		return false, fmt.Errorf("reading the beginning of a volume: %w", err)
	}
	return string(b) == unfinishedMarker, nil
}

// writeFirstSector writes the first sector of a disk, durably. It pads b with zeros to a whole sector.
func writeFirstSector(d *os.File, b []byte) error {
	_, err := d.WriteAt(append(b[:len(b):len(b)], make([]byte, sector-len(b))...), 0)
	if err = errors.Join(err, d.Sync()); err != nil {
		return fmt.Errorf("writing the first sector of a volume: %w", err)
	}
	return nil
}

// isBlank reports whether a disk reads as zeros: its first 4 MiB, its last MiB, and 64 KiB at 128 other places. File
// systems, partition tables and databases all store data in some of these places. After an error it is not known
// whether the disk is blank.
func isBlank(d io.ReadSeeker) (bool, error) {
	const samples = 128
	size, err := d.Seek(0, io.SeekEnd)
	if err != nil {
		return false, fmt.Errorf("finding the size of a volume: %w", err)
	}
	type piece struct{ at, length int64 }
	pieces := []piece{{0, 4 << 20}, {max(0, size-1<<20), 1 << 20}}
	for i := range int64(samples) {
		pieces = append(pieces, piece{size / samples * i / sector * sector, 64 << 10})
	}
	buf := make([]byte, 64<<10)
	for _, p := range pieces {
		if _, err := d.Seek(p.at, io.SeekStart); err != nil {
			return false, fmt.Errorf("reading a volume: %w", err)
		}
		for left := min(p.length, size-p.at); left > 0; left -= int64(len(buf)) {
			part := buf[:min(left, int64(len(buf)))]
			if _, err := io.ReadFull(d, part); err != nil {
				return false, fmt.Errorf("reading a volume: %w", err)
			}
			if !block.IsZero(part) {
				return false, nil
			}
		}
	}
	return true, nil
}

// checkFileSystem repairs an ext4 file system after a power cut, as far as e2fsck can do so without asking. The kernel
// does the same for xfs when it mounts it.
func (n *Node) checkFileSystem(ctx context.Context, device, kind string) error {
	if !strings.HasPrefix(kind, "ext") {
		return nil
	}
	const corrected, left = 1, 4 // exit statuses: all errors were corrected, or some were not
	_, err := n.system.Run(ctx, "e2fsck", "-p", device)
	switch code := exitCode(err); {
	case code == corrected:
		return nil
	case code > 0 && code&left != 0:
		return statusError(codes.FailedPrecondition,
			"the file system has errors about which a person has to decide: use "+
				"the volume as a raw device (volumeMode: Block), and run e2fsck on it: %v", err)
	}
	return err
}

// growFileSystem enlarges a mounted file system to the size of its device. It does nothing if that is done already.
func (n *Node) growFileSystem(ctx context.Context, m mounttable.Mount, device string) error {
	command := []string{"resize2fs", device}
	if m.Type == "xfs" {
		command = []string{"xfs_growfs", m.Point}
	}
	_, err := n.system.Run(ctx, command[0], command[1:]...)
	return err
}
