package tune

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/nodes/timeouts/hosttimers"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/whatif"
	"github.com/pmsapp/pmsapp/target/scsi"
)

// Host is an initiator for which a forecast is made.
type Host struct {
	Name    string // of its host, or else its own; empty: it stands for hosts that are not known
	Profile Profile
	Tuned   hosttimers.Timers
	Paths   string // a value of catalog.Host.Paths
}

// model describes the host to package whatif. hold is the cluster's hold_timeout.
func (h Host) model(hold time.Duration) whatif.Host {
	m := whatif.Host{Reconnect: h.Profile.Reconnect, Timers: h.Profile.Timers}
	if h.Paths == catalog.PathsNodes || h.Paths == catalog.PathsRedirect {
		m.Silence = h.Profile.Initiator.Silence(h.Tuned, h.Paths == catalog.PathsNodes, hold)
	}

	return m
}

// Inventory has what is known of the hosts of a site.
type Inventory struct {
	State   *catalog.State
	File    config.Timeouts // those of the leader's configuration file
	Virtual bool            // there is a virtual address
	Paths   []whatif.Path   // how the hosts are connected now
	// Profile is the kind of the hosts whose iSCSI names do not show it. With IsForAll it is that of all hosts.
	Profile  Profile
	IsForAll bool
	// HasOnlySharesForPeople says that no guest is on a share.
	HasOnlySharesForPeople bool
}

// Site returns the site with the hosts that the catalog admits, or that are connected.
func (v Inventory) Site() Site {
	st := v.State
	site := Site{Timeouts: Of(v.File, st.Tunables), Volumes: len(st.Volumes)}

	isAdded := map[[2]string]bool{}
	add := func(initiator, paths string) {
		if key := [2]string{initiator, paths}; !isAdded[key] {
			isAdded[key] = true
			site.Hosts = append(site.Hosts, v.host(initiator, paths))
		}
	}

	addRule := func(rule catalog.LoginRule) {
		initiators := rule.Initiators
		if len(initiators) == 0 {
			initiators = append(Hosts(st.Tunables), "")
		}

		for _, initiator := range initiators {
			add(initiator, rule.Paths)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(st.Hosts)) {
		addRule(st.Hosts[name].Rule())
	}

	for _, volume := range st.VolumesByName() {
		for _, rule := range st.TargetRules(volume.ID) {
			addRule(rule)
		}
	}

	for _, p := range v.Paths {
		if p.Kind != whatif.PathSessions { // The setting tells of all others.
			continue
		}

		initiators := []string{p.Host}
		if host, isKnown := st.Hosts[p.Host]; isKnown {
			initiators = host.IQNs
		}

		addRule(catalog.LoginRule{Initiators: initiators, Paths: catalog.PathsNodes})
	}

	switch {
	case len(site.Hosts) == 0:
		site.HasNoGuests = v.HasOnlySharesForPeople && !v.IsForAll
		addRule(catalog.LoginRule{})
	case len(st.Shares) > 0 && !v.HasOnlySharesForPeople: // The clients of NFS have no iSCSI timers.
		clients := Host{Profile: v.Profile}
		if st.Tunables.Profile == "" && site.CommonProfile() != "" {
			clients.Profile = site.Hosts[0].Profile
		}

		site.Hosts = append(site.Hosts, clients)
	}

	return site
}

func (v Inventory) host(initiator, paths string) Host {
	h := Host{Name: cmp.Or(v.State.HostOf(initiator), initiator), Profile: v.profileOf(initiator),
		Tuned: Tuned(v.File, v.State, initiator), Paths: paths}

	if paths != catalog.PathsRedirect && (h.Profile.Paths || !v.Virtual) {
		h.Paths = catalog.PathsNodes
	}

	return h
}

func (v Inventory) profileOf(initiator string) Profile {
	switch {
	case v.IsForAll:
	case strings.HasPrefix(initiator, "iqn.1998-01.com.vmware"):
		return esxi()
	case strings.HasPrefix(initiator, scsi.WindowsPrefix):
		return hyperV()
	case strings.HasPrefix(initiator, qemuInitiator), strings.HasPrefix(initiator, "iqn.1993-08.org.debian"):
		if v.State.Tunables.Profile == "" {
			return proxmox()
		}
	}

	return v.Profile
}
