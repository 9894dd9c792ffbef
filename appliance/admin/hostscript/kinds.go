package hostscript

import (
	"fmt"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/nodes/timeouts/hosttimers"
)

// kind is a kind of host.
type kind struct {
	name, title, manual string
	language            *language // nil: the host needs only an address
	where               string    // says where the script is run
	lun, share          string    // the parts with which the scripts begin
	initiator           hosttimers.Initiator
	// unusable says why such a host cannot use the storage, or returns "".
	unusable func(Storage) string
	// isHypervisor says that the host keeps its guests' disks in a share as root.
	isHypervisor bool
	// largeBlocks says what goes wrong with logical blocks of 4096 bytes, if anything.
	largeBlocks string
}

func kinds() []kind {
	sh, ps := shell(), powerShell()
	return []kind{
		{name: "esxi", title: "ESXi", manual: "ESXI", language: sh, where: "as root on each host",
			lun: "esxi_lun.sh", share: "esxi_share.sh", unusable: needsPortmap, isHypervisor: true,
			largeBlocks: "ESXi takes such disks only if they are local", initiator: hosttimers.ESXi},
		{name: "xcp-ng", title: "XCP-ng", manual: "XCPNG", language: sh,
			where: "as root on each host of the pool, and on the coordinator last",
			lun:   "xcpng_lun.sh", share: "xcpng_share.sh", unusable: unusableForXCPng, isHypervisor: true,
			largeBlocks: "XCP-ng cannot create disks on such an SR", initiator: hosttimers.ManagedOpenISCSI},
		{name: "hyper-v", title: "Hyper-V and Windows", manual: "HYPERV", language: ps,
			where: "as an administrator on each host", lun: "hyperv_lun.ps1", unusable: unusableForHyperV,
			initiator: hosttimers.Windows},
		{name: "proxmox", title: "Proxmox", manual: "HOSTS#proxmox", language: sh, where: "as root on each host",
			lun: "proxmox_lun.sh", share: "proxmox_share.sh", unusable: unusableForProxmox, isHypervisor: true,
			initiator: hosttimers.ManagedOpenISCSI},
		{name: "linux", title: "Linux", manual: "HOSTS#linux", language: sh, where: "as root",
			lun: "linux_lun.sh", share: "linux_share.sh", unusable: func(Storage) string { return "" },
			initiator: hosttimers.OpenISCSI},
		{name: "libvirt", title: "libvirt", manual: "HOSTS#libvirt-and-ovirt", language: sh,
			where: "as root on each host", lun: "libvirt_lun.sh", share: "libvirt_share.sh", unusable: needsPortmap,
			isHypervisor: true, initiator: hosttimers.OpenISCSI},
		{name: "samba", title: "Samba", manual: "OFFICE", language: sh, where: "as root in a new guest with Debian 13",
			lun: "samba_lun.sh", unusable: unusableForSamba, initiator: hosttimers.OpenISCSI},
		{name: "qemu", title: "QEMU", manual: "HOSTS#qemu-and-qemu-img", unusable: unusableForQEMU, isHypervisor: true},
	}
}

// All returns the script of each kind of host.
func All(s Storage) (all []api.HostScript) {
	for _, k := range kinds() {
		all = append(all, k.script(s))
	}
	return all
}

func (k kind) script(s Storage) api.HostScript {
	out := api.HostScript{For: k.name, Title: k.title, Manual: k.manual, Lines: []string{}, Warnings: []string{}}
	if out.Unusable = k.unusable(s); out.Unusable == "" {
		out.Unusable = unwritableText(s)
	}
	if s.Plugin != "" && k.language != nil {
		out.Unusable = ownedByPlugin(s)
	}
	if out.Unusable != "" {
		return out
	}
	out.Warnings = append(out.Warnings, k.warnings(s)...)
	if k.language == nil {
		out.Usage, out.Lines = qemuAddress(s)
		return out
	}
	first := k.lun
	if s.Share != nil {
		first = k.share
	}
	out.File = "pmsapp-" + s.label() + k.language.extension
	out.Usage = fmt.Sprintf(`Save the script, and run "%s" %s.`, k.language.run+out.File, k.where)
	if s.LUN != nil && s.LUN.CHAPUser != "" {
		out.Usage += " It asks for the CHAP secret."
	}
	out.Lines = k.language.write(first, variables(s, k.initiator),
		fmt.Sprintf("Sets up %s for %s of pmsApp.", k.title, s.label()),
		"Run it "+k.where+". It is safe to run it again.")
	return out
}

// qemuAddress returns the address by which QEMU's own clients reach the storage, and says how to use it.
func qemuAddress(s Storage) (usage string, lines []string) {
	if s.Share != nil {
		return "Use this as the file name of a disk, with the name of the disk's file in place of FILE.",
			[]string{s.Share.Server.URL(s.Share.Path + "/FILE")}
	}
	usage = "Use this as the file name of a disk."
	if len(s.LUN.Initiators) > 0 {
		usage += " QEMU's initiator-name must be one that may log in."
	}
	if s.LUN.CHAPUser != "" {
		usage += " Give QEMU the CHAP name and secret with the disk's options user and password-secret."
	}
	return usage, []string{api.ISCSIURL(s.LUN.Portals[0].String(), s.LUN.Target, s.LUN.Number)}
}
