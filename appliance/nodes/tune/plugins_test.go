package tune

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// withPlugins adds a guest's disk that an admin has also given to a host of his own, a claim, and a volume that only
// has the name of a guest's disk.
func withPlugins(st *catalog.State) (disk, claim, lookalike catalog.Volume) {
	disk = catalog.Volume{ID: ids.NewVolume(), Name: "pms-vm-200-disk-0"}
	claim = catalog.Volume{ID: ids.NewVolume(), Name: "k8s-pvc-1",
		Labels: map[string]string{claimNodeLabel: "worker/iqn.worker/192.0.2.7"}}
	lookalike = catalog.Volume{ID: ids.NewVolume(), Name: "my-vm-100-disk-0"}

	st.Volumes = map[ids.Volume]catalog.Volume{disk.ID: disk, claim.ID: claim, lookalike.ID: lookalike}
	st.AddressGroups = map[string][]catalog.GroupMember{"pms-hosts": {{Name: "pve1", Initiator: "iqn.pve1"}}}
	st.Exports = map[ids.Volume]catalog.Export{
		disk.ID: {Initiators: []string{"iqn.pve1", qemuInitiator, "iqn.rescue"},
			From: catalog.SourceAddresses{Groups: []string{"pms-hosts"}}},
		claim.ID:     {Initiators: []string{"iqn.worker"}},
		lookalike.ID: {Initiators: []string{"iqn.kvm"}},
	}

	return disk, claim, lookalike
}

func TestOnlyInitiatorsThatAPluginHasRecordedAreItsOwn(t *testing.T) {
	st := after()
	disk, claim, lookalike := withPlugins(st)

	for _, c := range []struct {
		volume     catalog.Volume
		initiators []string
		want       string
	}{
		{disk, []string{"iqn.pve1", qemuInitiator}, api.Proxmox},
		{disk, []string{"iqn.pve1", "iqn.rescue"}, ""},
		{claim, []string{"iqn.worker"}, api.Kubernetes},
		{claim, []string{"iqn.rescue"}, ""},
		{claim, nil, ""},
		{lookalike, []string{"iqn.pve1"}, ""},
	} {
		if got := PluginOfAll(st, c.volume, c.initiators); got != c.want {
			t.Errorf("%s for %q: expected the plugin %q, got %q", c.volume.Name, c.initiators, c.want, got)
		}
	}
}

func TestHostsOfPluginsNeedNoScript(t *testing.T) {
	for key, want := range map[string][]string{
		"hosts.noop_timeout":     {"iqn.pve1", "iqn.worker"},
		"hosts.recovery_timeout": nil,
	} {
		st := after(setting(set("", key, 20*s)))
		withPlugins(st)
		file := config.Default().Timeouts

		if got := OutdatedScripts(file, st, catalog.Tunables{}); !slices.Equal(got, []string{"iqn.kvm", "iqn.rescue"}) {
			t.Errorf("%s: expected only the admin's own hosts to need a script, got %q", key, got)
		}
		if got := OutdatedPlugins(file, st, catalog.Tunables{}); !slices.Equal(got, want) {
			t.Errorf("%s: expected the plugins' hosts %q, got %q", key, want, got)
		}
	}
}

func TestPluginsLearnTheTunedTimersOfTheirInitiators(t *testing.T) {
	login := set("", "hosts.login_timeout", 7*s)
	common := api.InitiatorTimers{LoginTimeout: 7}

	for name, c := range map[string]struct {
		change catalog.SetTunables
		want   []api.InitiatorTimers
	}{
		"a profile":            {profileFor("", "proxmox"), nil},
		"the recovery timeout": {setting(set("", "hosts.recovery_timeout", 7*s)), nil},
		"for all":              {setting(login), []api.InitiatorTimers{common}},
		"for a stranger":       {setting(set("iqn.other", "hosts.noop_timeout", 9*s)), nil},
		"for a host": {setting(login, set("h", "hosts.noop_timeout", 9*s)),
			[]api.InitiatorTimers{{Initiator: "iqn.a", LoginTimeout: 7, NoopTimeout: 9}, common}},
	} {
		got := ForPlugins(config.Default().Timeouts, after(c.change), []string{"iqn.a", "iqn.c"})
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s: expected other timers (-want +got):\n%s", name, diff)
		}
	}
}
