package guestfiles

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// ErrEncrypted is returned when the wanted files are in an encrypted file system, or may be.
var ErrEncrypted = errors.New("only the guest has the key: attach a clone of the snapshot, or the restored backup, " +
	"to the guest as a further disk, and unlock it there (/usr/share/doc/pmsapp/BACKUPS.md)")

// encryptions has the usual name of each type of an encrypted device that libguestfs reports.
var encryptions = map[string]string{"crypto_LUKS": "LUKS", "BitLocker": "BitLocker"}

// FileSystem is a file system of a guest, or an encrypted device. Its texts are untrusted.
type FileSystem struct {
	Name       string `json:"name"` // such as sda1, or vg/root for a logical volume
	Type       string `json:"type"` // such as ext4, or LUKS
	Encrypted  bool   `json:"encrypted,omitempty"`
	Size       int64  `json:"size,omitempty"` // of the device, in bytes
	Label      string `json:"label,omitempty"`
	MountPoint string `json:"mount_point,omitempty"` // where the guest mounts it, if that is known

	device string // its name in libguestfs
}

// Guest is the open disks of a guest. It is not safe for concurrent use. After an error, only Close may be called.
type Guest struct {
	fish        *guestfish
	warn        func(string)
	fileSystems []FileSystem
	layout      mountTable // what the guest mounts; nil until it is known
	mounted     mountTable // what mount was last called with
	unmountable map[string]error
}

// Open starts libguestfs with some raw disks, which it never changes. They become sda, sdb and so on. The Guest works
// until ctx ends. warn is told of everything that is left out. Its texts, and those of all errors, are untrusted.
func Open(ctx context.Context, addresses []string, warn func(string)) (*Guest, error) {
	disks := make([]disk, len(addresses))
	for i, address := range addresses {
		var err error
		if disks[i], err = parseDisk(address); err != nil {
			return nil, err
		}
		if err := disks[i].check(); err != nil {
			return nil, err
		}
	}
	fish, err := startGuestfish(ctx, disks)
	if err != nil {
		return nil, err
	}
	g := &Guest{fish: fish, warn: warn}
	if err := g.boot(disks); err != nil {
		g.Close()
		return nil, err
	}
	return g, nil
}

// Close kills libguestfs, and waits until all its processes have ended.
func (g *Guest) Close() { g.fish.stop() }

func (g *Guest) boot(disks []disk) error {
	for i, d := range disks {
		if _, err := g.fish.call("add-drive", d.addArguments(diskInside(i))...); err != nil {
			return fmt.Errorf("opening disk %d: %w", i+1, err)
		}
	}
	if _, err := g.fish.call("run"); errors.Is(err, errEnded) {
		return fmt.Errorf("libguestfs does not start (it needs a kernel in /boot, and 2 GiB of free memory): %w", err)
	} else if err != nil {
		return err
	}
	if err := g.findFileSystems(); err != nil {
		return err
	}
	for _, f := range g.fileSystems {
		if f.Encrypted {
			g.warn(fmt.Sprintf("%s is encrypted with %s, so its files are left out; %v", f.Name, f.Type, ErrEncrypted))
		}
	}
	if len(g.fileSystems) == 0 {
		return errors.New("the disks have no file system that libguestfs can read: they must be raw images, and a " +
			"volume group or a RAID needs all its disks")
	}
	return nil
}

// findFileSystems asks for the type of each device. The command list-filesystems would leave out encrypted devices, and
// is slow, because it has each partition table read again and again.
func (g *Guest) findFileSystems() error {
	for _, command := range []string{"list-devices", "list-partitions", "list-md-devices", "lvs", "list-ldm-volumes"} {
		devices, err := g.fish.try(command)
		if isRefusal(err) {
			g.warn(fmt.Sprintf("some devices may be left out: %v", err))
		} else if err != nil {
			return err
		}
		for device := range strings.FieldsSeq(devices) {
			t, err := g.fish.tryString("vfs-type", device)
			if isRefusal(err) {
				g.warn(fmt.Sprintf("%s is left out: %v", nameOf(device), err))
			} else if err != nil {
				return err
			}
			if t != "" && t != "swap" && !strings.HasSuffix(t, "_member") { // A member is a part of LVM, RAID or ZFS.
				g.fileSystems = append(g.fileSystems, FileSystem{Name: nameOf(device), Type: cmp.Or(encryptions[t], t),
					Encrypted: encryptions[t] != "", device: device})
			}
		}
	}
	slices.SortFunc(g.fileSystems, func(a, b FileSystem) int { return strings.Compare(a.Name, b.Name) })
	return nil
}

// nameOf returns the name by which users know a device of libguestfs.
func nameOf(device string) string {
	return strings.TrimPrefix(strings.TrimPrefix(device, "btrfsvol:"), "/dev/")
}

// FileSystems describes the file systems and the encrypted devices. It leaves out details that cannot be read.
func (g *Guest) FileSystems() ([]FileSystem, error) {
	if err := g.inspect(); err != nil {
		return nil, err
	}
	all := slices.Clone(g.fileSystems)
	for i := range all {
		f := &all[i]
		size, sizeErr := g.fish.tryString("blockdev-getsize64", f.device)
		label, labelErr := g.fish.tryString("vfs-label", f.device)
		for _, err := range []error{sizeErr, labelErr} {
			if err != nil && !isRefusal(err) {
				return nil, err
			}
		}
		f.Size, _ = strconv.ParseInt(size, 10, 64)
		f.Label, f.MountPoint = label, g.layout.mountPointOf(f.device)
	}
	return all, nil
}
