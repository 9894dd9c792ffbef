package luns

import (
	"fmt"
	"strings"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// reuseWarning returns a warning if a mapping reuses a LUN number that another volume had on the same host. The warning
// says how to remove the old disk device on that host. It returns "" for other numbers.
func reuseWarning(st *catalog.State, v catalog.Volume, m catalog.Mapping) string {
	if !st.LUNsOf(m.Host, v.ID).WasOtherVolume(m.LUN) {
		return ""
	}
	return fmt.Sprintf("%[1]s may still have another volume's disk as LUN %[2]d, and whatever uses that disk now "+
		"reads and writes %[3]s. Stop using the old disk on %[1]s, remove it, and rescan. On Linux: echo 1 > "+
		"/sys/block/sdX/device/delete for each of its paths, then iscsiadm -m session --rescan. "+
		"/usr/share/doc/pmsapp/HOSTS.md has the steps for other hosts.", m.Host, m.LUN, v.Name)
}

// numberHint warns of a LUN number that some hosts do not scan, and of one that differs from the volume's number at
// another host.
func numberHint(st *catalog.State, v catalog.Volume, m catalog.Mapping) string {
	var all []string
	if m.LUN > catalog.MaxCommonLUN {
		all = append(all, fmt.Sprintf("Some hosts do not look for LUNs above %d. If %s does not find the disk, unmap "+
			"it, and map it with a lower --lun.", catalog.MaxCommonLUN, m.Host))
	}
	for _, o := range st.Maps[v.ID] {
		if o.LUN != m.LUN {
			all = append(all, fmt.Sprintf("%s has it as LUN %d. ESXi needs the same number on all hosts: unmap it "+
				"there, and map it with the same --lun.", o.Host, o.LUN))
			break
		}
	}
	return strings.Join(all, " ")
}
