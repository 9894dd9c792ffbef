package tune

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/nodes/timeouts/hosttimers"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

const (
	// claimNodeLabel is the label in which the CSI driver names the node that has a claim, as NAME/INITIATOR/ADDRESS.
	claimNodeLabel = "csi-node"
	// qemuInitiator is the name of QEMU's own client, which the Proxmox plugin adds to its exports. It has no timers.
	qemuInitiator = "iqn.2008-11.org.linux-kvm"
)

// PluginOf returns the system whose plugin logs an initiator in at a volume: api.Proxmox, api.Kubernetes, or "" if
// there is none. An empty name stands for each initiator of an export that names none.
func PluginOf(st *catalog.State, v catalog.Volume, initiator string) string {
	if initiator != "" && strings.Contains(v.Labels[claimNodeLabel], "/"+initiator+"/") {
		return api.Kubernetes
	}

	owner := api.OwnerOf(v.Name, v.Labels)
	group := owner.Scope + "hosts"

	if owner.System != api.Proxmox || !slices.Contains(st.Exports[v.ID].From.Groups, group) {
		return ""
	}

	isMember := slices.ContainsFunc(st.AddressGroups[group], func(m catalog.GroupMember) bool {
		return m.Initiator == initiator
	})
	if isMember || initiator == qemuInitiator || initiator == "" {
		return api.Proxmox
	}

	return ""
}

// PluginOfAll is PluginOf for the initiators that an export admits. It returns "" unless a plugin logs all of them in.
func PluginOfAll(st *catalog.State, v catalog.Volume, initiators []string) string {
	if len(initiators) == 0 {
		return PluginOf(st, v, "")
	}

	if slices.ContainsFunc(initiators, func(name string) bool { return PluginOf(st, v, name) == "" }) {
		return ""
	}

	return PluginOf(st, v, initiators[0])
}

// ForPlugins returns the tuned timers of the initiators that an export admits, as api.LUN has them.
func ForPlugins(file config.Timeouts, st *catalog.State, initiators []string) (all []api.InitiatorTimers) {
	if len(st.Tunables.Set) == 0 && file.Hosts == config.Default().Timeouts.Hosts {
		return nil
	}

	common := hosttimers.ForPlugin(Tuned(file, st, ""))

	for _, name := range slices.Sorted(maps.Keys(PerInitiator(file, st))) {
		if len(initiators) > 0 && !slices.Contains(initiators, name) {
			continue
		}

		if own := hosttimers.ForPlugin(Tuned(file, st, name)); own != common {
			all = append(all, showTimers(name, own))
		}
	}

	if common != (hosttimers.Timers{}) {
		all = append(all, showTimers("", common))
	}

	return all
}

func showTimers(initiator string, t hosttimers.Timers) api.InitiatorTimers {
	return api.InitiatorTimers{Initiator: initiator, LoginTimeout: int(t.Login / time.Second),
		NoopInterval: int(t.NoopInterval / time.Second), NoopTimeout: int(t.NoopTimeout / time.Second)}
}
