package activation

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/storage/blockdev"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// This file finds the zpools that the units of OpenZFS do not import.

const (
	zpoolCache = "/etc/zfs/zpool.cache"
	// zpoolImports has a link for each enabled unit that imports zpools.
	zpoolImports = unitDir + "/zfs-import.target.wants"
)

// zpoolsLeftOut finds the zpools below some devices that the cache file lacks, on a machine that imports by that file.
func (m Machine) zpoolsLeftOut(devices []blockdev.Device) []api.PoolFinding {
	var all []obstacle

	for _, d := range devices {
		zpool, _, isZvol := strings.Cut(d.Zvol(), "/")
		if !isZvol || !m.importsByCacheOnly() || !m.cacheLacks(zpool) || m.isImportedOtherwise(zpool) {
			continue
		}

		all = append(all, obstacle{cause: causeZpoolCache, summary: zpoolCache + " lacks the zpool " + zpool,
			todo: "list it", command: "zpool set cachefile=" + zpoolCache + " " + humanize.Word(zpool)})
	}

	return findingsOf(all)
}

// importsByCacheOnly reports whether the boot follows the cache file, if that is not empty. The stock unit that scans
// all disks is skipped then, but an admin's version of either unit may do anything. TrueNAS imports from its database.
func (m Machine) importsByCacheOnly() bool {
	changed, _ := filepath.Glob(filepath.Join(m.Root, unitDir, "zfs-import-*"))

	return m.has(zpoolImports+"/zfs-import-cache.service") && len(changed) == 0 && !m.has("/usr/bin/midclt")
}

// cacheLacks reports whether the cache file has content, but not a zpool. The file is an nvlist whose keys are the
// names of the zpools. A zero byte follows a key in both of its encodings. A match elsewhere only hides a finding.
func (m Machine) cacheLacks(zpool string) bool {
	const encodingNative, encodingXDR = 0, 1

	content, err := os.ReadFile(filepath.Join(m.Root, zpoolCache))
	isList := err == nil && len(content) > 0 && (content[0] == encodingNative || content[0] == encodingXDR)

	return isList && !strings.Contains(string(content), zpool+"\x00")
}

// isImportedOtherwise reports whether the initramfs, a unit or Proxmox' storage layer imports a zpool.
func (m Machine) isImportedOtherwise(zpool string) bool {
	root := blockdev.Mounts(m.Root).Of("/")
	if root.Type == "zfs" && strings.HasPrefix(root.Source+"/", zpool+"/") {
		return true
	}

	// Proxmox enables zfs-import@NAME for the zpools that it makes. systemd escapes a hyphen in NAME.
	units, _ := filepath.Glob(filepath.Join(m.Root, unitDir, "*.wants/zfs-import@*.service"))
	isItsUnit := func(unit string) bool {
		return strings.ReplaceAll(filepath.Base(unit), `\x2d`, "-") == "zfs-import@"+zpool+".service"
	}

	return slices.ContainsFunc(units, isItsUnit) || m.isRunByAdmin("zpool", "import") || m.mayBeProxmoxStorage(zpool)
}

// mayBeProxmoxStorage reports whether Proxmox may import a zpool when it activates a storage. Only root and the group
// www-data can read the list of storages, so a node without root has to assume that it does.
func (m Machine) mayBeProxmoxStorage(zpool string) bool {
	const storages = "/etc/pve/storage.cfg"

	_, err := os.ReadFile(filepath.Join(m.Root, storages))
	if err != nil {
		return m.has("/etc/pve")
	}

	return slices.ContainsFunc(m.linesOf(storages), func(words []string) bool {
		return len(words) > 1 && words[0] == "pool" && strings.HasPrefix(words[1]+"/", zpool+"/")
	})
}
