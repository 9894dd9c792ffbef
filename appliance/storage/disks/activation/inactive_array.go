package activation

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/storage/blockdev"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// stoppedArray is an array that is known only from the superblocks of its members.
type stoppedArray struct {
	array
	name string // such as "host:0"
	size int    // how many members it needs
}

// stoppedArrays returns the arrays whose members are all there, and unused. For each member, mdadm prints these lines:
//
//	MD_DEVICES=2
//	MD_NAME=host:0
//	MD_UUID=01234567:89abcdef:01234567:89abcdef
func (m Machine) stoppedArrays(ctx context.Context) (all []stoppedArray) {
	for _, device := range m.localDevicesWith("linux_raid_member") {
		out, _ := m.Run(ctx, "mdadm", "--examine", "--export", "/dev/"+device.Name())

		values := map[string]string{}
		for line := range strings.Lines(string(out)) {
			key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
			values[key] = value
		}

		size, err := strconv.Atoi(values["MD_DEVICES"])
		if err != nil || !uuidOfMdadm.MatchString(values["MD_UUID"]) || len(device.Holders()) > 0 {
			continue
		}

		i := slices.IndexFunc(all, func(a stoppedArray) bool { return a.uuid == values["MD_UUID"] })
		if i < 0 {
			found := stoppedArray{array{title: "its array", uuid: values["MD_UUID"], metadata: "1.x"},
				values["MD_NAME"], size}
			if found.name == "" { // Only the old format has no name.
				found.metadata = "0.90"
			}

			i, all = len(all), append(all, found)
		}
		all[i].members = append(all[i].members, device)
	}

	return slices.DeleteFunc(all, func(a stoppedArray) bool { return len(a.members) < a.size })
}

var uuidOfMdadm = regexp.MustCompile(`^[0-9a-f:]{35}$`)

// inactiveArray returns how to start the first stopped array for which isWanted is true.
func (m Machine) inactiveArray(ctx context.Context, isWanted func(stoppedArray) bool) []api.PoolFinding {
	all := m.stoppedArrays(ctx)

	i := slices.IndexFunc(all, isWanted)
	if i < 0 {
		return nil
	}

	var commands []string
	for _, member := range all[i].members {
		commands = append(commands, "mdadm --incremental "+humanize.Word(member.Path()))
	}

	return inactive(m.obstaclesOfArray(all[i].array), causeInactiveArray, all[i].title, strings.Join(commands, " && "))
}

// arrayInBackup matches a physical volume on an array, in LVM's backup of a volume group.
var arrayInBackup = regexp.MustCompile(`device = "/dev/md/?([^"]+?)(p\d+)?"`)

// inactiveArrayBelow finds the stopped array that hides a logical volume. Only LVM's backups say that the volume lay on
// one. The array must have been made on this machine, so that the advice never starts that of a guest.
func (m Machine) inactiveArrayBelow(ctx context.Context, volume blockdev.Identity) []api.PoolFinding {
	const idLength = 32 // The identity ends with the volume's id.

	host, _ := os.ReadFile(filepath.Join(m.Root, "proc/sys/kernel/hostname"))
	backups, _ := filepath.Glob(filepath.Join(m.Root, "etc/lvm/backup/*"))
	id := string(volume[max(len(volume)-idLength, 0):])

	var names []string
	for _, file := range backups {
		if text, _ := os.ReadFile(file); strings.Contains(withoutHyphens(string(text)), `id = "`+id+`"`) {
			for _, match := range arrayInBackup.FindAllStringSubmatch(string(text), -1) {
				names = append(names, strings.TrimSpace(string(host))+":"+match[1])
			}
		}
	}
	if names == nil {
		return nil
	}

	return m.inactiveArray(ctx, func(a stoppedArray) bool { return slices.Contains(names, a.name) })
}
