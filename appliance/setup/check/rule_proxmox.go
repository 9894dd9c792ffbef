package check

import (
	"io/fs"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/hosts/vip"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/mounttable"
)

// migrationNetwork matches the settings of datacenter.cfg for which Proxmox needs exactly one address in a network.
var migrationNetwork = regexp.MustCompile(`(?m)^(migration|replication):.*\bnetwork=([^,\s]+)`)

// checkMigrationNetwork warns if Proxmox sees a floating address in its migration or replication network. Proxmox needs
// exactly one address of the host in that network, and refuses to migrate otherwise. The parameter exposed lists the
// floating addresses that could not be hidden from other programs.
func checkMigrationNetwork(root fs.FS, exposed []vip.Address) (out []Finding) {
	text, _ := fs.ReadFile(root, "etc/pve/datacenter.cfg")
	for _, m := range migrationNetwork.FindAllStringSubmatch(string(text), -1) {
		network, _ := netip.ParsePrefix(m[2])
		if i := slices.IndexFunc(exposed, func(a vip.Address) bool { return network.Contains(a.Addr()) }); i >= 0 {
			out = append(out, newFinding(Warning, "host", "set the sysctl arp_ignore to 0, for all and for that "+
				"interface, or choose another network under Datacenter, Options",
				"Proxmox refuses each %s to this host, because %s has a floating address in the %[1]s network %[3]s",
				m[1], exposed[i].Interface, network))
		}
	}
	return out
}

// lockingMounts finds the shares that this machine has mounted with NFS locking enabled, although the machine's own
// rpcbind stands in for the node's portmapper. Proxmox's dialog for NFS storage creates such mounts.
func lockingMounts(root fs.FS, c config.Config) (out []Finding) {
	virtual, err := netip.ParseAddrPort(c.Virtual.Portal)
	if err != nil {
		return nil
	}
	table, _ := mounttable.Read(root)
	for _, mount := range table {
		isOurs := mount.Type == "nfs" && slices.Contains(mount.Options, "addr="+virtual.Addr().String())
		if !isOurs || slices.Contains(mount.Options, "local_lock=all") {
			continue // the kernel shows local_lock=all for nolock, too
		}
		x := newFinding(Warning, "host", "mount it with nolock",
			"%s is mounted with locks, which do not work together "+
				"with rpcbind, so QEMU cannot open its files", mount.Point)
		if storage, ok := strings.CutPrefix(mount.Point, "/mnt/pve/"); ok {
			x = x.withCommand("pvesm set " + humanize.Word(storage) + " --options vers=3,nolock && umount " +
				humanize.Word(mount.Point))
		}
		out = append(out, x)
	}
	return out
}
