package layers

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/storage/blockdev"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/mounttable"
)

// These are the causes of the findings of IgnoredFlushes.
const (
	causeZFSSync     = "zfs-sync"
	causeZFSModule   = "zfs-module"
	causeMountOption = "mount-option"
	causeHiddenCache = "hidden-write-cache"
)

// IgnoredFlushes returns the settings by which a layer below a path answers flushes before the data is durable. It
// opens no device. root is "/", except in tests.
func IgnoredFlushes(root, path string) (all []api.PoolFinding) {
	if !filepath.IsAbs(path) {
		return nil
	}

	devices, mounts := blockdev.BackingDevices(root, path), blockdev.MountsBelow(root, path)

	// Behind a controller with a battery, the kernel sends no flushes anyway.
	needsFlushes := slices.ContainsFunc(devices, blockdev.Device.HasVolatileCache)
	zfsNeedsFlushes := slices.ContainsFunc(devices, func(d blockdev.Device) bool {
		return d.Zvol() == "" && len(d.Parts()) == 0 && d.HasVolatileCache()
	})

	datasets := datasetsAmong(devices, mounts)
	all = datasetsWithoutSync(root, datasets)
	if len(datasets) > 0 && zfsNeedsFlushes {
		all = append(all, zfsWithoutCacheFlushes(root)...)
	}

	for _, mount := range mounts {
		all = append(all, mountWithoutFlushes(mount, needsFlushes)...)
	}

	for _, device := range devices {
		if device.HidesVolatileCache() {
			all = append(all, ignoresFlushes(causeHiddenCache,
				"the disk "+device.Name()+" has a write cache, of which the kernel was told that it needs no flushes",
				"remove the rule that sets that at boot, and type",
				"echo 'write back' >/sys/block/"+device.Name()+"/queue/write_cache"))
		}
	}

	return all
}

func ignoresFlushes(cause, summary, todo, command string) api.PoolFinding {
	return api.PoolFinding{Kind: api.FindingIgnoresFlushes, Cause: cause, Summary: summary, Todo: todo,
		Command: command}
}

// datasetsAmong returns the names of the zvols and of the file systems of ZFS.
func datasetsAmong(devices []blockdev.Device, mounts mounttable.Table) (names []string) {
	for _, device := range devices {
		if name := device.Zvol(); name != "" {
			names = append(names, name)
		}
	}

	for _, mount := range mounts {
		if mount.Type == "zfs" && !slices.Contains(names, mount.Source) {
			names = append(names, mount.Source)
		}
	}

	return names
}

// datasetsWithoutSync reads these lines of `zfs list`, which have the inherited value too:
//
//	NAME SYNC
func datasetsWithoutSync(root string, datasets []string) (all []api.PoolFinding) {
	if len(datasets) == 0 {
		return nil
	}

	settings := readReport(root, "sync")
	for _, name := range datasets {
		if slices.Equal(settings.fieldsAfter(name+"\t"), []string{"disabled"}) {
			all = append(all, ignoresFlushes(causeZFSSync, name+" has sync=disabled, so ZFS ignores flushes",
				"switch them on", "zfs set sync=standard "+humanize.Word(name)))
		}
	}

	return all
}

func zfsWithoutCacheFlushes(root string) (all []api.PoolFinding) {
	for _, parameter := range []string{"zfs_nocacheflush", "zil_nocacheflush"} {
		file := "/sys/module/zfs/parameters/" + parameter

		value, err := os.ReadFile(filepath.Join(root, file))
		if err == nil && strings.TrimSpace(string(value)) != "0" {
			all = append(all, ignoresFlushes(causeZFSModule, parameter+" is set, so ZFS does not flush its disks",
				"take it out of /etc/modprobe.d, and type", "echo 0 >"+file))
		}
	}

	return all
}

func mountWithoutFlushes(mount mounttable.Mount, diskNeedsFlushes bool) (all []api.PoolFinding) {
	for _, option := range mount.Options {
		summary := mount.Point + " is mounted with " + option + ", so it ignores flushes"

		switch {
		case diskNeedsFlushes && (option == "nobarrier" || option == "barrier=0"):
			all = append(all, ignoresFlushes(causeMountOption, summary, "take that option out of /etc/fstab, and type",
				"mount -o remount,barrier "+humanize.Word(mount.Point)))
		case diskNeedsFlushes && option == "fsync_mode=nobarrier", option == "volatile", option == "fsync=volatile":
			all = append(all, ignoresFlushes(causeMountOption, summary, "mount it without that option", ""))
		}
	}

	return all
}
