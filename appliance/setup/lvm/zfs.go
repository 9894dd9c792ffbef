package lvm

import (
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/storage/blockdev"
)

func (m Machine) findZFS(ctx context.Context, f *Found) error {
	// Proxmox installs the ZFS tools even on hosts that do not use ZFS, and running them would load the kernel module.
	if _, err := os.Stat(filepath.Join(m.Root, "sys/module/zfs")); err != nil {
		return nil
	}
	sets, err := m.Run(ctx, "zfs", "list", "-Hp", "-d", "1", "-t", "filesystem,volume", "-o", "name,available")
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(sets)) {
		pool, available, _ := strings.Cut(strings.TrimSpace(line), "\t")
		if strings.Contains(pool, "/") {
			continue
		}
		disks, err := m.Run(ctx, "zpool", "list", "-HPv", "-o", "name", pool)
		if err != nil {
			return err
		}
		s := Space{Path: path.Join("/dev/zvol", pool, name), Name: pool, Kind: ZFS}
		switch {
		case !m.allLocal(string(disks)):
		case strings.Contains("\n"+string(sets), "\n"+pool+"/"+name+"\t"):
			f.Made = append(f.Made, s.Path)
		default:
			// The reservation also covers metadata and parity, and ZFS gets slow in a pool that is nearly full.
			free, _ := strconv.ParseInt(available, 10, 64)
			usable := free / 4 * 3
			f.offer(s, usable, percentOf(usable, 66))
		}
	}
	return nil
}

// allLocal reports whether all disks that `zpool list -HPv` has printed are the machine's own. A disk that is missing
// has no path there, and does not count.
func (m Machine) allLocal(list string) bool {
	disks := 0
	for line := range strings.Lines(list) {
		if disk, _, _ := strings.Cut(strings.TrimSpace(line), "\t"); strings.HasPrefix(disk, "/") {
			if !strings.HasPrefix(disk, "/dev/") || !blockdev.Under(m.Root, disk).Local() {
				return false
			}
			disks++
		}
	}
	return disks > 0
}

// zfsCreate returns the command that creates a zvol. It sets sync=standard, because a zvol that inherited sync=disabled
// would ignore flushes.
func zfsCreate(s Space, size int64) []string {
	return []string{"zfs", "create", "-V", fmt.Sprint(size), "-o", "volblocksize=16k", "-o", "sync=standard",
		s.Name + "/" + name}
}
