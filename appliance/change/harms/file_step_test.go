package harms

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/grants"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// owners has one owner of each kind. A test changes its fields, and then makes a state of it.
type owners struct {
	anna, bob catalog.User // without a role, the user does not exist
	host      catalog.Host
	members   []catalog.GroupMember
	export    *catalog.Export
	maps      []catalog.Mapping
	rules     []catalog.ShareRule
}

func networks(text string) []netip.Prefix { return []netip.Prefix{netip.MustParsePrefix(text)} }

func stateAfter(change func(*owners)) *catalog.State {
	s := owners{
		anna: catalog.User{Name: "anna", Role: "admin"},
		bob:  catalog.User{Name: "bob", Role: "operator"},
		host: catalog.Host{Name: "esx1", IQNs: []string{"iqn.a", "iqn.b"}, CHAPSecret: []byte("first"),
			From: catalog.SourceAddresses{Networks: networks("192.0.2.0/25")}},
		members: []catalog.GroupMember{{Name: "pc1", Networks: networks("192.0.2.200/32")}},
		export:  &catalog.Export{Hosts: []catalog.ExportHost{{Name: "esx1"}, {Name: "esx2"}}},
		maps:    []catalog.Mapping{{Host: "esx1"}},
		rules:   []catalog.ShareRule{{Clients: netip.MustParsePrefix("192.0.2.0/24")}},
	}
	change(&s)

	own, mapped, docs := ids.Volume{1}, ids.Volume{2}, ids.Volume{3}
	st := &catalog.State{
		Volumes: map[ids.Volume]catalog.Volume{
			own: {Name: "own"}, mapped: {Name: "mapped"}, docs: {Name: "docs"},
		},
		Users:         map[string]catalog.User{},
		Hosts:         map[string]catalog.Host{s.host.Name: s.host},
		AddressGroups: map[string][]catalog.GroupMember{"lab": s.members},
		Maps:          map[ids.Volume][]catalog.Mapping{mapped: s.maps},
		Shares:        map[ids.Volume]catalog.ShareExport{docs: {Rules: s.rules}},
	}

	for _, u := range []catalog.User{s.anna, s.bob} {
		if u.Role != "" {
			st.Users[u.Name] = u
		}
	}

	if s.export != nil {
		st.Exports = map[ids.Volume]catalog.Export{own: *s.export}
	}

	return st
}

func unchanged(*owners) {}

// textsOf returns the texts of the harms of one kind that a change has as a step of a file.
func textsOf(kind api.HarmKind, before, after *catalog.State) (texts []string) {
	for _, h := range OfFileStep(before, after) {
		if h.Kind == kind {
			texts = append(texts, h.Text)
		}
	}

	return texts
}

func TestRemovedAccessIsAHarmAndSoIsItsReturn(t *testing.T) {
	for what, remove := range map[string]func(*owners){
		"the user bob":                            func(s *owners) { s.bob.Role = "" },
		"the role operator of the user bob":       func(s *owners) { s.bob.Role = "read-only" },
		"the role admin of the user anna":         func(s *owners) { s.anna.Role = "operator" },
		"the host esx1":                           func(s *owners) { s.host.Name = "other" },
		"the initiator iqn.b of the host esx1":    func(s *owners) { s.host.IQNs = s.host.IQNs[:1] },
		"the member pc1 of the address group lab": func(s *owners) { s.members = nil },
		"the export of own":                       func(s *owners) { s.export = nil },
		"the host esx2 of the export of own":      func(s *owners) { s.export.Hosts = s.export.Hosts[:1] },
		"the map of mapped to esx1":               func(s *owners) { s.maps = nil },
		"the rule of docs for 192.0.2.0/24":       func(s *owners) { s.rules = nil },

		"the address 192.0.2.0/25 of the host esx1": func(s *owners) {
			s.host.From.Networks = networks("192.0.2.7/32")
		},
	} {
		with, without := stateAfter(unchanged), stateAfter(remove)

		want := []string{"the file takes " + what + " away"}
		if got := textsOf(api.CutsHost, with, without); !slices.Equal(got, want) {
			t.Errorf("expected %q, got %q", want, got)
		}

		if got := textsOf(api.WidensAccess, without, with); len(got) > 0 {
			t.Errorf("expected no harm in giving %s for the first time, got %q", what, got)
		}

		without.Revocations, _ = grants.Compare(with, without).Revocations()

		want = []string{"the file brings back " + what + ", which was removed"}
		if got := textsOf(api.WidensAccess, without, with); !slices.Equal(got, want) {
			t.Errorf("expected %q, got %q", want, got)
		}
	}
}

func TestLossOfWriteAccessIsAHarm(t *testing.T) {
	for whose, restrict := range map[string]func(*owners){
		"the export of own":                 func(s *owners) { s.export.ReadOnly = true },
		"esx2 to own":                       func(s *owners) { s.export.Hosts[1].ReadOnly = true },
		"the map of mapped to esx1":         func(s *owners) { s.maps[0].ReadOnly = true },
		"the rule of docs for 192.0.2.0/24": func(s *owners) { s.rules[0].ReadOnly = true },
	} {
		writable, readOnly := stateAfter(unchanged), stateAfter(restrict)

		want := []string{"the file takes the write access of " + whose + " away"}
		if got := textsOf(api.CutsHost, writable, readOnly); !slices.Equal(got, want) {
			t.Errorf("expected %q, got %q", want, got)
		}

		if got := OfFileStep(readOnly, readOnly); len(got) > 0 {
			t.Errorf("expected no harm while %s stays read-only, got %v", whose, got)
		}
	}
}

func TestWiderAccessRevokesNothing(t *testing.T) {
	for name, widen := range map[string]func(*owners){
		"no change":        unchanged,
		"a higher role":    func(s *owners) { s.bob.Role = "admin" },
		"a larger network": func(s *owners) { s.host.From.Networks = networks("192.0.2.0/24") },
		"any address":      func(s *owners) { s.host.From.Networks = nil },
		"any host":         func(s *owners) { s.export.Hosts = nil },
	} {
		before, after := stateAfter(unchanged), stateAfter(widen)

		_, isRevoked := grants.Compare(before, after).Revocations()
		if harms := OfFileStep(before, after); isRevoked || len(harms) > 0 {
			t.Errorf("%s: expected no revocation and no harm, got %t and %v", name, isRevoked, harms)
		}
	}
}

func TestNewSecretIsHarmlessButTheReturnOfTheFormerIsNot(t *testing.T) {
	former, rotated := stateAfter(unchanged), stateAfter(func(s *owners) { s.host.CHAPSecret = []byte("second") })
	if harms := OfFileStep(former, rotated); len(harms) > 0 {
		t.Errorf("expected no harm in a new secret, got %v", harms)
	}

	rotated.Revocations, _ = grants.Compare(former, rotated).Revocations()

	got := textsOf(api.WidensAccess, rotated, former)
	if len(got) != 1 || !strings.Contains(got[0], "a CHAP secret of the host esx1") {
		t.Errorf("expected one harm for the former secret, got %q", got)
	}
}

func TestOnlyTheLastAdminMustStay(t *testing.T) {
	one, none := stateAfter(unchanged), stateAfter(func(s *owners) { s.anna.Role = "operator" })
	two := stateAfter(func(s *owners) { s.bob.Role = "admin" })

	if RefuseLossOfLastAdmin(one, none) == nil {
		t.Error("expected a refusal for the last admin")
	}

	if RefuseLossOfLastAdmin(two, one) != nil || RefuseLossOfLastAdmin(none, none) != nil {
		t.Error("expected no refusal while an admin stays, or if there was none")
	}
}
