package grants

import (
	"fmt"
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func networks(texts ...string) (all []netip.Prefix) {
	for _, text := range texts {
		all = append(all, netip.MustParsePrefix(text))
	}

	return all
}

// stateWithEachGrant has each kind of owner, with each kind of right that it can have.
func stateWithEachGrant() *catalog.State {
	from := catalog.SourceAddresses{Networks: networks("2001:db8::/64"), Groups: []string{"lab"}}
	own, mapped, docs, nas := ids.Volume{1}, ids.Volume{2}, ids.Volume{3}, ids.ID{1}

	return &catalog.State{
		Users: map[string]catalog.User{
			"anna": {Role: "admin"}, "bob": {Role: "operator"}, "pve": {Role: "plugin", Prefix: "pve-"},
		},
		Hosts: map[string]catalog.Host{
			"esx1": {Name: "esx1", IQNs: []string{"iqn.a", "iqn.b"}, CHAPSecret: []byte("first"), From: from},
		},
		AddressGroups: map[string][]catalog.GroupMember{"lab": {{Name: "pc1", Networks: networks("192.0.2.200/32")}}},

		Volumes: map[ids.Volume]catalog.Volume{own: {Name: "own"}, mapped: {Name: "mapped"}, docs: {Name: "docs"}},
		Exports: map[ids.Volume]catalog.Export{own: {Hosts: []catalog.ExportHost{{Name: "ESX2"}},
			Initiators: []string{"iqn.c"}, From: from, CHAPUser: "own", CHAPSecret: []byte("second")}},
		Maps: map[ids.Volume][]catalog.Mapping{mapped: {{Host: "esx1"}}},
		Shares: map[ids.Volume]catalog.ShareExport{
			docs: {Rules: []catalog.ShareRule{{Clients: netip.MustParsePrefix("192.0.2.0/24")}}},
		},

		Receivers: map[string]catalog.Receiver{"mail": {URL: "smtp://a.example", To: "anna@a.example, bob@a.example"}},
		Heartbeat: catalog.Heartbeat{URL: "https://a.example/secret"},
		Repositories: map[ids.ID]catalog.Repository{
			nas: {Name: "nas", Address: "sftp://a.example/backups", Node: "node1"},
			{2}: {Name: "usb", Address: "/mnt/usb", Node: "node1"},
		},
		Schedules: map[ids.ID]catalog.Schedule{{}: {Name: "nightly", BackupTo: nas}},
		Homes:     []catalog.HomeAddress{{Address: netip.MustParseAddr("192.0.2.2")}},
		Overrides: catalog.Overrides{
			Virtual: catalog.VirtualAddress{Portal: netip.MustParseAddrPort("192.0.2.1:3260")},
			UPS:     map[string]catalog.UPS{"node1": {Name: "ups@a.example"}},
			Backup:  &catalog.BackupCopies{Directory: "/copies", URL: "https://a.example/copies"},
		},
	}
}

// Catalogs store these digests, so a line of the file must never change.
func TestRevocationsHaveTheDigestsThatCatalogsStore(t *testing.T) {
	d := Compare(stateWithEachGrant(), &catalog.State{})

	names := map[uint64]string{}
	for _, g := range lacking(d.ownersOf(d.before), nil) {
		names[g.digest()] = g.String()
	}

	var got strings.Builder
	describe := func(list string, digests []uint64) {
		for _, digest := range digests {
			fmt.Fprintf(&got, "%-7s %016x %s\n", list, digest, names[digest])
		}
	}

	revocations, _ := d.Revocations()
	describe("Users", revocations.Users)
	describe("Hosts", revocations.Hosts)
	describe("Volumes", revocations.Volumes)

	want, err := os.ReadFile("testdata/digests.txt")
	if err != nil {
		t.Fatal(err)
	}

	if diff := cmp.Diff(string(want), got.String()); diff != "" {
		t.Errorf("expected the stored digests (-want +got):\n%s", diff)
	}
}
