package harms

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/grants"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// wholeSetup has one owner of each kind that is no client.
func wholeSetup() *catalog.State {
	nas := ids.ID{1}

	return &catalog.State{
		Receivers: map[string]catalog.Receiver{
			"mail": {URL: "smtp://a.example", To: "anna@a.example, bob@a.example"},
		},
		Heartbeat:    catalog.Heartbeat{URL: "https://a.example/secret"},
		Repositories: map[ids.ID]catalog.Repository{nas: {Name: "nas"}, {2}: {Name: "usb"}},
		Schedules:    map[ids.ID]catalog.Schedule{{}: {Name: "nightly", BackupTo: nas}},
		Homes:        []catalog.HomeAddress{{Address: netip.MustParseAddr("192.0.2.2")}},
		Overrides: catalog.Overrides{
			Virtual: catalog.VirtualAddress{Portal: netip.MustParseAddrPort("192.0.2.1:3260")},
			UPS:     map[string]catalog.UPS{"node1": {Name: "ups@a.example"}},
			Backup:  &catalog.BackupCopies{Directory: "/copies", URL: "https://a.example/copies"},
		},
	}
}

func TestReturnOfARemovedPartOfTheSetupIsAHarm(t *testing.T) {
	type state = catalog.State

	for what, remove := range map[string]func(*state){
		"the receiver mail":          func(st *state) { st.Receivers = nil },
		"the heartbeat":              func(st *state) { st.Heartbeat.URL = "" },
		"a URL of the heartbeat":     func(st *state) { st.Heartbeat.URL = "https://b.example" },
		"the copying of the catalog": func(st *state) { st.Overrides.Backup = &catalog.BackupCopies{} },
		"the repository usb":         func(st *state) { delete(st.Repositories, ids.ID{2}) },
		"the schedule nightly":       func(st *state) { st.Schedules = nil },
		"the UPS of node1":           func(st *state) { st.Overrides.UPS["node1"] = catalog.UPS{} },
		"the address 192.0.2.1":      func(st *state) { st.Overrides.Virtual = catalog.VirtualAddress{} },
		"the address 192.0.2.2":      func(st *state) { st.Homes = nil },

		"a URL of the copying of the catalog": func(st *state) { st.Overrides.Backup.URL = "" },
		"the destination /copies of the copying of the catalog": func(st *state) {
			st.Overrides.Backup.Directory = "/other"
		},
		"a URL of the receiver mail": func(st *state) {
			st.Receivers["mail"] = catalog.Receiver{URL: "smtp://b.example", To: st.Receivers["mail"].To}
		},
		"the recipient bob@a.example of the receiver mail": func(st *state) {
			st.Receivers["mail"] = catalog.Receiver{URL: "smtp://a.example", To: "anna@a.example"}
		},
		"the destination nas of the schedule nightly": func(st *state) {
			st.Schedules[ids.ID{}] = catalog.Schedule{Name: "nightly"}
		},
		"the server ups@a.example of the UPS of node1": func(st *state) {
			st.Overrides.UPS["node1"] = catalog.UPS{Name: "ups@b.example"}
		},
	} {
		with, without := wholeSetup(), wholeSetup()
		remove(without)

		if got := append(OfFileStep(with, without), OfFileStep(without, with)...); len(got) > 0 {
			t.Errorf("expected no harm in removing %s, or in adding it for the first time, got %v", what, got)
		}

		without.Revocations, _ = grants.Compare(with, without).Revocations()

		want := []string{"the file brings back " + what + ", which was removed"}
		if got := textsOf(api.WidensAccess, without, with); !slices.Equal(got, want) {
			t.Errorf("expected %q, got %q", want, got)
		}
	}
}

func TestReturnOfTheConfiguredVirtualAddressIsAHarm(t *testing.T) {
	const configured, second, third = "192.0.2.1", "192.0.2.2", "192.0.2.3"

	at := func(address, former string) *catalog.State {
		var st catalog.State
		st.Overrides.Virtual.Portal = netip.MustParseAddrPort(address + ":3260")
		st.Overrides.Virtual.Former, _ = netip.ParseAddr(former) // It is empty after a finished change.

		return &st
	}

	if _, isAny := grants.Compare(&catalog.State{}, at(configured, "")).Revocations(); isAny {
		t.Error("expected that a first address, or one that stays the same, revokes nothing")
	}

	unfinished, finished := at(second, configured), at(second, "")
	record, _ := grants.Compare(&catalog.State{}, unfinished).Revocations()
	unfinished.Revocations, finished.Revocations = record, record

	want := []string{"the file brings back the address " + configured + ", which was removed"}
	for when, st := range map[string]*catalog.State{"before": unfinished, "after": finished} {
		if got := textsOf(api.WidensAccess, st, at(configured, second)); !slices.Equal(got, want) {
			t.Errorf("expected %q %s the end of the change, got %q", want, when, got)
		}
	}

	if got := OfFileStep(finished, at(third, second)); len(got) > 0 {
		t.Errorf("expected no harm in an address that the cluster never had, got %v", got)
	}
}
