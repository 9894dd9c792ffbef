package setup

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/config"
)

// proxmoxProgram exists on every Proxmox host, and hypervisorPrograms has a typical program for each kind of
// hypervisor.
const proxmoxProgram = "usr/sbin/qm"

var hypervisorPrograms = []string{proxmoxProgram, "usr/sbin/libvirtd", "usr/sbin/virtqemud", "usr/bin/incus",
	"usr/sbin/xl"}

func fileExists(root, file string) bool {
	_, err := os.Stat(filepath.Join(root, file))
	return err == nil
}

// IsProxmox reports whether this machine is a Proxmox host.
func IsProxmox() bool { return fileExists("/", proxmoxProgram) }

// readCache returns the read cache for a machine, in percent of its memory. On a hypervisor the memory is meant for the
// guests, which have caches of their own. There the cache gets 1 GiB, rounded down to whole percent and clamped to 1 to
// 3 percent. If the configuration file has a read_cache other than the default, that value is returned.
func readCache(file config.Config, root string) int {
	if file.ReadCache != config.Default().ReadCache ||
		!slices.ContainsFunc(hypervisorPrograms, func(p string) bool { return fileExists(root, p) }) {
		return file.ReadCache
	}
	const most = 1 << 30
	return int(min(max(100*most/max(memoryOf(root), 1), 1), 3))
}

// memoryOf returns how many bytes of memory the machine has, or 0 if that is not known.
func memoryOf(root string) int64 {
	b, _ := os.ReadFile(filepath.Join(root, "proc/meminfo"))
	if f := strings.Fields(string(b)); len(f) > 1 && f[0] == "MemTotal:" {
		kib, _ := strconv.ParseInt(f[1], 10, 64)
		return kib << 10
	}
	return 0
}

// ProxmoxCommand returns the command that adds the cluster as the storage "pms" to Proxmox. The command has to be run
// on the node's own machine, because it also creates the API token with `pmsapp token add`. The result is empty if that
// machine is no Proxmox host, or if the cluster has no virtual address. root is "/", except in tests.
func ProxmoxCommand(c config.Config, root string) string {
	host, port, err := net.SplitHostPort(c.Virtual.Portal)
	if err != nil || !fileExists(root, proxmoxProgram) {
		return ""
	}
	where := "--server " + host
	if port != "3260" {
		where += " --portal " + c.Virtual.Portal
	}
	if _, port, _ := net.SplitHostPort(c.Address.API); port != "7443" {
		where += " --port " + port
	}
	return fmt.Sprintf(`pvesm add pmsapp pms %s --content images,rootdir `+
		`--pmsapp-token "$(pmsapp token add pms --role plugin --prefix pms-)"`, where)
}
