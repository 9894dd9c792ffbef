package activation

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/storage/blockdev"
	"github.com/pmsapp/pmsapp/internal/mounttable"
)

// This file finds the devices and mounts that no boot makes by itself, and the admin's own units that do.

const (
	unitDir  = "/etc/systemd/system"
	crypttab = "/etc/crypttab"
	// crypttabReader is in a package that Debian 13 only recommends.
	crypttabReader = "/usr/lib/systemd/system-generators/systemd-cryptsetup-generator"
)

func (m Machine) devicesMadeByHand(devices []blockdev.Device) []api.PoolFinding {
	var all []obstacle
	needsUnit := func(cause, what, program string) {
		if !m.isRunByAdmin(program) {
			all = append(all, obstacle{cause: cause, summary: "nothing is found that sets up " + what,
				todo: "run " + program + " from a service in " + unitDir})
		}
	}

	for _, d := range devices {
		switch name := d.MapperName(); {
		case d.IsRAMDisk():
			all = append(all, obstacle{cause: causeRAMDisk, summary: d.Name() + " keeps its data in memory",
				todo: "use a disk instead"})
		case d.BackingFile() != "" && !m.fstabHasSource(d.BackingFile()):
			needsUnit(causeLoop, "the loop device of "+d.BackingFile(), "losetup")
		case d.ArrayMetadata() == "none":
			needsUnit(causeArrayBuilt, "the array "+d.Name()+", which has no superblock", "mdadm")
		case name != "" && d.MapperUUID() == "":
			needsUnit(causeMapping, "the mapping "+name, "dmsetup")
		case d.CryptName() == "" || strings.HasPrefix(name, "pmsapp") || m.isRunByAdmin("cryptsetup"):
			// The node opens its own mappings.
		case !m.hasCrypttabReader():
			all = append(all, obstacle{cause: causeCrypttab, summary: "nothing reads " + crypttab + " to open " + name,
				todo: "install the package systemd-cryptsetup, and give the mapping a line there, without noauto"})
		case !m.isInCrypttab(name):
			all = append(all, obstacle{cause: causeCrypttab, summary: crypttab + " does not open " + name,
				todo: "give it a line there, without noauto"})
		}
	}

	return findingsOf(all)
}

func (m Machine) fstabHasSource(file string) bool {
	return slices.ContainsFunc(blockdev.ReadFstab(m.Root), func(entry mounttable.Mount) bool {
		return entry.Source == file
	})
}

// hasCrypttabReader also looks below /lib, where systems without a merged /usr have systemd.
func (m Machine) hasCrypttabReader() bool {
	return slices.ContainsFunc([]string{crypttabReader, strings.TrimPrefix(crypttabReader, "/usr")},
		func(file string) bool {
			_, err := os.Stat(filepath.Join(m.Root, file))
			return !os.IsNotExist(err)
		})
}

// isInCrypttab reports whether crypttab has the boot open a mapping of dm-crypt.
func (m Machine) isInCrypttab(name string) bool {
	if _, err := os.ReadFile(filepath.Join(m.Root, crypttab)); os.IsPermission(err) {
		return true
	}

	return slices.ContainsFunc(m.linesOf(crypttab), func(words []string) bool {
		return words[0] == name && !slices.Contains(strings.Split(words[len(words)-1], ","), "noauto")
	})
}

// mountsMadeByHand judges each file system by all its mount points, because the sandbox of a service adds some.
func (m Machine) mountsMadeByHand(path string) []api.PoolFinding {
	var all []obstacle
	table := blockdev.Mounts(m.Root)
	if table.Of("/").Type == "overlay" { // This is a container that an admin has built, and its host mounts for it.
		return nil
	}

	for _, mount := range blockdev.MountsBelow(m.Root, path) {
		comesBack := func(other mounttable.Mount) bool {
			return other.Source == mount.Source && m.isMountedAtBoot(other)
		}
		isNodesOwn := strings.HasPrefix(mount.Source, "/dev/mapper/pmsapp_state")

		if strings.HasPrefix(mount.Source, "/dev/") && !isNodesOwn && !slices.ContainsFunc(table, comesBack) {
			all = append(all, obstacle{cause: causeFstab, summary: blockdev.Fstab + " does not mount " + mount.Point,
				todo: "give it a line there, with nofail and without noauto"})
		}
	}

	return findingsOf(all)
}

func (m Machine) isMountedAtBoot(mount mounttable.Mount) bool {
	for _, entry := range blockdev.ReadFstab(m.Root) {
		point, _ := filepath.EvalSymlinks(filepath.Join(m.Root, entry.Point))
		if entry.Point == mount.Point || point == filepath.Join(m.Root, mount.Point) {
			return !slices.Contains(entry.Options, "noauto") || slices.Contains(entry.Options, "x-systemd.automount")
		}
	}

	// systemd mounts some partitions by their type, and writes their units to the second directory.
	units := m.linesOf(unitDir+"/*.mount", "/run/systemd/generator.late/*.mount")

	return mount.Point == "/" || m.isRunByAdmin("mount", mount.Point) ||
		slices.ContainsFunc(units, func(words []string) bool {
			return len(words) > 1 && words[0] == "Where" && filepath.Clean(strings.Join(words[1:], " ")) == mount.Point
		})
}

// isActivatedByAdmin reports whether a unit of the admin activates a volume group, by its name or with all others.
func (m Machine) isActivatedByAdmin(group string) bool {
	return slices.ContainsFunc(m.argumentsInUnits("vgchange", "lvchange"), func(args []string) bool {
		has := func(words ...string) bool { return hasAny(args, words) }
		if !has("-ay", "-aey", "-aly") && !(has("-a", "--activate") && has("y")) {
			return false
		}

		names := slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return arg[0] == '-' || arg == "y" })

		return len(names) == 0 || slices.ContainsFunc(names, func(name string) bool {
			return slices.Contains(strings.Split(name, "/"), group)
		})
	})
}

// isRunByAdmin reports whether a unit of the admin runs a program, with one of some arguments if any are given.
func (m Machine) isRunByAdmin(program string, oneOf ...string) bool {
	return slices.ContainsFunc(m.argumentsInUnits(program), func(args []string) bool {
		return len(oneOf) == 0 || hasAny(args, oneOf)
	})
}

func hasAny(words, wanted []string) bool {
	return slices.ContainsFunc(words, func(word string) bool { return slices.Contains(wanted, word) })
}

// argumentsInUnits returns the arguments of each call of some programs in the admin's services and in rc.local.
func (m Machine) argumentsInUnits(programs ...string) (calls [][]string) {
	isProgram := func(word string) bool {
		return slices.Contains(programs, strings.TrimLeft(filepath.Base(word), "-+"))
	}

	for _, words := range m.linesOf(unitDir+"/*.service", unitDir+"/*.service.d/*.conf", "/etc/rc.local") {
		if i := slices.IndexFunc(words, isProgram); i >= 0 && words[0] != "Description" {
			calls = append(calls, words[i+1:])
		}
	}

	return calls
}

// linesOf returns the words of each line in the files that match some patterns, except comments.
func (m Machine) linesOf(patterns ...string) (lines [][]string) {
	isSeparator := func(r rune) bool { return strings.ContainsRune(" \t\r\n='\";", r) }

	for _, pattern := range patterns {
		files, _ := filepath.Glob(filepath.Join(m.Root, pattern))

		for _, file := range files {
			if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() { // A masked unit is /dev/null.
				continue
			}

			text, _ := os.ReadFile(file)
			for line := range strings.Lines(string(text)) {
				if words := strings.FieldsFunc(line, isSeparator); len(words) > 0 && words[0][0] != '#' {
					lines = append(lines, words)
				}
			}
		}
	}

	return lines
}
