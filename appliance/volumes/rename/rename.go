// Package rename tells what a new name changes for a volume.
//
// Most of the catalog refers to volumes and nodes by their ids, and so survives a rename. Schedules, plugins and alarms
// choose volumes by their names. They deliberately do not follow a renamed volume: an admin who renames vm1 to vm1-old,
// and then creates another vm1, wants the new volume to get the scheduled snapshots and to belong to the guest. So a
// rename reports these side effects.
//
// Hosts cannot be renamed. TestEveryText lists each string field of the catalog, and what a rename means for it.
package rename

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// Effects returns what changes if the volume v, which may be in the trash, is renamed. The parameter to is the new
// name.
func Effects(st *catalog.State, v catalog.Volume, to string) []api.RenameEffect {
	if v.Name == to {
		return nil
	}
	return slices.Concat(scheduleEffects(st, v.Name, to), standbyEffects(st, v, to), pluginEffects(st, v.Name, to),
		hostEffects(st, v, to), ownerEffects(v), alarmEffects(st, v.Name, to))
}

// WithoutTokens removes the names of tokens and users from effects, for a caller who may not list them.
func WithoutTokens(effects []api.RenameEffect) (out []api.RenameEffect) {
	texts := map[string]string{
		api.LeavesPrefix: "A plugin will lose the volume, because the new name does not begin with its prefix.",
		api.EntersPrefix: "A plugin may use and delete the volume, because the new name begins with its prefix.",
		api.LosesHost:    "A plugin will lose a host that has the volume as a LUN. An admin can give it the host.",
	}
	for _, e := range effects {
		if text, ok := texts[e.Kind]; ok {
			e.Name, e.Text = "", text
		}
		if !slices.Contains(out, e) {
			out = append(out, e)
		}
	}
	return out
}

func newEffect(kind, name, format string, a ...any) api.RenameEffect {
	return api.RenameEffect{Kind: kind, Name: name, Text: fmt.Sprintf(format, a...)}
}

func scheduleEffects(st *catalog.State, from, to string) (out []api.RenameEffect) {
	for _, x := range st.SchedulesByName() {
		switch had, has := schedule.Matches(x.Volumes, from), schedule.Matches(x.Volumes, to); {
		case had && !has:
			patterns := append(slices.DeleteFunc(slices.Clone(x.Volumes), func(p string) bool { return p == from }), to)
			out = append(out, newEffect(api.LeavesSchedule, x.Name,
				"Schedule %s will make no snapshots of %s. To keep "+
					"the volume in the schedule, run: pmsapp schedule set %s", x.Name, to,
				humanize.Arguments("--volumes '"+strings.Join(patterns, ",")+"'", x.Name)))
		case has && !had:
			out = append(out, newEffect(api.EntersSchedule, x.Name, "Schedule %s will make snapshots of %s, too.",
				x.Name, to))
		}
	}
	return out
}

// standbyEffects tells whether the volume leaves or enters the patterns by which a standby site was invited.
func standbyEffects(st *catalog.State, v catalog.Volume, to string) []api.RenameEffect {
	invitation, renamed := st.Pairing.Invitation, v
	if invitation == nil {
		return nil
	}
	renamed.Name = to
	switch had, has := invitation.Covers(v), invitation.Covers(renamed); {
	case had && !has:
		return []api.RenameEffect{newEffect(api.LeavesStandby, "", "The standby site will get no more changes of %s, "+
			"because it copies only %s.", to, strings.Join(invitation.Volumes, ", "))}
	case has && !had:
		return []api.RenameEffect{newEffect(api.EntersStandby, "", "The standby site will copy %s, too.", to)}
	}
	return nil
}

// pluginEffects returns the tokens and users that are confined to a name prefix, and gain or lose access to the volume
// by the rename.
func pluginEffects(st *catalog.State, from, to string) (out []api.RenameEffect) {
	check := func(what, name, prefix string) {
		switch had, has := strings.HasPrefix(from, prefix), strings.HasPrefix(to, prefix); {
		case had && !has:
			out = append(out, newEffect(api.LeavesPrefix, name, "%s %s cannot use %s, because the name does not begin "+
				"with %s.", what, name, to, prefix))
		case has && !had:
			out = append(out, newEffect(api.EntersPrefix, name, "%s %s may use and delete %s, because the name begins "+
				"with %s.", what, name, to, prefix))
		}
	}
	for _, a := range st.APITokens {
		if a.User == "" {
			check("Token", a.Name, a.Prefix)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(st.Users)) {
		check("User", name, st.Users[name].Prefix)
	}
	return out
}

// hostEffects returns the plugin tokens that lose the right to map volumes to a host. That happens if the renamed
// volume is mapped or exported to that host, and no longer matches the token's prefix.
func hostEffects(st *catalog.State, v catalog.Volume, to string) (out []api.RenameEffect) {
	hosts := st.Exports[v.ID].HostNames()
	for _, m := range st.Maps[v.ID] {
		hosts = append(hosts, m.Host)
	}
	if len(hosts) == 0 {
		return nil
	}
	after := *st
	after.Volumes, v.Name = maps.Clone(st.Volumes), to
	after.Volumes[v.ID] = v
	for _, a := range st.APITokens {
		for _, host := range hosts {
			if a.User == "" && a.Prefix != "" && st.MayManageHost(a, host) && !after.MayManageHost(a, host) {
				out = append(out, newEffect(api.LosesHost, a.Name, "Token %s cannot map volumes to host %s, where %s "+
					"is a LUN of somebody else. To allow it, run: pmsapp token set %s --add-host %s", a.Name, host,
					to, a.Name, host))
			}
		}
	}
	return out
}

// proxmoxDisk matches the names that the Proxmox plugin gives to disks, with or without a prefix.
var proxmoxDisk = regexp.MustCompile(`(?:vm|base)-(\d+)-(?:disk-\d+|cloudinit|fleece-\d+|state-.+)$`)

// claimLabel is the label that the CSI driver gives to its volumes.
const claimLabel = "csi-name"

// ownerEffects returns a warning if Proxmox or Kubernetes appears to have created the volume. These programs store the
// volume's name, and would not find it after a rename.
func ownerEffects(v catalog.Volume) (out []api.RenameEffect) {
	if guest := proxmoxDisk.FindStringSubmatch(v.Name); guest != nil {
		out = append(out, newEffect(api.LostByProxmox, guest[1],
			"If Proxmox has %s as a disk of guest %s, it does not "+
				"find the disk under another name, and the guest does not start.", v.Name, guest[1]))
	}
	if name := v.Labels[claimLabel]; name != "" {
		out = append(out, newEffect(api.LostByKubernetes, name,
			"Kubernetes has %s as its volume %s, and does not find "+
				"it under another name.", v.Name, name))
	}
	return out
}

func alarmEffects(st *catalog.State, from, to string) (out []api.RenameEffect) {
	for _, key := range slices.Sorted(maps.Keys(st.Alarms)) {
		a := st.Alarms[key]
		if of := warning.OfAlarm(a).Subject; of.Type == warning.OfVolume && of.Name == from {
			out = append(out, newEffect(api.RestartsAlarm, a.Kind, "Receivers are notified that the alarm %s of %s is "+
				"resolved, and then that it has begun for %s.", a.Kind, from, to))
		}
	}
	return out
}
