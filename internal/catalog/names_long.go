package catalog

import (
	"strings"
)

// Limits of names, in characters.
const (
	maxOldName = 63 // the limit before longNamesSince; it still applies to nodes and hosts
	MaxName    = 128
)

// CheckVolumeName tells whether a volume or a share can have a name: 1 to 128 letters of ASCII, digits, and _ - . where
// the first one is a letter or a digit, and the last one is neither - nor . (a final dot would look like the end of a
// sentence).
func CheckVolumeName(name string) error {
	for i, c := range []byte(name) {
		letter := c >= '0' && c <= '9' || c >= 'A' && c <= 'Z' || c >= 'a' && c <= 'z'
		if !letter && (i == 0 || c != '_' && (c != '-' && c != '.' || i == len(name)-1)) {
			return invalid("%.130q cannot name a volume: a name has letters (A to Z), digits, and - _ . "+
				"of which none is the first, and only _ can be the last", name)
		}
	}
	if name == "" || len(name) > MaxName {
		return invalid("a name of %d characters: a volume's has 1 to %d", len(name), MaxName)
	}
	return nil
}

// VolumeNameMinVersion is the first catalog version that supports such a name of a volume.
func VolumeNameMinVersion(name string) int {
	if len(name) > maxOldName || strings.ContainsAny(name, "_.") {
		return longNamesSince
	}
	return firstVersion
}

// SnapshotNameMinVersion is the first catalog version that supports such a name of a snapshot.
func SnapshotNameMinVersion(name string) int {
	if len(name) > maxOldName {
		return longNamesSince
	}
	return SnapshotsSince
}

// nameMinVersion is the first catalog version that supports the name which a command gives to a volume or a snapshot.
func nameMinVersion(b Body) int {
	switch b := b.(type) {
	case CreateVolume:
		return VolumeNameMinVersion(b.Volume.Name)
	case AdoptVolume:
		return VolumeNameMinVersion(b.Volume.Name)
	case RenameVolume:
		return VolumeNameMinVersion(b.Name)
	case RestoreVolume:
		return VolumeNameMinVersion(b.Name)
	case PutUser:
		return UserNameMinVersion(b.User.Name)
	case TakeSnapshot:
		return SnapshotNameMinVersion(b.Name)
	case SetSnapshot:
		if b.Name != nil {
			return SnapshotNameMinVersion(*b.Name)
		}
	}
	return firstVersion
}
