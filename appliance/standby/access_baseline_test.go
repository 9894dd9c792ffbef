package standby

import (
	"bytes"
	"net/netip"
	"os"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/grants"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// stateWithEachKindOfAccess sets each field that a baseline has. Its fourth volume has no access.
func stateWithEachKindOfAccess() *catalog.State {
	lan := netip.MustParsePrefix("192.0.2.0/24")
	from := catalog.SourceAddresses{Networks: []netip.Prefix{lan}, Groups: []string{"lab"}}

	return &catalog.State{
		Hosts: map[string]catalog.Host{"esx1": {Name: "esx1", IQNs: []string{"iqn.a"}, CHAPUser: "esx1",
			CHAPSecret: []byte("first"), MutualUser: "target", MutualSecret: []byte("second"),
			Paths: catalog.PathsNodes, From: from}},
		AddressGroups: map[string][]catalog.GroupMember{
			"lab": {{Name: "pc1", Initiator: "iqn.b", Networks: []netip.Prefix{lan}}},
		},
		Exports: map[ids.Volume]catalog.Export{{1}: {Volume: ids.Volume{1}, LUN: 1, Initiators: []string{"iqn.c"},
			CHAPUser: "name and secret", CHAPSecret: []byte("name and secret"), Paths: catalog.PathsRedirect,
			From: from, ReadOnly: true, Hosts: []catalog.ExportHost{{Name: "esx1", ReadOnly: true}}}},
		Maps: map[ids.Volume][]catalog.Mapping{{2}: {{Host: "esx1", LUN: 7, ReadOnly: true}}},
		Shares: map[ids.Volume]catalog.ShareExport{{3}: {Rules: []catalog.ShareRule{{Clients: lan, ReadOnly: true,
			Squash: catalog.SquashAll, AnonUID: 1000, AnonGID: 100, Secure: true, ManageGIDs: true}}}},
	}
}

// Catalogs store baselines, and sites of other releases read them, so the file must never change.
func TestBaselineKeepsItsStoredFormat(t *testing.T) {
	written := packBaseline(grants.SiteOf(stateWithEachKindOfAccess(), []ids.Volume{{1}, {2}, {3}, {4}}))

	want, err := os.ReadFile("testdata/baseline.json")
	if err != nil {
		t.Fatal(err)
	}

	read, _ := unpackBaseline(written)

	for how, packed := range map[string][]byte{"written": written, "read and written again": packBaseline(read)} {
		got, _ := decompressJSON(packed)
		if !bytes.Equal(bytes.TrimSpace(got), bytes.TrimSpace(want)) {
			t.Errorf("%s: expected the baseline\n%s, got\n%s", how, want, got)
		}
	}
}
