package hostscript

// This file says which storage a kind of host cannot use, and what deserves a warning.

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

func (k kind) warnings(s Storage) (out []string) {
	if s.Share != nil {
		out = slices.Clone(s.Share.Warnings)
		if k.isHypervisor && !s.Share.RootWrites {
			out = append(out, fmt.Sprintf("no client may write to the share as root, so the host cannot create disks "+
				"there: pmsapp share export %s --client ADDRESS --squash none", s.Name))
		}
		return out
	}
	if s.LUN.Block == 4096 && k.largeBlocks != "" {
		out = append(out, "the volume has blocks of 4096 bytes, and "+k.largeBlocks+": create one with --block 512")
	}
	if s.LUN.Redirect && len(s.LUN.Portals) > 1 {
		out = append(out, fmt.Sprintf("the host knows only the portal %s, and cannot log in while that node is off: "+
			"a virtual address or multipath avoids that", s.LUN.Portals[0]))
	}
	if k.initiator == 0 {
		return out
	}
	if len(s.OtherTimers) > 0 {
		out = append(out, fmt.Sprintf("other timeouts are tuned for %s: print a script for each with --host",
			humanize.Names(s.OtherTimers)))
	}
	_, notes := k.initiator.Timers(s.Tuned, s.LUN.needsMultipath())
	return append(out, notes...)
}

// unwritableText refuses names that a script cannot carry as a line of visible text.
func unwritableText(s Storage) string {
	isHidden := func(r rune) bool { return !unicode.IsPrint(r) || r == utf8.RuneError }
	if s.LUN != nil && strings.ContainsFunc(s.LUN.CHAPUser+s.LUN.MutualUser, isHidden) {
		return "the CHAP name contains a line break or an invisible character: choose another name"
	}
	return ""
}

// ownedByPlugin refuses a script that would log in at each boot, behind the back of Proxmox or Kubernetes.
func ownedByPlugin(s Storage) string {
	if s.Plugin == api.Kubernetes {
		return "the CSI driver connects this volume, so it needs no script: tuned timeouts apply when the claim is " +
			"next attached"
	}

	return "the Proxmox plugin connects this volume, so it needs no script: tuned timeouts apply at a container's " +
		"next start"
}

func needsPortmap(s Storage) string {
	if s.Share != nil && !s.Share.Server.Portmap {
		return "this kind of host finds the NFS server by its port mapper: set address.portmap in the configuration " +
			"of all storage nodes, and switch their own rpcbind off"
	}
	return ""
}

func unusableForXCPng(s Storage) string {
	switch {
	case s.Share != nil && s.Share.Server.Port != 2049:
		return "XCP-ng needs the NFS server at port 2049: change address.nfs in the configuration of the nodes"
	case s.Share != nil:
		return needsPortmap(s)
	case s.LUN.ReadOnly:
		return "XCP-ng cannot use a read-only LUN as an SR: export a clone instead"
	}
	return ""
}

func unusableForHyperV(s Storage) string {
	switch {
	case s.Share != nil:
		return "Hyper-V keeps no guests on NFS: give it a LUN"
	case s.LUN.LongSecret:
		return fmt.Sprintf("Windows takes CHAP secrets of 12 to %d bytes, and this one is longer: set a shorter one",
			MaxWindowsSecret)
	}
	return ""
}

func unusableForProxmox(s Storage) string {
	if s.LUN != nil && s.LUN.CHAPUser != "" {
		return "Proxmox' storage type iscsi has no settings for CHAP: run the script for Linux on each host, and add " +
			"LVM on that disk"
	}
	if s.LUN != nil && s.LUN.Redirect && len(s.LUN.Portals) > 1 {
		return "Proxmox logs in at every portal that it discovers, so with --paths redirect it would get the disk " +
			"several times: use a virtual address, or --paths nodes with multipath"
	}
	return needsPortmap(s)
}

// unusableForSamba demands a volume for one guest alone. XFS does not notice a second mount, and a reservation would
// lock a restarted guest out.
func unusableForSamba(s Storage) string {
	switch {
	case s.Share != nil:
		return "a share cannot store Windows' ACLs: give the file server a LUN"
	case s.LUN.ReadOnly || s.LUN.Snapshot:
		return "a file server has to write to its volume: export a clone instead, or let the guest write"
	case s.LUN.SoleInitiator == "":
		return "a second machine that mounts the volume would destroy its files, so it must admit exactly one " +
			"initiator, that of the guest: 'pmsapp lun list' shows who may use it"
	}

	return ""
}

func unusableForQEMU(s Storage) string {
	if s.LUN != nil && s.LUN.needsMultipath() {
		return "QEMU's own iSCSI client has only one path, and this LUN is for hosts with multipath: use the script " +
			"for libvirt, or the virtual address with --paths virtual"
	}
	return ""
}
