package luns

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/grants"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// UnprotectedVolumes lists the volumes that are open to any machine that can reach the cluster, or returns nil if there
// are none. An allowlist of initiator names does not count as protection, because any machine can claim any name. The
// status does not show the list as a warning: docs/adr/source-addresses.md says why.
func UnprotectedVolumes(st *catalog.State) *api.OpenVolumes {
	var open, remedies []string
	for v := range st.VisibleVolumes() {
		kind, remedy := protectCommand(st, v)
		if kind == "" || v.IsSuspended() {
			continue
		}
		open = append(open, v.Name)
		// One example of each kind of command is enough.
		if !slices.ContainsFunc(remedies, func(r string) bool { return strings.HasPrefix(r, kind) }) {
			remedies = append(remedies, kind+remedy)
		}
	}
	if len(open) == 0 {
		return nil
	}
	return &api.OpenVolumes{Volumes: open, Text: fmt.Sprintf("%s %s open to every machine that reaches the cluster. "+
		"To close %s, name the addresses of %s hosts: %s. The Proxmox plugin closes its disks when their guests "+
		"start.", humanize.Names(open), humanize.Plural(open, "is", "are"), humanize.Plural(open, "it", "them"),
		humanize.Plural(open, "its", "their"), strings.Join(remedies, "; "))}
}

// protectCommand finds an export that leaves a volume open to any machine. It returns the CLI command that restricts
// this export, and the command's arguments. Both are empty if there is no such export.
func protectCommand(st *catalog.State, v catalog.Volume) (command, arguments string) {
	const where = " --address ADDRESS"
	isOpen := func(rule catalog.LoginRule) bool {
		// The CSI driver's tickets are no secrets: a login sends the user in clear.
		return (rule.CHAP.User == "" || rule.CHAP.User == string(rule.CHAP.Secret)) &&
			st.Allowed(rule.From).IsOpen()
	}
	rules := grants.VolumeOf(st, v.ID).LoginRules(st)
	if i := slices.IndexFunc(rules, isOpen); i >= 0 && rules[i].Host != "" {
		return "pmsapp host set ", rules[i].Host + where
	} else if i >= 0 {
		return "pmsapp lun export ", v.Name + " --change" + where
	}
	for _, x := range st.Snapshots[v.ID] {
		if !slices.ContainsFunc(st.SnapshotRules(x), isOpen) {
			continue
		}
		host := ""
		if x.Export.Host != "" {
			host = " --host " + x.Export.Host
		}
		return "pmsapp snapshot export ", humanize.Arguments(host+where, v.Name, x.Name)
	}
	for _, r := range st.Shares[v.ID].Rules {
		if r.Clients.Bits() == 0 {
			return "pmsapp share export ",
				fmt.Sprintf("%s --client ADDRESS, then pmsapp share unexport %[1]s --client %s", v.Name, r.Clients)
		}
	}
	return "", ""
}
