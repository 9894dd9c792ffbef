package configwarning

import (
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/admin/hostscript"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/target/scsi"
)

// esxiPrefix is the prefix of the default iSCSI names of ESXi hosts. Those of XCP-ng have none that is their own.
const esxiPrefix = "iqn.1998-01.com.vmware:"

// hostWarnings finds what a host cannot use, as far as its initiator's name tells its kind.
func hostWarnings(st *catalog.State) (out []api.ConfigWarning) {
	const longSecret = "%s has a CHAP secret of more than %d bytes, which Windows does not take: %s"
	for _, h := range st.Hosts {
		if isTooLong(h.IQNs, h.CHAPSecret) || isTooLong(h.IQNs, h.MutualSecret) {
			out = append(out, newWarning(api.LongCHAPSecret, h.Name, longSecret, "host "+h.Name,
				hostscript.MaxWindowsSecret, "remove the host, and add it with a shorter one"))
		}
	}
	for id, e := range st.Exports {
		v := st.Volumes[id]
		if isTooLong(e.Initiators, e.CHAPSecret) {
			out = append(out, newWarning(api.LongCHAPSecret, v.Name, longSecret, "the export of "+v.Name,
				hostscript.MaxWindowsSecret, "repeat pmsapp lun export with --change and a shorter one"))
		}
		out = append(out, blockWarnings(v, catalog.InitiatorsOf(st.ExportRules(e)))...)
	}
	for id, maps := range st.Maps {
		for _, m := range maps {
			out = append(out, blockWarnings(st.Volumes[id], st.Hosts[m.Host].IQNs)...)
		}
	}
	return out
}

func isTooLong(initiators []string, secret []byte) bool {
	return len(secret) > hostscript.MaxWindowsSecret && anyBegins(initiators, scsi.WindowsPrefix)
}

func blockWarnings(v catalog.Volume, initiators []string) []api.ConfigWarning {
	if v.Logical != 4096 || !anyBegins(initiators, esxiPrefix) {
		return nil
	}
	return []api.ConfigWarning{newWarning(api.LargeBlocks, v.Name, "%s has blocks of 4096 bytes, and ESXi takes such "+
		"disks only if they are local: create a volume with --block 512 for it", v.Name)}
}

func anyBegins(names []string, prefix string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, prefix) })
}
