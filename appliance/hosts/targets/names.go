package targets

import (
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/remote"
)

// targetPrefix is the prefix of the iSCSI names of all targets for hosts.
const targetPrefix = "iqn.2026-11.app.pmsapp:"

// DefaultLUN is the LUN of an exported volume in its target.
const DefaultLUN = 1

// VirtualGroup is the target portal group tag, and the relative target port identifier, of the virtual address. It is
// the same on every node, so that reservations made through the address stay valid when the address moves. The numbers
// of nodes are lower.
const VirtualGroup = 0x8000

// maxTarget bounds the name of a target, in bytes (RFC 7143, 4.2.7.1).
const maxTarget = 223

// TargetName is the name of an exported volume's target. iSCSI names have no capitals and no underscores (RFC 3722). So
// the name is converted to lower case. If it has underscores, they are replaced by colons, and a hyphen is put in
// front; no volume's name begins with a hyphen. Other programs implement this rule themselves, from docs/REST.md, so it
// must never change.
func TargetName(volume string) string {
	name := strings.ToLower(volume)
	if strings.Contains(name, "_") {
		name = "-" + strings.ReplaceAll(name, "_", ":")
	}
	return targetPrefix + name
}

// SnapshotTarget returns the name of the target of an exported snapshot. Names of snapshots may contain capital
// letters and other characters that iSCSI names do not allow, so two snapshots can map to the same target name. If the
// function `taken` reports that the name is in use, a part of the snapshot's id is added.
func SnapshotTarget(volume, snapshot string, id ids.ID, taken func(string) bool) string {
	name := TargetName(volume) + ":snapshot:" + strings.ReplaceAll(strings.ToLower(snapshot), "_", "-")
	part := ":" + id.String()[:8]
	if strings.Contains(volume, "_") || len(name)+len(part) > maxTarget {
		return targetPrefix + "snapshot:" + id.String()
	}
	if taken(name) {
		name += part
	}
	return name
}

// SplitByTargetOwner resolves collisions of target names: it separates the exports that get a target from those that do
// not. Older releases allowed volume names that differ only in case, and these map to the same target name. The target
// goes to the volume whose name is all lower case or, if that does not decide, to the one with the lowest id. So every
// node chooses the same volume, for as long as both are exported. The other volume must never take its place, because
// hosts that log in again would write to the wrong volume.
func SplitByTargetOwner(all []Export) (have, without []Export) {
	names, owner := make([]string, len(all)), make(map[string]int, len(all)) // owner has indexes into all
	for i := range all {
		names[i] = all[i].target()
		if o, taken := owner[names[i]]; !taken || winsTargetName(all[i], all[o]) {
			owner[names[i]] = i
		}
	}
	have = slices.Grow(have, len(owner))
	for i := range all {
		if all[owner[names[i]]].Volume == all[i].Volume {
			have = append(have, all[i])
		} else {
			without = append(without, all[i])
		}
	}
	return have, without
}

// winsTargetName reports whether export a gets the target name when exports a and b map to the same name. A volume name
// in lower case wins, and otherwise the lower volume id.
func winsTargetName(a, b Export) bool {
	as, bs := a.Name == strings.ToLower(a.Name), b.Name == strings.ToLower(b.Name)
	return as && !bs || as == bs && slices.Compare(a.Volume[:], b.Volume[:]) < 0
}

// CommonName returns the name of the target that all hosts with mapped LUNs share. Which LUNs a host finds there
// depends on the host.
func CommonName(c ids.Cluster) string { return targetPrefix + "cluster:" + c.String() }

// IsNodeTarget reports whether a target is one by which nodes use each other's replicas.
func IsNodeTarget(name string) bool {
	_, err := remote.ParseTargetName(name)
	return err == nil
}
